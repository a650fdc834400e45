import type { ServiceClient } from "@corosync/engine";
import { CsError } from "@corosync/ipc/internal/errors";
import {
  BOOLEAN,
  CHECKED_LATER,
  checkOptions,
  expecting,
  FUNCTION,
  NUMBER,
  SIGNAL,
  STRING,
} from "@corosync/support";
import type { CallOptions } from "../client/defined-client.ts";
import { attempt } from "./attempt.ts";
import { type Gateways, type Operation, RemoteCall, type Send } from "./remote-call.ts";
import { type CallFields, DELAY_MS, encodeValue, TYPED_JSON } from "./wire.ts";

/** The headers that a remote client adds to its requests. */
export type RemoteHeaders = Headers | Readonly<Record<string, string>>;

/** Options for `createRemoteClient`. */
export interface RemoteClientOptions {
  /**
   * The URLs of the service's gateways, without the name of an operation. The client starts with the first URL, and
   * then keeps using the one that answered last.
   */
  readonly urls: readonly (string | URL)[];
  /** Headers such as `Authorization`, or a function that returns them. The function runs once for each call. */
  readonly headers?: RemoteHeaders | (() => RemoteHeaders | Promise<RemoteHeaders>);
  /** The time without an answer after which the client also tries the next URL, in ms. Defaults to 2000. */
  readonly failoverMs?: number;
  /** The time after which a call without a signal fails, in ms. Defaults to 30000. */
  readonly timeoutMs?: number;
  /** Replaces the global `fetch`, for example to add a client certificate. It must not repeat requests. */
  readonly fetch?: (url: string, init: RequestInit) => Promise<Response>;
}

/**
 * The client of a service on other hosts. It has the commands and queries of the service's local client, or only those
 * in `Names`. Concurrent calls may run in any order.
 *
 * A call rejects with the errors of the local client, or with CsError CS_ERR_ACCESS if the gateway has not authorized
 * it. An operation that the gateway does not list rejects with CS_ERR_NOT_SUPPORTED.
 */
export type RemoteClient<Service, Names = string> =
  Service extends ServiceClient<infer Client>
    ? Pick<Client, Exclude<keyof Client, "subscribe"> & Names>
    : never;

/** An idempotency key that one call after another uses, so that the service stores only its latest result. */
interface Slot {
  readonly key: string;
  sequence: number;
}

const CALL_OPTIONS = { signal: SIGNAL, idempotencyKey: STRING, keySequence: NUMBER, local: BOOLEAN };
const URLS = expecting("a list of at least one URL", (urls) => Array.isArray(urls) && urls.length > 0);
/** `await` and `JSON.stringify` look for these methods. */
const NOT_OPERATIONS = ["then", "toJSON"];

/**
 * Creates a typed client that calls a service through the gateways of `@corosync/service/http`. The client uses only
 * `fetch`, and needs only the type of the service. It holds no resources, but create it only once, because each client
 * has idempotency keys of its own.
 *
 * If a gateway fails or is slow, the client tries the next one. A command of a service with `requireQuorum` runs at
 * most once however often it is sent. Any other command is sent on only if it has certainly not run.
 *
 * @example
 * ```ts
 * import { createRemoteClient } from "@corosync/service/remote";
 * import type { service } from "jobs";
 *
 * const jobs = createRemoteClient<typeof service>({ urls: ["https://a.example/jobs", "https://b.example/jobs"] });
 * await jobs.add("backup");
 * ```
 *
 * @throws TypeError that names the invalid option
 */
export function createRemoteClient<
  Service extends ServiceClient<object>,
  Names extends keyof RemoteClient<Service> = keyof RemoteClient<Service>,
>(options: RemoteClientOptions): RemoteClient<Service, Names> {
  checkOptions(
    options,
    { urls: URLS, headers: CHECKED_LATER, failoverMs: DELAY_MS, timeoutMs: DELAY_MS, fetch: FUNCTION },
    ["urls"],
  );
  const {
    failoverMs = 2000,
    timeoutMs = 30_000,
    fetch = (url, init) => globalThis.fetch(url, init),
  } = options;
  const bases = options.urls.map(baseOf);
  const headersOfCall = headerSource(options.headers);
  const gateways: Gateways = { count: bases.length, failoverMs, timeoutMs, preferred: 0 };
  const freeSlots: Slot[] = [];

  const methodOf = (name: string) => {
    const operation: Operation = { name };
    const urls = bases.map((base) => urlOf(base, name));
    const senderOf = async (argument: string, fields: CallFields): Promise<Send> => {
      const headers = await headersOfCall();
      return (gateway, ageMs, signal) => {
        const body = `${JSON.stringify({ ...fields, ageMs }).slice(0, -1)},"argument":${argument}}`;
        return attempt(fetch, urls[gateway]!, { headers, body, signal }, name);
      };
    };
    return async (argument: unknown, callOptions?: CallOptions) => {
      checkOptions(callOptions, CALL_OPTIONS);
      const { signal, idempotencyKey: key, keySequence: sequence, local } = callOptions ?? {};
      const text = argumentText(argument, name);
      const slot = key === undefined && sequence === undefined ? (freeSlots.pop() ?? newSlot()) : null;
      const keyFields = slot === null ? { key, sequence } : { key: slot.key, sequence: ++slot.sequence };
      const sender = senderOf(text, { ...keyFields, isSlot: slot !== null, local });
      try {
        return await new RemoteCall(gateways, operation).run(sender, signal);
      } finally {
        if (slot !== null) freeSlots.push(slot);
      }
    };
  };

  return new Proxy({} as Record<string | symbol, unknown>, {
    get(methods, name) {
      if (typeof name === "string" && !NOT_OPERATIONS.includes(name)) methods[name] ??= methodOf(name);
      return methods[name];
    },
  }) as RemoteClient<Service, Names>;
}

function newSlot(): Slot {
  // A page without TLS has no `randomUUID`.
  return { key: crypto.getRandomValues(new Uint32Array(4)).join("-"), sequence: 0 };
}

/** In a browser, a URL may be relative to the page. */
function baseOf(url: string | URL, index: number): URL {
  const base = URL.parse(String(url), (globalThis as { location?: { href: string } }).location?.href);
  if (base !== null && /^https?:$/.test(base.protocol) && base.username + base.password === "") return base;
  throw new TypeError(`urls[${index}] must be an http or https URL without a user name or password`);
}

function urlOf(base: URL, operation: string): string {
  const url = new URL(base);
  url.pathname = `${base.pathname.replace(/\/$/, "")}/${encodeURIComponent(operation)}`;
  return url.href;
}

/** Checks the headers before `fetch` gets them, because its failure would count as an unknown outcome. */
function headerSource(option: RemoteClientOptions["headers"]) {
  const complete = (headers?: RemoteHeaders): Record<string, string> => ({
    ...Object.fromEntries(new Headers(headers)),
    "content-type": TYPED_JSON,
  });
  if (typeof option === "function") return async () => complete(await option());
  const fixed = complete(option);
  return () => fixed;
}

function argumentText(argument: unknown, operation: string): string {
  try {
    return encodeValue(argument);
  } catch (cause) {
    throw new CsError("CS_ERR_INVALID_PARAM", operation, { advice: (cause as Error).message, cause });
  }
}
