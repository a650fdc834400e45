import { hash } from "node:crypto";
import { abortable, checkOptions, FUNCTION, POSITIVE, STRINGS } from "@corosync/support";
import {
  type ClientOutline,
  type InternalCallOptions,
  outlineOfClient,
  REPEATED_AFTER_MS,
} from "../client/defined-client.ts";
import { DELAY_MS, encodeValue, mediaTypeOf, type Repeatability, TYPED_JSON } from "../remote/wire.ts";
import { Failure, failureOfCall, GATEWAY_FAULT, NOT_REPEATED, UNAVAILABLE, UNSENDABLE } from "./failures.ts";
import type { HttpOptions } from "./options.ts";
import { plainJsonOf } from "./plain-json.ts";
import { parseCall, type ReceivedCall, readBody } from "./read-call.ts";

/** A request, in the form that both the Fetch API and `node:http` can give cheaply. */
export interface Exchange {
  readonly request: Request;
  /** @throws if another part of the program has read the body */
  openBody(): AsyncIterable<Uint8Array> | null;
  /** Ends the request's waits. The gateway aborts it at the timeout, and the server when the caller disconnects. */
  readonly controller: AbortController;
}

export interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly text: string;
}

interface AuthorizedCall extends ReceivedCall {
  readonly caller: string;
}

type Methods = Record<string, (argument: unknown, options: InternalCallOptions) => Promise<unknown>>;

const PLAIN_JSON = "application/json";
const LOG_INTERVAL_MS = 1000;
const OPTIONS = {
  operations: STRINGS,
  authorize: FUNCTION,
  maxRequestBytes: POSITIVE,
  timeoutMs: DELAY_MS,
  onError: FUNCTION,
};

/** Answers HTTP requests with the calls of a service's local client. */
export class Gateway<Name extends string> {
  readonly #methods: Methods;
  readonly #outline: ClientOutline;
  readonly #options: HttpOptions<Name>;
  readonly #listed = new Map<string, Repeatability>();
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor(client: object, options: HttpOptions<Name>) {
    const outline = outlineOfClient(client);
    if (outline === undefined) throw new TypeError("client must be the result of cluster.service(service)");
    checkOptions(options, OPTIONS, ["operations"]);
    for (const name of options.operations) {
      if (outline.queries.includes(name)) this.#listed.set(name, "always");
      else if (outline.commands.includes(name))
        this.#listed.set(name, outline.requireQuorum ? "withKey" : "never");
      else throw new TypeError(`operations has "${name}", which is no command or query of ${outline.name}`);
    }
    this.#methods = client as Methods;
    this.#outline = outline;
    this.#options = options;
  }

  /** Never rejects. */
  async answer(exchange: Exchange): Promise<Answer> {
    const { request, controller } = exchange;
    const { signal } = controller;
    const isTyped = mediaTypeOf(request.headers) === TYPED_JSON;
    const operation = operationOf(request.url);
    const repeatable = this.#listed.get(operation);
    const startMs = performance.now();
    const timer = setTimeout(() => controller.abort(), this.#options.timeoutMs ?? 15_000);
    /** The response to an error depends on how far the request has come. */
    let failureOf = (_error: unknown) => GATEWAY_FAULT;
    try {
      const call = await abortable(this.#admit(exchange, operation, isTyped), signal);
      failureOf = (error) => failureOfCall(error, repeatable === "always");
      const result = await this.#call(operation, call, controller, performance.now() - startMs);
      failureOf = () => UNSENDABLE;
      const text = isTyped
        ? `{"repeatable":"${repeatable}","result":${encodeValue(result)}}`
        : plainJsonOf({ result });
      return { status: 200, headers: { "content-type": isTyped ? TYPED_JSON : PLAIN_JSON }, text };
    } catch (error) {
      if (error instanceof Failure) return answerOf(error, isTyped, repeatable);
      if (signal.aborted && error === signal.reason) return answerOf(UNAVAILABLE, isTyped, repeatable);
      const failure = failureOf(error);
      if (failure.status >= 500 && !signal.aborted) this.#report(error, request);
      return answerOf(failure, isTyped, repeatable);
    } finally {
      clearTimeout(timer);
    }
  }

  /** @throws Failure, or the error of `authorize` */
  async #admit(exchange: Exchange, operation: string, isTyped: boolean): Promise<AuthorizedCall> {
    const { request, controller } = exchange;
    const { headers } = request;
    const { authorize, maxRequestBytes = 1024 * 1024 } = this.#options;
    if (authorize === undefined)
      throw new Failure(403, "Forbidden", "The gateway has no authorize function.");
    if (request.method !== "POST") throw new Failure(405, "Invalid", "The method must be POST.");
    // A page of another site can send neither type without the server's consent, not even with an empty body.
    if (!isTyped && mediaTypeOf(headers) !== PLAIN_JSON)
      throw new Failure(415, "Invalid", `The Content-Type must be ${PLAIN_JSON}.`);
    if (!this.#listed.has(operation)) throw new Failure(404, "NotSupported", "There is no such operation.");

    const body = await readBody(headers, exchange.openBody(), maxRequestBytes);
    controller.signal.throwIfAborted();
    const call = parseCall(headers, body, isTyped, maxRequestBytes);
    const decision = await authorize(request, { operation: operation as Name, argument: call.argument });
    const isObject = typeof decision === "object" && decision !== null;
    const caller = isObject ? decision.caller : decision;
    if (typeof caller !== "string" || caller === "")
      throw new Failure(403, "Forbidden", "The call is not allowed.");
    return {
      ...call,
      caller,
      argument: isObject && "argument" in decision ? decision.argument : call.argument,
    };
  }

  /** @param waitedMs the time since the request arrived */
  async #call(operation: string, call: AuthorizedCall, controller: AbortController, waitedMs: number) {
    const { argument, key, sequence, isSlot = false, local = false, ageMs } = call;
    const { signal } = controller;
    const { requireQuorum, retryWindowMs } = this.#outline;
    const method = this.#methods[operation]!;
    if (this.#listed.get(operation) === "always") return await method(argument, { signal, local });

    const isRepeatable = requireQuorum && key !== undefined;
    const leftMs = retryWindowMs - (ageMs ?? 0) - waitedMs;
    if (ageMs !== undefined && (!isRepeatable || leftMs <= 0)) throw NOT_REPEATED;
    if (key === undefined || (isSlot && !requireQuorum)) return await method(argument, { signal });
    // Another gateway may run the command meanwhile, so this copy must not wait until the key has expired.
    if (isRepeatable && leftMs <= 0) throw UNAVAILABLE;
    const timer = isRepeatable ? setTimeout(() => controller.abort(), leftMs) : undefined;
    try {
      const idempotencyKey = scopedKey(call.caller, isSlot, key);
      return await method(argument, {
        signal,
        idempotencyKey,
        ...(sequence && { keySequence: sequence }),
        // The node checks the age too, because this program may have another release of the service.
        [REPEATED_AFTER_MS]: ageMs === undefined ? undefined : ageMs + waitedMs,
      });
    } finally {
      clearTimeout(timer);
    }
  }

  #report(error: unknown, request: Request): void {
    try {
      if (this.#options.onError === undefined) this.#log(error);
      else Promise.resolve(this.#options.onError(error, request)).catch((thrown) => this.#log(thrown));
    } catch (thrown) {
      this.#log(thrown);
    }
  }

  #log(error: unknown): void {
    if (performance.now() - this.#loggedMs < LOG_INTERVAL_MS) return;
    this.#loggedMs = performance.now();
    console.error(`An HTTP call of the service ${this.#outline.name} has failed:`, error);
  }
}

/** The hash has a fixed length, and keeps the caller's name out of the journal. */
function scopedKey(caller: string, isSlot: boolean, key: string): string {
  return `http:${hash("sha256", JSON.stringify([caller, isSlot, key]), "base64url")}`;
}

/** The operation is the last segment of the path, so a handler works under any prefix. */
function operationOf(url: string): string {
  const path = url.split(/[?#]/, 1)[0]!;
  try {
    return decodeURIComponent(path.slice(path.lastIndexOf("/") + 1));
  } catch {
    return " ";
  }
}

export function answerOf({ status, body }: Failure, isTyped: boolean, repeatable?: Repeatability): Answer {
  const headers = {
    "content-type": isTyped ? TYPED_JSON : PLAIN_JSON,
    ...(status === 405 && { allow: "POST" }),
    ...(status === 503 && { "retry-after": "1" }),
  };
  const error = { ...body, data: dataOf(body.data, isTyped) };
  return { status, headers, text: JSON.stringify(isTyped ? { repeatable, error } : { error }) };
}

/** The caller must learn that the command threw, even if the format cannot represent the error's data. */
function dataOf(data: unknown, isTyped: boolean): unknown {
  try {
    return data === undefined ? undefined : JSON.parse(isTyped ? encodeValue(data) : plainJsonOf(data));
  } catch {
    return undefined;
  }
}
