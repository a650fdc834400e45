/** The protocol between a client and a defined service on its node. See docs/protocol/defined-services.md. */
import { ByteSpan } from "@corosync/codec";

/** The format of a defined service's messages between nodes, and of its journal. */
export const SERVICE_FORMATS = { oldest: 4, newest: 4 } as const;
/** The formats of the record that a node can read. format-3.ts converts the older files. */
export const RECORD_FORMATS = { oldest: 3, newest: SERVICE_FORMATS.newest } as const;
/** The format of a client's requests. It changes separately, so that a node can be upgraded before its clients. */
export const REQUEST_FORMATS = { oldest: 3, newest: 3 } as const;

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

const ERROR_CHARACTERS_MAX = 10_000;

/** The serializable description of an error that a command or query threw. */
export interface ThrownError {
  readonly message: string;
  readonly code: string | undefined;
  readonly stack: string | undefined;
}

export function describeThrown(error: unknown): ThrownError {
  if (!(error instanceof Error))
    return {
      message: typeof error === "string" ? error : "the thrown value is not an Error",
      code: undefined,
      stack: undefined,
    };
  const { message, code, stack } = error as NodeJS.ErrnoException;
  const text = (value: unknown) =>
    typeof value === "string" ? value.slice(0, ERROR_CHARACTERS_MAX) : undefined;
  return { message: text(message) ?? "", code: text(code), stack: text(stack) };
}

/**
 * The number of stack frames that are logged with an error. It is enough to get from a library function to the code
 * that called it.
 */
const LOGGED_FRAMES = 4;

/** Returns the message of an error and the top of its stack, for a log line. */
export function describeWithStack(error: unknown): string {
  const { message, stack } = describeThrown(error);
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
