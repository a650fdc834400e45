/**
 * The messages that members exchange, with their encoding and validation. Section 3 of docs/protocol/replica.md
 * describes the messages.
 */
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
  origin: v.optional(COUNT),
  mode: MODE,
  voters: VOTERS,
  limitBytes: COUNT,
  format: COUNT,
  timeMs: COUNT,
});

const STATUS = v.object({
  kind: v.literal("status"),
  view: TEXT,
  /** The sender's member id, which stays the same for as long as the member keeps its log. */
  id: TEXT,
  session: COUNT,
  /**
   * A random number that is new in each status. If the sender's log is chosen as the base of the next term, this number
   * becomes the term's id.
   */
  nonce: COUNT,
  limitBytes: COUNT,
  formats: v.object({ oldest: COUNT, newest: COUNT }),
  /**
   * Whether the sender keeps its copy in memory or on disk. Null for a learner, which never votes and does not count as
   * a copy.
   */
  mode: v.nullable(MODE),
  isLeaving: FLAG,
  /** The ids of the nodes that should vote, according to the sender's configuration. */
  nodes: v.pipe(v.array(COUNT), v.readonly()),
  /**
   * True if the voters should change whenever `nodes` changes. False if the voters change only through a
   * `VoterRequest`; `nodes` is then used only to begin a new epoch.
   */
  followsNodes: FLAG,
  /**
   * True if the sender may help to create a new store. False while a store may already exist on nodes that have not
   * joined the group yet.
   */
  mayCreate: FLAG,
  /** The highest term number that the sender has promised to vote for. */
  promised: COUNT,
  /** True if the sender has seen the status of any member that had a log, at any time since the sender started. */
  knowsOfState: FLAG,
  /**
   * The sender's time in milliseconds since 1970: the cluster's shared time if `hasSharedTime` is true, and otherwise
   * the sender's wall clock plus its saved clock offset.
   */
  timeMs: COUNT,
  hasSharedTime: FLAG,
  lastTerm: v.nullable<v.GenericSchema<unknown, TermEntry>>(TERM),
  /** True if the sender knows that a quorum has the entry `lastTerm`. */
  isEstablished: FLAG,
  /**
   * True if the sender has been in sync with a quorum at some time since its program started. Every supported release
   * sends this field. The schema admits a status without it only so that the sender can be named and refused; see
   * `ReplicaMembership.unsupportedNodes`.
   */
  hasServed: v.optional(FLAG),
  hasWrites: FLAG,
  lastIndex: COUNT,
  /** The running hash of the sender's log at each index from its `certainIndex` to `lastIndex`, inclusive. */
  digests: v.pipe(v.array(COUNT), v.nonEmpty(), v.readonly()),
});
/**
 * The message that each member sends at the start of a view, to describe its log and its configuration. The election is
 * computed from these messages.
 */
export type Status = Readonly<v.InferOutput<typeof STATUS>>;

/**
 * The message that begins a new view, named `view`, and so starts an election. A receiver obeys it only if `after` is
 * the name of its current view, or is null.
 */
const VIEW_CHANGE = v.object({
  kind: v.literal("viewChange"),
  view: TEXT,
  after: v.nullable(TEXT),
  /** The voters that the next term should have, or null if the voters should stay the same. */
  voters: v.nullable(VOTERS),
});

const FETCH = v.object({
  kind: v.literal("fetch"),
  termId: COUNT,
  transfer: COUNT,
  source: TEXT,
  /**
   * The index and digest of the sender's last committed entry. If the source still has that entry, it sends the later
   * entries instead of a snapshot.
   */
  index: COUNT,
  digest: COUNT,
  /**
   * The last write in the sender's log that may have been acknowledged to a program, or null if there is no such write.
   * If the source lacks this write, the two logs conflict.
   */
  lastWrite: v.nullable(POSITION),
});
/**
 * A request for state transfer. The sender asks the member with the id `source` for the log entries or the snapshot
 * that the sender needs to catch up.
 */
export type Fetch = Readonly<v.InferOutput<typeof FETCH>>;

const OFFER = v.object({
  kind: v.literal("offer"),
  transfer: COUNT,
  port: v.pipe(COUNT, v.maxValue(0xffff)),
  key: v.pipe(TEXT, v.regex(/^[0-9a-f]{64}$/)),
});
/**
 * An offer to send the rest of a state transfer over TCP. The offer holds the port on which the source is listening,
 * and the connection's pre-shared key in hexadecimal.
 */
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

/**
 * The frequent messages of normal operation. Each of these messages also acknowledges the sender's log up to
 * `ackIndex`.
 */
type InTerm = { readonly termId: number; readonly ackIndex: number } & (
  | { readonly kind: "ack" }
  | { readonly kind: "read"; readonly sequence: number }
  /** Confirms all read rounds up to `sequence` of the member whose session is `session`. */
  | { readonly kind: "confirm"; readonly session: number; readonly sequence: number }
  /** A batch of commands. The session is not transmitted, because receivers take it from the sender's status. */
  | Omit<CommandsEntry, "session">
);

/**
 * One message of a state transfer. A transfer is a series of chunks, and each chunk is sent in one or more parts.
 * `ends` says whether this part completes a chunk or the whole transfer; see `ENDS`.
 */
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
  /** True if the source's log contains the `lastWrite` of the `fetch` request, or if the request named no write. */
  hasLastWrite: FLAG,
  /**
   * True if the receiver's log has diverged from the source's history, so that the receiver must discard all of its
   * log.
   */
  isFork: FLAG,
  commitIndex: COUNT,
});
/** The first chunk of a state transfer, which says whether a snapshot or log entries follow. */
export type TransferHead = Readonly<v.InferOutput<typeof TRANSFER_HEAD>>;

/**
 * The metadata of a snapshot: the log position and the shared time to which it corresponds. A provisional head precedes
 * the snapshot's data, and the final head follows the data.
 */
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

/**
 * The binary layout of one kind of message or entry: the kind, followed by the names of its numeric fields. The
 * encoding is one byte with the form's position in its list, then six bytes for each number, then the body.
 */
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

/** Everything that a test pins to the store's format number. Add each new schema here. */
export const MESSAGE_LAYOUTS = {
  schemas: { JSON_MESSAGE, TERM, TRANSFER_HEAD, SNAPSHOT_HEAD },
  forms: { MESSAGE_FORMS, ENTRY_FORMS },
} as const;

/** Encodes a message or log entry in its binary form, or as JSON if `forms` has no form for its kind. */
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

/**
 * Decodes a message or log entry, or returns null if the bytes are invalid. The body is copied, because the log keeps
 * the body for longer than `bytes` remains valid.
 */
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

/**
 * Parses JSON and validates it against the schema. Returns null if either step fails. The result is the parsed value
 * itself, because valibot's validated copy could have its keys in a different order than the sender used.
 */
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
/** Decodes a message from another member. Returns null if the bytes are not a valid message. */
export const decodeMessage = (bytes: Uint8Array) => decode<Message>(MESSAGE_FORMS, JSON_MESSAGE, bytes);
/** Decodes a log entry. Like the two functions below, throws a SyntaxError if the bytes are invalid. */
export const decodeEntry = (bytes: Buffer) =>
  decode<Entry>(ENTRY_FORMS, TERM, bytes) ?? invalid("a log entry");
export const parseTransferHead = (bytes: Buffer): TransferHead =>
  parseChecked(bytes, TRANSFER_HEAD) ?? invalid("the head of a transfer");
export const parseSnapshotHead = (bytes: Buffer): SnapshotHead =>
  parseChecked(bytes, SNAPSHOT_HEAD) ?? invalid("the head of a snapshot");
