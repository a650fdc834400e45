/** The messages between members, and the checks that they pass first. docs/protocol/replica.md describes them. */
import * as v from "valibot";
import type { CommandsEntry, Entry, LogPrefix, Position, TermEntry } from "./log.ts";
import type { Voters } from "./voters.ts";

const TEXT = v.string();
const FLAG = v.boolean();
const COUNT = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const MODE = v.picklist(["memory", "disk", "merge"]);
const VOTES = v.pipe(v.array(v.tuple([COUNT, TEXT])), v.nonEmpty());
const VOTERS: v.GenericSchema<unknown, Voters> = v.object({ current: VOTES, previous: v.nullable(VOTES) });
const POSITION: v.GenericSchema<Position> = v.object({
  index: COUNT,
  digest: COUNT,
  term: COUNT,
  termId: COUNT,
  epoch: COUNT,
});
const TERM = v.object({
  kind: v.literal("term"),
  term: COUNT,
  id: COUNT,
  epoch: COUNT,
  mode: MODE,
  voters: VOTERS,
  version: COUNT,
  timeMs: COUNT,
});

const STATUS = v.object({
  kind: v.literal("status"),
  view: TEXT,
  /** Stays the same for as long as the member keeps its log. */
  id: TEXT,
  session: COUNT,
  /** A new random number in each status, from which a term takes its id. */
  nonce: COUNT,
  version: COUNT,
  /** Null for a learner, which never votes and does not count as a copy. */
  mode: v.nullable(MODE),
  isLeaving: FLAG,
  /** The nodes that should vote, by this member's configuration. Empty if it has no log, and may not create one. */
  nodes: v.pipe(v.array(COUNT), v.readonly()),
  /** The highest term that the member has voted for. */
  promised: COUNT,
  /** Whether the member has ever met one that had a state. */
  knowsOfState: FLAG,
  /** The shared time if `hasSharedTime`, and else the member's wall clock. */
  timeMs: COUNT,
  hasSharedTime: FLAG,
  lastTerm: v.nullable<v.GenericSchema<unknown, TermEntry>>(TERM),
  /** Whether a quorum is known to have `lastTerm`. */
  isEstablished: FLAG,
  hasWrites: FLAG,
  lastIndex: COUNT,
  /** The digests from the last certain index to `lastIndex`. */
  digests: v.pipe(v.array(COUNT), v.nonEmpty(), v.readonly()),
});
/** What a member reports at the start of each view. */
export type Status = Readonly<v.InferOutput<typeof STATUS>>;

/** Ends the view `after` and begins `view`. With `after` null it ends any view. */
const VIEW_CHANGE = v.object({
  kind: v.literal("viewChange"),
  view: TEXT,
  after: v.nullable(TEXT),
  /** The voters that the next term should have, if they are to change. */
  voters: v.nullable(VOTERS),
});

const FETCH = v.object({
  kind: v.literal("fetch"),
  termId: COUNT,
  transfer: COUNT,
  source: TEXT,
  /** The sender's last committed entry. Entries will do if the source has it, unless `needsSnapshot`. */
  index: COUNT,
  digest: COUNT,
  needsSnapshot: FLAG,
  /** The last write in the sender's log that may have been acknowledged. */
  lastWrite: v.nullable(POSITION),
});
/** Asks the member `source` for what the sender lacks. */
export type Fetch = Readonly<v.InferOutput<typeof FETCH>>;

const OFFER = v.object({
  kind: v.literal("offer"),
  transfer: COUNT,
  port: v.pipe(COUNT, v.maxValue(0xffff)),
  key: v.pipe(TEXT, v.regex(/^[0-9a-f]{64}$/)),
});
/** The port and the key, in hexadecimal, of a TCP connection that carries the rest of a transfer. */
export type Offer = Readonly<v.InferOutput<typeof OFFER>>;

const JSON_MESSAGE = v.variant("kind", [
  STATUS,
  VIEW_CHANGE,
  FETCH,
  OFFER,
  // "proceed" ends the wait for missing statuses; "recover" allows a term without a quorum.
  v.object({ kind: v.picklist(["proceed", "recover"]), view: TEXT }),
  v.object({ kind: v.literal("vote"), view: TEXT, termId: COUNT }),
  v.object({ kind: v.literal("compare"), termId: COUNT, item: COUNT }),
  v.object({ kind: v.literal("checksum"), termId: COUNT, index: COUNT, sum: TEXT }),
]);

/** An entry without its session, which follows from the sender's status, and an acknowledgement up to `ackIndex`. */
export interface Commands extends Omit<CommandsEntry, "session"> {
  readonly termId: number;
  readonly ackIndex: number;
}

/** A transfer is a series of chunks, and each chunk is sent in one part or more. */
export interface Part {
  readonly kind: "part";
  readonly transfer: number;
  readonly number: number;
  readonly ends: (typeof ENDS)[keyof typeof ENDS];
  readonly body: Uint8Array;
}
export const ENDS = { nothing: 0, chunk: 1, transfer: 2 } as const;

export type Message =
  | Readonly<v.InferOutput<typeof JSON_MESSAGE>>
  | Commands
  | Part
  | { readonly kind: "ack"; readonly termId: number; readonly ackIndex: number };

const TRANSFER_HEAD = v.object({
  holds: v.picklist(["snapshot", "entries"]),
  /** Whether the source's log contains the `lastWrite` of the request. */
  hasLastWrite: FLAG,
  /** Whether the receiver's log belongs to another history, so that none of it may be kept. */
  isFork: FLAG,
  commitIndex: COUNT,
});
/** The first chunk of a transfer. */
export type TransferHead = Readonly<v.InferOutput<typeof TRANSFER_HEAD>>;

/** The first chunk of a snapshot. */
export interface SnapshotHead extends LogPrefix {
  readonly version: number;
  readonly timeMs: number;
  readonly lastWrite: Position | null;
}

const ACK = 0x61; // a
const COMMANDS = 0x63; // c
const MERGE = 0x6d; // m
const PART = 0x70; // p
const JSON_OBJECT = 0x7b; // {
const LINE_END = 0x0a;
const SPACE = 0x20;
const ZERO = 0x30;
const HEADER_BYTES_MAX = 200;
const SLAB_BYTES = 64 * 1024;
const BYTES_OF_A_CHARACTER_MAX = 3;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
let slab = new Uint8Array(0);

/** Short messages share a buffer, because allocating one costs more than all else that is done to send them. */
export function bytesOf(text: string): Uint8Array {
  const most = text.length * BYTES_OF_A_CHARACTER_MAX;
  if (most > SLAB_BYTES / 2) return bytesOfLong(text);
  if (most > slab.length) slab = new Uint8Array(SLAB_BYTES);
  const bytes = slab.subarray(0, encoder.encodeInto(text, slab).written);
  slab = slab.subarray(bytes.length);
  return bytes;
}

/** Most long texts are ASCII. Assuming so saves the pass that measures them. */
function bytesOfLong(text: string): Uint8Array {
  const bytes = Buffer.allocUnsafe(text.length);
  return encoder.encodeInto(text, bytes).read === text.length ? bytes : encoder.encode(text);
}

export function textOf(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

export function encodeMessage(message: Message): Uint8Array {
  switch (message.kind) {
    case "ack":
      return bytesOf(`a${message.termId} ${message.ackIndex}\n`);
    case "commands":
    case "merge": {
      const { kind, termId, ackIndex, sequence, version, timeMs, text } = message;
      return bytesOf(`${kind[0]}${termId} ${ackIndex} ${sequence} ${version} ${timeMs}\n${text}`);
    }
    case "part":
      return Buffer.concat([
        bytesOf(`p${message.transfer} ${message.number} ${message.ends}\n`),
        message.body,
      ]);
    default:
      return bytesOf(JSON.stringify(message));
  }
}

/** @returns null if the bytes are not a valid message */
export function decodeMessage(bytes: Uint8Array): Message | null {
  if (bytes[0] === JSON_OBJECT) return parseChecked(textOf(bytes), JSON_MESSAGE);
  const end = bytes.indexOf(LINE_END);
  if (end < 0 || end > HEADER_BYTES_MAX) return null;
  const counts = readCounts(bytes, end);
  const [first = 0, second = 0, third = 0, version = 0, timeMs = 0] = counts;
  if (bytes[0] === ACK && counts.length === 2) return { kind: "ack", termId: first, ackIndex: second };
  const body = bytes.subarray(end + 1);
  if (bytes[0] === PART && counts.length === 3 && third <= ENDS.transfer)
    return { kind: "part", transfer: first, number: second, ends: third as Part["ends"], body };
  if ((bytes[0] !== COMMANDS && bytes[0] !== MERGE) || counts.length !== 5) return null;
  const kind = bytes[0] === MERGE ? "merge" : "commands";
  return { kind, termId: first, ackIndex: second, sequence: third, version, timeMs, text: textOf(body) };
}

/** Reads decimal numbers that are separated by spaces. Returns none if anything else is there. */
function readCounts(bytes: Uint8Array, end: number): number[] {
  const counts: number[] = [];
  let count = 0;
  for (let at = 1; at <= end; at++) {
    const digit = bytes[at]! - ZERO;
    if (digit >= 0 && digit <= 9) count = count * 10 + digit;
    else if ((at === end || bytes[at] === SPACE) && Number.isSafeInteger(count)) {
      counts.push(count);
      count = 0;
    } else return [];
  }
  return counts;
}

const ENTRY = v.variant("kind", [
  TERM,
  v.object({
    kind: v.picklist(["commands", "merge"]),
    session: COUNT,
    sequence: COUNT,
    version: COUNT,
    timeMs: COUNT,
    text: TEXT,
  }),
  v.object({ kind: v.literal("compare"), item: COUNT }),
]);
const SNAPSHOT_HEAD = v.object({
  index: COUNT,
  digest: COUNT,
  terms: v.array(v.object({ ...TERM.entries, index: COUNT })),
  version: COUNT,
  timeMs: COUNT,
  lastWrite: v.nullable(POSITION),
});

/** Returns the value itself and not valibot's copy, whose keys could be in another order than the sender's. */
function parseChecked<T>(text: string, schema: v.GenericSchema<unknown, T>): T | null {
  try {
    const value: unknown = JSON.parse(text);
    return v.is(schema, value) ? (value as T) : null;
  } catch {
    return null;
  }
}

function parser<T>(what: string, schema: v.GenericSchema<unknown, T>): (text: string) => T {
  return (text) => {
    const value = parseChecked(text, schema);
    if (value === null) throw new SyntaxError(`${JSON.stringify(text.slice(0, 100))} is not a valid ${what}`);
    return value;
  };
}

/** These throw a SyntaxError for text that has another shape. */
export const parseEntry = parser<Entry>("log entry", ENTRY);
export const parseTransferHead = parser<TransferHead>("head of a transfer", TRANSFER_HEAD);
export const parseSnapshotHead = parser<SnapshotHead>("head of a snapshot", SNAPSHOT_HEAD);
