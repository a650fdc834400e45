/** The messages between members, and the checks that they pass first. docs/protocol/replica.md describes them. */
import * as v from "valibot";
import type { CommandsEntry, Entry, LogPrefix, Position, TermEntry } from "./log.ts";
import type { Voters } from "./voters.ts";

const TEXT = v.string();
const FLAG = v.boolean();
const COUNT = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const MODE = v.picklist(["memory", "disk"]);
const VOTES = v.pipe(v.array(v.tuple([COUNT, TEXT])), v.nonEmpty());
export const VOTERS: v.GenericSchema<unknown, Voters> = v.object({
  current: VOTES,
  previous: v.nullable(VOTES),
});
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
  origin: COUNT,
  mode: MODE,
  voters: VOTERS,
  limitBytes: COUNT,
  format: COUNT,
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
  limitBytes: COUNT,
  formats: v.object({ oldest: COUNT, newest: COUNT }),
  /** Null for a learner, which never votes and does not count as a copy. */
  mode: v.nullable(MODE),
  isLeaving: FLAG,
  /** The nodes that should vote, by this member's configuration. */
  nodes: v.pipe(v.array(COUNT), v.readonly()),
  /** False if `nodes` counts only for a new epoch, because the voters change by a `VoterRequest`. */
  followsNodes: FLAG,
  /** False while a state may exist on nodes that are not in the group yet. */
  mayCreate: FLAG,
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
  /** Whether the member has been in sync with a quorum since its program started. */
  hasServed: FLAG,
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
  /** The sender's last committed entry. Entries will do if the source has it. */
  index: COUNT,
  digest: COUNT,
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
  v.object({ kind: v.literal("disk"), termId: COUNT, isFull: FLAG }),
  v.object({ kind: v.literal("vote"), view: TEXT, termId: COUNT }),
]);

/** Every frequent message of a term also acknowledges the log up to `ackIndex`. */
type InTerm = { readonly termId: number; readonly ackIndex: number } & (
  | { readonly kind: "ack" }
  | { readonly kind: "read"; readonly sequence: number }
  /** Answers the reads of that session, up to that one. */
  | { readonly kind: "confirm"; readonly session: number; readonly sequence: number }
  /** The session follows from the sender's status. */
  | Omit<CommandsEntry, "session">
);

/** A transfer is a series of chunks, and each chunk is sent in one part or more. */
export interface Part {
  readonly kind: "part";
  readonly transfer: number;
  readonly number: number;
  readonly ends: number;
  readonly body: Uint8Array;
}
export const ENDS = { nothing: 0, chunk: 1, transfer: 2 } as const;

export type Message = Readonly<v.InferOutput<typeof JSON_MESSAGE>> | InTerm | Part;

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
  readonly timeMs: number;
  readonly lastWrite: Position | null;
}

const SNAPSHOT_HEAD = v.object({
  index: COUNT,
  digest: COUNT,
  terms: v.array(v.object({ ...TERM.entries, index: COUNT })),
  timeMs: COUNT,
  lastWrite: v.nullable(POSITION),
});

/** A binary form is its position in this list as one byte, these numbers in six bytes each, and a body. */
type Form = readonly [kind: string, ...numbers: string[]];
const MESSAGE_FORMS: readonly Form[] = [
  ["ack", "termId", "ackIndex"],
  ["read", "termId", "ackIndex", "sequence"],
  ["confirm", "termId", "ackIndex", "session", "sequence"],
  ["commands", "termId", "ackIndex", "sequence", "timeMs", "writes"],
  ["part", "transfer", "number", "ends"],
];
const ENTRY_FORMS: readonly Form[] = [["commands", "session", "sequence", "timeMs", "writes"]];
const NUMBER_BYTES = 6;

/** Kinds without a binary form are written as JSON. */
function encode(
  forms: readonly Form[],
  value: { readonly kind: string; readonly body?: Uint8Array },
): Buffer {
  const code = forms.findIndex(([kind]) => kind === value.kind);
  const form = forms[code];
  if (form === undefined) return Buffer.from(JSON.stringify(value));
  const bytes = Buffer.allocUnsafe(1 + NUMBER_BYTES * (form.length - 1) + (value.body?.length ?? 0));
  let at = bytes.writeUInt8(code);
  for (let i = 1; i < form.length; i++) at = bytes.writeUIntLE(value[form[i] as never], at, NUMBER_BYTES);
  if (value.body !== undefined) bytes.set(value.body, at);
  return bytes;
}

/** The body is a copy, because the log keeps it for longer than `bytes` is valid. */
function decode<T>(forms: readonly Form[], json: v.GenericSchema, bytes: Uint8Array): T | null {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const form = forms[bytes[0]!];
  if (form === undefined) return parseChecked(buffer, json) as T | null;
  if (bytes.length < 1 + NUMBER_BYTES * (form.length - 1)) return null;
  const value: Record<string, unknown> = { kind: form[0] };
  let at = 1;
  for (let i = 1; i < form.length; i++, at += NUMBER_BYTES)
    value[form[i]!] = buffer.readUIntLE(at, NUMBER_BYTES);
  if (form[0] === "commands" || form[0] === "part") value["body"] = Buffer.from(buffer.subarray(at));
  return value as T;
}

/** Returns the value itself and not valibot's copy, whose keys could be in another order than the sender's. */
function parseChecked<T>(bytes: Buffer, schema: v.GenericSchema<unknown, T>): T | null {
  try {
    const value: unknown = JSON.parse(bytes.toString());
    return v.is(schema, value) ? (value as T) : null;
  } catch {
    return null;
  }
}

function invalid(what: string): never {
  throw new SyntaxError(`${what} is not valid`);
}

export const encodeMessage = (message: Message) => encode(MESSAGE_FORMS, message);
export const encodeEntry = (entry: Entry) => encode(ENTRY_FORMS, entry);
/** Returns null if the bytes are not a valid message. */
export const decodeMessage = (bytes: Uint8Array) => decode<Message>(MESSAGE_FORMS, JSON_MESSAGE, bytes);
/** These throw a SyntaxError for bytes that have another shape. */
export const decodeEntry = (bytes: Buffer) =>
  decode<Entry>(ENTRY_FORMS, TERM, bytes) ?? invalid("a log entry");
export const parseTransferHead = (bytes: Buffer): TransferHead =>
  parseChecked(bytes, TRANSFER_HEAD) ?? invalid("the head of a transfer");
export const parseSnapshotHead = (bytes: Buffer): SnapshotHead =>
  parseChecked(bytes, SNAPSHOT_HEAD) ?? invalid("the head of a snapshot");
