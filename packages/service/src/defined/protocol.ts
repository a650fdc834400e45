/** The requests and messages of a service that `defineService` made. docs/protocol/defined-services.md describes them. */
import { ByteSpan } from "@corosync/codec";
import * as v from "valibot";

export const REQUEST = { command: 0, query: 1, subscribe: 2 } as const;
export const MESSAGE = { command: 0, announcement: 1, slice: 2, slicePiece: 3, failure: 4 } as const;

/** The header of a request is followed by the client's version of the service. */
export const VERSION_AT = 16;
/** The header of a message is followed by the low 32 bits of the sequence of the ring for which it was sent. */
export const RING_AT = 16;
/** Where the text of a request or a message begins. */
export const TEXT_AT = 20;
/** The longest request, response, event or message, with its header. */
const MAX_BYTES = 1024 * 1024;

const u32 = v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(0xffff_ffff));

const partSchema = v.object({
  /** Parts with the same id have had the same commands applied to the same state. */
  id: v.string(),
  version: u32,
  /** The nodes that shared the state, each with the random number that it drew when it started. */
  members: v.array(v.object({ nodeId: u32, incarnation: u32 })),
  /** The sequence of the last quorate ring that had this state, or 0. */
  quorateSequence: v.number(),
  /** `initial`: no command has run on it. `unmerged`: a `merge` that threw may have changed this copy. */
  origin: v.picklist(["initial", "commands", "unmerged"]),
});

export const announcementSchema = v.object({
  name: v.string(),
  /** Nodes run the same code if this text is the same. */
  release: v.string(),
  incarnation: u32,
  parts: v.pipe(v.array(partSchema), v.minLength(1)),
});

/** Describes a state that a node has. */
export type PartDescription = v.InferOutput<typeof partSchema>;
/** The first message of each node in a synchronization. */
export type Announcement = v.InferOutput<typeof announcementSchema>;

/** What a command or query threw. */
export interface ThrownError {
  readonly message: string;
  readonly code: string | undefined;
  readonly stack: string | undefined;
}

export function describeThrown(error: unknown): ThrownError {
  if (!(error instanceof Error))
    return {
      message: typeof error === "string" ? error : "a value was thrown",
      code: undefined,
      stack: undefined,
    };
  const { message, code, stack } = error as NodeJS.ErrnoException;
  const text = (value: unknown) => (typeof value === "string" ? value.slice(0, 10_000) : undefined);
  return { message: text(message) ?? "", code: text(code), stack: text(stack) };
}

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
let scratch: ByteSpan | undefined;

/**
 * Encodes `text` behind a header of zeros, in memory that the next call overwrites.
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
