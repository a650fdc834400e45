/** Between a client and a service that `defineService` made. docs/protocol/defined-services.md describes it. */
import { ByteSpan } from "@corosync/codec";

/** Of the requests, the messages between nodes, the record and the saved copy. */
export const SERVICE_FORMATS = { oldest: 3, newest: 3 } as const;

export const REQUEST = { command: 0, query: 1, subscribe: 2, wait: 3 } as const;

/** The error code of each kind of reply. Unless it says otherwise, the reply's text is a reason for the caller. */
export const REPLY_CODES = {
  /** The text is the serialized result. */
  result: null,
  /** The text is a serialized `ThrownError`. */
  thrown: "CS_ERR_FAILED_OPERATION",
  /** It has run, but its result cannot be sent. */
  unsendable: "CS_ERR_MESSAGE_ERROR",
  /** It has not run. The client sends `wait`, and then the call again. */
  deferred: "CS_ERR_TRY_AGAIN",
  outcomeUnknown: "CS_ERR_LIBRARY",
  unsupported: "CS_ERR_NOT_SUPPORTED",
  stopped: "CS_ERR_INIT",
} as const;

export interface Reply {
  readonly kind: keyof typeof REPLY_CODES;
  readonly text: string;
}

/** Begins an event whose remaining text is a `LossReport` as JSON. No serialized value begins like this. */
export const LOSS_REPORT_PREFIX = "loss ";

/** The last state loss that a node knows. By comparing ids, a subscriber notices one that it missed while disconnected. */
export interface LossReport {
  readonly loss: { readonly id: string; readonly reason: string } | null;
  /** Whether it has just happened to this node's state. Otherwise it may be older than the subscription. */
  readonly isNew: boolean;
}

/** The longest request, response or event, with its header. The rest of 1 MiB is for the header of a message. */
export const MAX_BYTES = 1024 * 1024 - 128;

/** The most that the events of one entry may take in the node's memory. */
export const ENTRY_EVENT_BYTES_MAX = 128 * 1024 * 1024;
const EVENT_OVERHEAD_BYTES = 64;

/** Estimates the memory that a serialized event takes while it waits. */
export function eventBytesOf(text: string): number {
  return EVENT_OVERHEAD_BYTES + text.length;
}

/** Returns the name in the text of a call, which is the name, a space, and the serialized argument. */
export function operationOf(text: string): string {
  return text.slice(0, Math.max(0, text.indexOf(" ")));
}

const ERROR_CHARACTERS_MAX = 10_000;

/** What a command or query threw. */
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

/** Enough to get from a library's function to the code that called it. */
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
