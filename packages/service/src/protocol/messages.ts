/**
 * The messages that the nodes of a defined service exchange, and the formats of its files. See
 * docs/protocol/defined-services.md.
 */
import { ByteSpan } from "@corosync/codec";
import * as v from "valibot";
import { FIRST_CHECKSUM } from "./checksums.ts";
import { decodeText, parseRequest, type Request } from "./requests.ts";
import { SEED_DIGITS } from "./seed.ts";

export const MESSAGE = { command: 0, control: 1, piece: 2 } as const;

/**
 * The `quorateSequence` of a state that has never been in a quorate ring. It is lower than every ring sequence number.
 */
export const NEVER_QUORATE = 0;

const RING_AT = 16;
const ROUND_AT = 20;
const TEXT_AT = 24;
const COMMAND = { numberAt: 24, nowAt: 32, connectionAt: 40, seedAt: 44, textAt: 44 + SEED_DIGITS } as const;

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const integer = v.pipe(v.number(), v.safeInteger());
const u32 = v.pipe(count, v.maxValue(0xffff_ffff));

const epoch = v.object({ sequence: count, round: count, id: v.string() });
const release = v.object({ version: u32, operations: v.array(v.string()) });
/**
 * The nodes of the cluster with their votes. A node whose id is not known is listed with the id `UNKNOWN_NODE` from
 * voters.ts.
 */
const voters = v.array(v.object({ nodeId: u32, votes: u32 }));

export const recordSchema = v.object({
  format: u32,
  epoch,
  /** The number of entries of that epoch that the journal had when the record was written. */
  applied: count,
  release,
  /** The id of the cluster to which the state belongs, once that id is committed; see newest-copy.ts. */
  clusterId: v.optional(v.string()),
  /**
   * The nodelists of which the next round needs a majority each. There are several only while a nodelist change is
   * taking effect.
   */
  voterLists: v.array(voters),
  /**
   * Set if the record file was copied, for example from a backup. The node may then have served in later epochs than
   * the record shows.
   */
  isCopied: v.optional(v.literal(true)),
});

/**
 * The rounds whose commands a state contains; see history.ts. In each entry, `nodeIds` are the nodes that may still
 * hold a state from that round.
 */
const history = v.array(v.object({ epochId: v.string(), commands: count, nodeIds: v.array(u32) }));

const copy = v.object({
  /** With `requireQuorum`, the id of the cluster to which the state belongs. The id may be only proposed so far. */
  clusterId: v.optional(v.string()),
  /** The epoch of the last round in which the node accepted this state. */
  epoch,
  /** The number of entries that have been applied to this copy in the round that `epoch` names. */
  applied: count,
  /** The running checksum after those entries. Only the journals of earlier formats lack it. */
  checksum: v.optional(u32),
  /** With `requireQuorum`, the position up to which the node knows that a majority has stored this copy's entries. */
  committed: v.optional(count),
  /** The nodelists of which that round needs a majority each to commit an entry. */
  voterLists: v.optional(v.array(voters)),
  /** The id of the state's contents at the start of the round, before any entry was applied; see `stateIdOf`. */
  baseId: v.string(),
  /** The agreed time of the last entry, in ms since 1970. */
  timeMs: count,
  /** The agreed time minus the monotonic time, unless that is 0; see agreed-time.ts. */
  offsetMs: v.optional(integer),
  release,
  /** The ids of the members of the round that `epoch` names. */
  members: v.array(u32),
  /**
   * For each node, the number of the last command from that node that the state contains. The list is empty if no
   * command has run on the state.
   */
  lastCommands: v.array(v.object({ nodeId: u32, incarnation: u32, number: count })),
  /** The sequence number of the last quorate ring that had this state, or `NEVER_QUORATE`. */
  quorateSequence: count,
  history,
  /**
   * True if a timer has ever been set in this state, or `membersChanged` has run on it. Such a state is preferred to a
   * new initial state even if no command has run on it.
   */
  hasTimers: v.boolean(),
  /**
   * True from the time when the state is read from disk until a client runs a command or all nodes have met. Meanwhile,
   * timers and callbacks do not count as commands; see history.ts.
   */
  isRestored: v.optional(v.boolean()),
  /**
   * True if the state comes from files that were not intact, such as a backup, or replaces files that were lost. The
   * flag is cleared when a client runs a command or all nodes have met. It has an effect only without `requireQuorum`.
   */
  isOutdated: v.optional(v.boolean()),
  /** The id of this copy's node, if the copy is a backup, or was interrupted in format 3. */
  divergedOn: v.optional(u32),
  /**
   * The most recent state loss in this state's past: the epoch of the round that accepted the loss, the text of the
   * report, and the monotonic time of that round. Null if there was no loss. `isRestore` is set if an administrator has
   * restored a backup. `isForced` is set if the round of that restore may have lacked acknowledged commands.
   */
  loss: v.nullable(
    v.object({
      epoch,
      text: v.string(),
      atMs: v.optional(integer),
      isRestore: v.optional(v.literal(true)),
      isForced: v.optional(v.literal(true)),
    }),
  ),
});

/** The description of the copy in a journal, and the monotonic time at which the copy was written. */
export const headSchema = v.object({ copy, nowMs: count });

/** A timer or callback that has hung or killed a state machine; see culprits.ts. */
const culprit = v.variant("type", [
  // `name` is the timer's command. The key is hashed, because it may be long.
  v.object({ type: v.literal("timer"), name: v.string(), atMs: count, keyHash: u32 }),
  v.object({ type: v.literal("callerLeft"), caller: v.string() }),
  v.object({
    type: v.literal("membersChanged"),
    members: v.array(v.object({ nodeId: u32, incarnation: u32 })),
  }),
]);

/** A point between two lines of a sender's journal. `file` tells that journal from the sender's earlier ones. */
const cursor = v.object({ file: count, bytes: count, checksum: u32 });

const announcement = v.object({
  type: v.literal("announcement"),
  /** The version and the operations that the sender's code declares. */
  release,
  /** The lowest version at which the sender's code can run, unless that is 1. */
  oldestVersion: v.optional(u32),
  copy: v.nullable(copy),
  /** The checksums of the copy's last entries; see checksum-log.ts. The text is empty if there is no copy. */
  checksums: v.string(),
  /** Set if the sender cannot apply missed entries, for example because it has discarded its state for a transfer. */
  cannotCatchUp: v.optional(v.literal(true)),
  /** The member from which the sender has been receiving a state, and where that transfer can continue. */
  transfer: v.optional(v.object({ nodeId: u32, incarnation: u32, cursor })),
  /** The hashes of the timers in the copy's uncommitted entries, by command; see held-timers.ts. */
  timerRuns: v.optional(v.array(v.object({ position: count, command: v.string(), hash: u32 }))),
  /** The commands whose timers were still held back in the copy's last entry. */
  heldCommands: v.optional(v.array(v.string())),
  record: v.nullable(recordSchema),
  /**
   * The ids of recent epochs in which the sender has taken part without writing its record. It has reported no entry of
   * those epochs as stored, so the state of its files does not matter for them.
   */
  unrecordedEpochIds: v.array(v.string()),
  /**
   * The node ids in the names of the service's files that the sender does not use; see `OtherFile`. The list is empty
   * unless the sender's record is missing or was copied, or the sender has begun anew next to such files.
   */
  unusedFileNodeIds: v.array(u32),
  culprits: v.array(culprit),
  /** A random text, which becomes the cluster id if the state has none and the sender is the lowest member. */
  randomId: v.string(),
  /** A random text, which becomes the seed of the round's start if the sender is the lowest member. */
  seed: v.string(),
  /** The sender's estimate of the monotonic time, or its time of day if it has no copy. */
  nowMs: count,
  /** True if the copy has been read from a file, so that `nowMs` lacks the time since the file was written. */
  isFromDisk: v.boolean(),
  timeOfDayMs: count,
  /** True if the service defines `callerLeft`, and a client that has sent commands is connected to the sender. */
  hasCallers: v.boolean(),
  isQuorate: v.boolean(),
  voters,
  /** True if an administrator has forced the service on the sender to continue in this ring. */
  isForced: v.boolean(),
  /** True if the sender's service waits for an administrator after a loss; see `onLoss`. */
  waitsAfterLoss: v.boolean(),
});

export const controlSchema = v.variant("type", [
  // These messages apply to the whole ring, whatever round they were sent in. "hello" is the introduction, which each
  // node sends during the synchronization.
  v.object({
    type: v.literal("hello"),
    name: v.string(),
    requireQuorum: v.boolean(),
    incarnation: u32,
    hasStopped: v.boolean(),
  }),
  v.object({ type: v.literal("withdrawal") }),
  v.object({ type: v.literal("rejoin") }),
  v.object({ type: v.literal("waiting") }),
  v.object({ type: v.literal("backlog"), isFull: v.boolean() }),
  // These messages are also sent by nodes that are not members; see copy-survey.ts.
  v.object({ type: v.literal("survey"), number: count }),
  v.object({ type: v.literal("surveyReply"), to: u32, number: count, announcement }),
  // These messages begin a round, and establish its state.
  v.object({ type: v.literal("nextRound") }),
  announcement,
  v.object({
    type: v.literal("portion"),
    /** The receivers of the pieces since the sender's previous message of this type. */
    to: v.array(u32),
    /** In the first portion for these receivers, what the transfer consists of; see part-sender.ts. */
    begins: v.optional(v.picklist(["state", "entries", "rest"])),
    cursor: v.optional(cursor),
    isLast: v.boolean(),
  }),
  v.object({ type: v.literal("failure"), reason: v.string() }),
  // These messages are sent while the service is serving.
  v.object({ type: v.literal("stored"), position: count, checksum: u32 }),
  v.object({ type: v.literal("callerLeft"), caller: v.string(), nowMs: count, seed: v.string() }),
  v.object({
    type: v.literal("tick"),
    nowMs: count,
    seed: v.string(),
    endsHold: v.optional(v.literal(true)),
  }),
  v.object({
    type: v.literal("clock"),
    offsetMs: integer,
    resets: v.boolean(),
    nowMs: count,
    seed: v.string(),
  }),
  v.object({ type: v.literal("confirm"), number: count }),
]);

/**
 * Identifies a round that has chosen a state. Epochs are ordered by the ring's `sequence` number, and then by `round`.
 * `id` is unique among all rounds.
 */
export type Epoch = v.InferOutput<typeof epoch>;
/** A version of a service, with the names of its commands and queries. */
export type Release = v.InferOutput<typeof release>;
/**
 * A node's record: a small file that names the last round whose state the node has stored. The record shows whether the
 * node's journal is intact.
 */
export type EpochRecord = v.InferOutput<typeof recordSchema>;
/** The rounds whose commands a state contains. */
export type History = v.InferOutput<typeof history>;
/** Describes a node's copy of the state. */
export type Copy = v.InferOutput<typeof copy>;
export type Loss = NonNullable<Copy["loss"]>;
export type Head = v.InferOutput<typeof headSchema>;
export type Cursor = v.InferOutput<typeof cursor>;
export type Culprit = v.InferOutput<typeof culprit>;
/**
 * The message with which each member begins a round. It describes the member's code, copy, record, clock and
 * nodelist.
 */
export type Announcement = v.InferOutput<typeof announcement>;

export interface CommandHeader {
  /** The command's sequence number on its sender. It starts from 1 each time that node starts. */
  readonly number: number;
  readonly nowMs: number;
  /** The id of the caller's connection on the sending node. */
  readonly connection: number;
  /** The seed of the command's random values, as `SEED_DIGITS` hexadecimal digits. */
  readonly seed: string;
}

/** One message of a state transfer, with as much of a line as fits (transfer-lines.ts). A newline ends a line. */
export interface Piece {
  readonly type: "piece";
  readonly text: string;
}

export interface CommandMessage extends CommandHeader, Request {
  readonly type: "command";
}

export type ProtocolMessage = v.InferOutput<typeof controlSchema> | Piece;
export type Message = ProtocolMessage | CommandMessage;
/** Follows the pieces of some whole lines of a state transfer. */
export type PortionEnd = Extract<Message, { type: "portion" }>;
export type SurveyMessage = Extract<Message, { type: "survey" | "surveyReply" }>;

/**
 * Identifies the ring and the round in which a message was sent. Receivers use it to ignore messages from other rings
 * and rounds.
 */
export interface RoundTag {
  /** The low 32 bits of the ring sequence number. */
  readonly ring: number;
  readonly round: number;
}

export function compareEpochs(a: Epoch, b: Epoch): number {
  return a.sequence - b.sequence || a.round - b.round;
}

/**
 * Returns an id for the contents of a copy. Two copies with the same id have had the same entries applied with the same
 * effects, because each node applies a prefix of its round's total order. The id of a diverged copy includes the node id.
 */
export function stateIdOf({ applied, baseId, epoch, divergedOn, checksum = FIRST_CHECKSUM }: Copy): string {
  if (divergedOn !== undefined) return `${epoch.id}/${applied}/node ${divergedOn}`;
  return applied === 0 && checksum === FIRST_CHECKSUM ? baseId : `${epoch.id}/${applied}/${checksum}`;
}

/** Returns true if `record` is its node's own record, and `copy` has all the entries that the record names. */
export function coversRecord({ epoch, applied }: Copy, record: EpochRecord | null): boolean {
  if (record === null || record.isCopied) return false;
  return (compareEpochs(epoch, record.epoch) || applied - record.applied) >= 0;
}

const encoder = new TextEncoder();
const commandHeader = new ByteSpan(new Uint8Array(COMMAND.textAt));

export function encodeMessage(tag: RoundTag, message: ProtocolMessage): { fn: number; bytes: ByteSpan } {
  const text = encoder.encode(message.type === "piece" ? message.text : JSON.stringify(message));
  const bytes = new ByteSpan(new Uint8Array(TEXT_AT + text.length));
  writeTag(bytes, tag);
  bytes.write(TEXT_AT, text);
  return { fn: message.type === "piece" ? MESSAGE.piece : MESSAGE.control, bytes };
}

/**
 * Encodes the header that precedes the text of a command message. The result is a shared buffer, which the next call
 * overwrites.
 */
export function encodeCommandHeader(
  tag: RoundTag,
  { number, nowMs, connection, seed }: CommandHeader,
): ByteSpan {
  writeTag(commandHeader, tag);
  commandHeader.view.setFloat64(COMMAND.numberAt, number, true);
  commandHeader.view.setFloat64(COMMAND.nowAt, nowMs, true);
  commandHeader.setU32(COMMAND.connectionAt, connection);
  for (let at = 0; at < SEED_DIGITS; at++) commandHeader.bytes[COMMAND.seedAt + at] = seed.charCodeAt(at);
  return commandHeader;
}

function writeTag(bytes: ByteSpan, { ring, round }: RoundTag): void {
  bytes.setU32(RING_AT, ring);
  bytes.setU32(ROUND_AT, round);
}

/** Decodes a message from the ring. Returns null if the message is malformed. */
export function decodeMessage(
  fn: number,
  bytes: ByteSpan,
): (RoundTag & { readonly message: Message }) | null {
  if (bytes.length < TEXT_AT) return null;
  const message = fn === MESSAGE.command ? decodeCommand(bytes) : decodeOther(fn, bytes);
  return message && { ring: bytes.u32(RING_AT), round: bytes.u32(ROUND_AT), message };
}

function decodeCommand(bytes: ByteSpan): CommandMessage | null {
  if (bytes.length < COMMAND.textAt) return null;
  const number = bytes.view.getFloat64(bytes.offset + COMMAND.numberAt, true);
  const nowMs = bytes.view.getFloat64(bytes.offset + COMMAND.nowAt, true);
  if (!Number.isSafeInteger(number) || number < 0 || !Number.isSafeInteger(nowMs)) return null;
  const whole = decodeText(bytes.subarray(COMMAND.seedAt));
  const request = parseRequest(whole.slice(SEED_DIGITS), "node");
  if (request === null) return null;
  const { options, text } = request;
  const seed = whole.slice(0, SEED_DIGITS);
  return { type: "command", number, nowMs, connection: bytes.u32(COMMAND.connectionAt), seed, options, text };
}

const controlText = v.pipe(v.string(), v.parseJson(), controlSchema);

function decodeOther(fn: number, bytes: ByteSpan): ProtocolMessage | null {
  const text = decodeText(bytes.subarray(TEXT_AT));
  if (fn !== MESSAGE.control) return { type: "piece", text };
  const parsed = v.safeParse(controlText, text);
  return parsed.success ? parsed.output : null;
}
