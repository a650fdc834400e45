import { abortable, FORMATS } from "@corosync/codec/internal";
import { type ClientConnection, CsError } from "@corosync/ipc";
import { CS_OK, csErrorCode } from "@corosync/ipc/internal";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { ArgumentOf, ServiceDefinition, Synchronized } from "../defined/definition.ts";
import {
  decodeText,
  encodeText,
  REQUEST,
  TEXT_AT,
  type ThrownError,
  VERSION_AT,
} from "../defined/protocol.ts";
import { responseError, responseHeader, stampRequest, writeRequestHeader } from "../message-header.ts";
import { VALUES } from "../serializer.ts";
import { EVENT_BYTES } from "./event-stream.ts";
import type { TypedEvent } from "./listeners.ts";
import type { ServiceConnector } from "./service-connector.ts";
import { type Subscription, type SubscriptionEvent, subscribe } from "./subscription.ts";

/** The options of a call. */
export interface CallOptions {
  /** Ends the wait. A command that has been sent by then is still applied. */
  readonly signal?: AbortSignal;
}

/** A command or query of the client. Its argument is the input of its schema, if it has one. */
export type ClientMethod<Operation, Schema> = (
  ...parameters: CallParameters<
    Schema extends StandardSchemaV1<infer Input, unknown> ? Input : ArgumentOf<Operation>
  >
) => Promise<Operation extends (...parameters: never) => infer Result ? Result : never>;

/** The parameters of a method whose argument has this type. */
export type CallParameters<Argument> = undefined extends Argument
  ? [argument?: Argument, options?: CallOptions]
  : [argument: Argument, options?: CallOptions];

/**
 * The client of a service that `defineService` made. It has a method for each command and query. Calls on one cluster
 * object run in the order in which they were made, and wait while the ring is busy. They reject with:
 *
 * - `ServiceError`, if the command or query threw;
 * - CsError CS_ERR_LIBRARY, if the connection broke, in which case a command may have been applied;
 * - CsError CS_ERR_MESSAGE_ERROR, if it has run, but its result is above 1 MiB or cannot be serialized;
 * - any other CsError, if it was not run: CS_ERR_INVALID_PARAM with the validator's issues as `cause`, CS_ERR_TOO_BIG for
 *   an argument above 1 MiB, CS_ERR_TRY_AGAIN without quorum, CS_ERR_VERSION, or CS_ERR_INIT if the nodes could not
 *   exchange or merge their states.
 */
export type DefinedClient<Operations, Schemas, Event extends TypedEvent> = {
  readonly [Name in keyof Operations]: ClientMethod<
    Operations[Name],
    Name extends keyof Schemas ? Schemas[Name] : undefined
  >;
} & {
  /** Subscribes to the events that the service emits from now on. `signal` ends the wait for the subscription. */
  subscribe(options?: CallOptions): Promise<Subscription<SubscriptionEvent<Event | Synchronized>>>;
};

/** A command or query threw. `message` and `code` are those of its error, and `cause` has its stack. */
export class ServiceError extends Error {
  override readonly name = "ServiceError";
  readonly code: string | undefined;

  constructor({
    message,
    code,
    stack,
  }: { message: string; code: string | undefined; stack: string | undefined }) {
    super(message, { cause: stack });
    this.code = code;
  }
}

interface Call {
  readonly id: number;
  readonly operation: string;
  readonly version: number;
  /** A promise while an asynchronous validator runs. */
  readonly text: string | Promise<string>;
  readonly signal: AbortSignal | undefined;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

/** The most bytes of requests that are unanswered on a connection. Each counts as at least `CALL_BYTES`. */
const WINDOW_BYTES = 2 * 1024 * 1024;
const CALL_BYTES = 256;
const MAX_DEPTH = 200;

/** Sends the calls of one connector in order, and keeps them below the limits of its connection. */
class CallQueue {
  #waiting: Call[] = [];
  #isSending = false;
  #unansweredBytes = 0;
  #onRoom: (() => void) | null = null;

  constructor(readonly connector: ServiceConnector) {}

  add(call: Call): void {
    this.#waiting.push(call);
    if (!this.#isSending) void this.#sendAll();
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    while (this.#waiting.length > 0) {
      // After any other wait the connection may be a lost one, so it is asked for again.
      let connection: ClientConnection | null = null;
      for (const call of this.#waiting.splice(0)) {
        try {
          if (typeof call.text !== "string" || this.#unansweredBytes >= WINDOW_BYTES) connection = null;
          const text = typeof call.text === "string" ? call.text : await abortable(call.text, call.signal);
          if (this.#unansweredBytes >= WINDOW_BYTES)
            await new Promise<void>((resolve) => {
              this.#onRoom = resolve;
            });
          connection ??= await this.connector.shared(call.signal);
          call.signal?.throwIfAborted();
          this.#send(connection, call, text);
        } catch (error) {
          call.reject(error);
        }
      }
    }
    this.#isSending = false;
  }

  #send(connection: ClientConnection, call: Call, text: string): void {
    const request = encodeCall(call.id, call.version, text, call.operation);
    const bytes = Math.max(CALL_BYTES, request.length);
    const answered = () => {
      this.#unansweredBytes -= bytes;
      if (this.#unansweredBytes > WINDOW_BYTES / 2) return;
      this.#onRoom?.();
      this.#onRoom = null;
    };
    this.#unansweredBytes += bytes;
    connection.request(request).then(
      (response) => {
        answered();
        try {
          call.resolve(VALUES.parse(responseText(response, call.operation)));
        } catch (error) {
          call.reject(error);
        }
      },
      (error) => {
        answered();
        call.reject(error);
      },
    );
  }
}

const queues = new WeakMap<ServiceConnector, CallQueue>();

export function createDefinedClient(definition: ServiceDefinition, connector: ServiceConnector): object {
  const { version = 0, commands, queries = {}, schemas = {} } = definition;
  const queue = queues.get(connector) ?? new CallQueue(connector);
  queues.set(connector, queue);
  const method = (id: number, name: string) => {
    const operation = `${definition.name} ${name}`;
    const schema = Object.hasOwn(schemas, name) ? schemas[name] : undefined;
    const call = (argument: unknown, signal: AbortSignal | undefined) =>
      new Promise((resolve, reject) => {
        const text = callText(name, argument, schema, operation);
        if (typeof text !== "string") text.catch(reject);
        queue.add({ id, operation, version, text, signal, resolve, reject });
      });
    return [
      name,
      (argument: unknown, options?: CallOptions) =>
        abortable(call(argument, options?.signal), options?.signal),
    ];
  };
  return {
    ...Object.fromEntries(Object.keys(commands).map((name) => method(REQUEST.command, name))),
    ...Object.fromEntries(Object.keys(queries).map((name) => method(REQUEST.query, name))),
    subscribe: (options?: CallOptions) =>
      subscribeToEvents(connector, version, `${definition.name} subscribe`, options),
  };
}

function callText(
  name: string,
  argument: unknown,
  schema: StandardSchemaV1 | undefined,
  operation: string,
): string | Promise<string> {
  const encode = (checked: StandardSchemaV1.Result<unknown>): string => {
    if (checked.issues !== undefined) {
      const advice = checked.issues.map(describeIssue).join("; ");
      throw new CsError("CS_ERR_INVALID_PARAM", operation, { advice, cause: checked.issues });
    }
    try {
      const text = VALUES.stringify(checked.value);
      // Each level takes more than one character.
      if (text.length > MAX_DEPTH) checkDepth(checked.value, 0, new Set());
      return `${name} ${text}`;
    } catch (cause) {
      throw new CsError("CS_ERR_INVALID_PARAM", operation, { advice: (cause as Error).message, cause });
    }
  };
  const checked = schema === undefined ? { value: argument } : schema["~standard"].validate(argument);
  return checked instanceof Promise ? checked.then(encode) : encode(checked);
}

/** Parsing is recursive. Near the limit of the stack, it would fail on some nodes and succeed on others. */
function checkDepth(value: unknown, depth: number, seen: Set<object>): void {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value) || seen.has(value)) return;
  if (depth === MAX_DEPTH) throw new RangeError(`The argument is nested more than ${MAX_DEPTH} levels deep.`);
  seen.add(value);
  const items =
    value instanceof Map ? [...value].flat() : value instanceof Set ? value : Object.values(value);
  for (const item of items) checkDepth(item, depth + 1, seen);
}

function describeIssue({ path = [], message }: StandardSchemaV1.Issue): string {
  const keys = Array.from(path, (segment) => String(typeof segment === "object" ? segment.key : segment));
  return keys.length === 0 ? message : `${keys.join(".")}: ${message}`;
}

/** The result is valid until the next text is encoded. */
function encodeCall(id: number, version: number, text: string, operation: string): Uint8Array {
  const span = encodeText(TEXT_AT, text);
  if (span === null)
    throw new CsError("CS_ERR_TOO_BIG", operation, { advice: "The argument must be smaller than 1 MiB." });
  span.setU32(VERSION_AT, version);
  const request = span.subarray();
  writeRequestHeader(request, id);
  return stampRequest(request, FORMATS);
}

/** @throws ServiceError or CsError, unless the response reports success */
function responseText(response: Uint8Array, operation: string): string {
  const error = responseError(response);
  const text = decodeText(response.subarray(responseHeader.size));
  if (error === CS_OK) return text;
  if (error === csErrorCode("CS_ERR_FAILED_OPERATION"))
    throw new ServiceError(VALUES.parse(text) as ThrownError);
  throw new CsError(error, operation, text === "" ? {} : { advice: text });
}

function subscribeToEvents(
  connector: ServiceConnector,
  version: number,
  operation: string,
  options?: CallOptions,
) {
  const sizes = new WeakMap<object, number>();
  return subscribe<TypedEvent>(connector, {
    ...(options?.signal && { signal: options.signal }),
    start: async (connection, signal) => {
      const response = connection.request(encodeCall(REQUEST.subscribe, version, "", operation));
      responseText(await abortable(response, signal), operation);
    },
    decode: (bytes) => {
      const event = VALUES.parse(decodeText(bytes.subarray(responseHeader.size))) as TypedEvent;
      sizes.set(event, bytes.length);
      return event;
    },
    sizeOf: (event) => EVENT_BYTES + (sizes.get(event) ?? 0),
  });
}
