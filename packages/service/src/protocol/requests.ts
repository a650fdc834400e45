/** The protocol between a client and a defined service on its node. See docs/protocol/defined-services.md. */
import { ByteSpan } from "@corosync/codec";
import * as v from "valibot";

/** The format of a defined service's messages between nodes. */
export const SERVICE_FORMATS = { oldest: 6, newest: 6 } as const;
/** The formats of the journal that a node can read. A node converts an older journal when it starts. */
export const JOURNAL_FORMATS = { oldest: 4, newest: SERVICE_FORMATS.newest } as const;
/** The formats of the record that a node can read. format-3.ts converts the older files. */
export const RECORD_FORMATS = { oldest: 3, newest: SERVICE_FORMATS.newest } as const;
/** The formats of the clients' requests. A client uses format 5 only for the option `sequence`, and for consumers. */
export const REQUEST_FORMATS = { oldest: 4, newest: 5 } as const;

/** For how long a service remembers the result of a command with an idempotency key, unless it sets `keyLifetimeMs`. */
export const KEY_LIFETIME_MS = 10 * 60_000;
/** The longest time after its first attempt for which such a command is repeated. */
export const RETRY_WINDOW_MS = KEY_LIFETIME_MS / 2;

/** Returns for how long a command is repeated. The rest of its key's lifetime allows for wrong clocks. */
export function retryWindowOf(keyLifetimeMs = KEY_LIFETIME_MS): number {
  return Math.min(RETRY_WINDOW_MS, keyLifetimeMs / 2);
}

export const KEY_CHARACTERS_MAX = 256;

export const REQUEST = { command: 0, query: 1, subscribe: 2, wait: 3 } as const;

/**
 * The error code that the response header carries for each kind of reply. Unless noted otherwise, the reply's text is
 * an explanation for the caller.
 */
export const REPLY_CODES = {
  /** The call succeeded. The reply's text is the serialized result. */
  result: null,
  /** The command or query threw. The reply's text is a serialized `ThrownError`. */
  thrown: "CS_ERR_FAILED_OPERATION",
  /** The call has run, but its result is too large or cannot be serialized. */
  unsendable: "CS_ERR_MESSAGE_ERROR",
  /** The call has not run. The client sends a `wait` request, and repeats the call when the service is available. */
  deferred: "CS_ERR_TRY_AGAIN",
  outcomeUnknown: "CS_ERR_LIBRARY",
  /**
   * The outcome is unknown, but the command has an idempotency key and is not suspected of having hung. The client
   * treats the call as a deferred one.
   */
  repeatable: "CS_ERR_INTERRUPT",
  /** The call has not run, because its argument is invalid. The reply's text is the list of the issues, as JSON. */
  invalid: "CS_ERR_INVALID_PARAM",
  /** The command has not run, because the service cannot store another idempotency key. */
  full: "CS_ERR_NO_SPACE",
  unsupported: "CS_ERR_NOT_SUPPORTED",
  stopped: "CS_ERR_INIT",
} as const;

export interface Reply {
  readonly kind: keyof typeof REPLY_CODES;
  readonly text: string;
}

/**
 * The prefix of an event whose remaining text is a `LossReport` as JSON. No serialized value begins with this prefix.
 */
export const LOSS_REPORT_PREFIX = "loss ";

/**
 * Tells a subscriber about the most recent state loss that its node knows of. By comparing the ids of losses, the
 * subscriber notices a loss that happened while it was disconnected.
 */
export interface LossReport {
  readonly loss: { readonly id: string; readonly reason: string } | null;
  /** True if the loss has just affected this node's state. If false, the loss may be older than the subscription. */
  readonly isNew: boolean;
}

/**
 * The maximum size of a request, response or event, including its header. The remaining 128 bytes of 1 MiB are reserved
 * for the header of a ring message.
 */
export const MAX_BYTES = 1024 * 1024 - 128;

/** The maximum memory that the events emitted by one entry may occupy in the node, in bytes. */
export const ENTRY_EVENT_BYTES_MAX = 128 * 1024 * 1024;
const EVENT_OVERHEAD_BYTES = 64;

/** Estimates the memory that a serialized event occupies while it is queued, in bytes. */
export function eventBytesOf(text: string): number {
  return EVENT_OVERHEAD_BYTES + text.length;
}

/**
 * Returns the name of the command or query in the text of a call. That text consists of the name, a space, and the
 * serialized argument.
 */
export function operationOf(text: string): string {
  return text.slice(0, Math.max(0, text.indexOf(" ")));
}

export function argumentOf(text: string): string {
  return text.slice(text.indexOf(" ") + 1);
}

export const callOptionsSchema = v.object({
  /** The idempotency key of a command. */
  key: v.exactOptional(v.pipe(v.string(), v.minLength(1), v.maxLength(KEY_CHARACTERS_MAX))),
  /** The number of this use of the key; see `CallOptions.keySequence`. */
  sequence: v.exactOptional(v.pipe(v.number(), v.safeInteger(), v.minValue(1))),
  /** Set when the client repeats a command by itself: the client's time of day at the first attempt. */
  firstSentMs: v.exactOptional(v.pipe(v.number(), v.safeInteger())),
  /** True if a query may be answered without a confirmation. */
  local: v.exactOptional(v.boolean()),
});
/** The options of a command on the ring. */
export const commandOptionsSchema = v.object({
  ...callOptionsSchema.entries,
  /** If the command has a key and a schema, the digest of the argument as the client has sent it. */
  argumentDigest: v.exactOptional(v.pipe(v.number(), v.safeInteger())),
  /** If the command has a key, the option `keyLifetimeMs` of the service on the sending node. */
  keyLifetimeMs: v.exactOptional(v.pipe(v.number(), v.safeInteger(), v.minValue(1))),
});
export type RequestOptions = v.InferOutput<typeof commandOptionsSchema>;

/** A command or query, as a client sends it. */
export interface Request {
  readonly options: RequestOptions;
  /** The operation's name, a space, and the serialized argument. */
  readonly text: string;
}

/** Returns a line with the options as JSON, which is empty if there are none, followed by the text of the call. */
export function formatRequest({ options, text }: Request): string {
  const json = JSON.stringify(options);
  return `${json === "{}" ? "" : json}\n${text}`;
}

const OPTIONS_LINES = {
  client: v.pipe(v.string(), v.parseJson(), callOptionsSchema),
  node: v.pipe(v.string(), v.parseJson(), commandOptionsSchema),
};

/** Returns null if the options are malformed. */
export function parseRequest(whole: string, sender: "client" | "node" = "client"): Request | null {
  const end = whole.indexOf("\n");
  if (end === -1) return null;
  const text = whole.slice(end + 1);
  if (end === 0) return { options: {}, text };
  const parsed = v.safeParse(OPTIONS_LINES[sender], whole.slice(0, end));
  return parsed.success ? { options: parsed.output, text } : null;
}

const ERROR_CHARACTERS_MAX = 10_000;

/** The serializable description of an error that a command or query threw. */
export interface ThrownError {
  readonly message: string;
  readonly code: string | number | undefined;
  readonly stack: string | undefined;
  /** The error's `data`, serialized. */
  readonly data?: string;
}

export function describeThrown(error: unknown): ThrownError {
  if (!(error instanceof Error))
    return {
      message:
        typeof error === "string" ? error.slice(0, ERROR_CHARACTERS_MAX) : "the thrown value is not an Error",
      code: undefined,
      stack: undefined,
    };
  const { message, code, stack } = error as Error & { readonly code?: unknown };
  const text = (value: unknown) =>
    typeof value === "string" ? value.slice(0, ERROR_CHARACTERS_MAX) : undefined;
  return {
    message: text(message) ?? "",
    code: typeof code === "number" ? code : text(code),
    stack: text(stack),
  };
}

/**
 * The number of stack frames that are logged with an error. It is enough to get from a library function to the code
 * that called it.
 */
const LOGGED_FRAMES = 4;

/** Returns the message of an error and the top of its stack, for a log line. */
export function describeWithStack(error: unknown): string {
  return withStack(describeThrown(error));
}

export function withStack({ message, stack }: ThrownError): string {
  const frames = stack?.match(/(?<=\n +)at .*/g) ?? [];
  return [message, ...frames.slice(0, LOGGED_FRAMES)].join(" ");
}

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
let scratch: ByteSpan | undefined;

/**
 * Encodes `text` after a header of zeros, in memory that the next call overwrites.
 * @returns null if that takes more than `MAX_BYTES`
 */
export function encodeText(headerBytes: number, text: string): ByteSpan | null {
  scratch ??= new ByteSpan(new Uint8Array(MAX_BYTES));
  const { read, written } = encoder.encodeInto(text, scratch.bytes.subarray(headerBytes));
  if (read < text.length) return null;
  scratch.bytes.fill(0, 0, headerBytes);
  scratch.length = headerBytes + written;
  return scratch;
}

export function decodeText(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}
