import { type ByteSpan, CodecError } from "@corosync/codec";
import { NODE_ID_AT, NOT_MCAST, PacketType, writeHeader } from "./header.ts";
import { requireLength } from "./require-length.ts";
import { readRingSequence, writeRingSequence } from "./ring-id-field.ts";

/** The most members of a ring, and the most entries in each list of a join. */
export const PROCESSOR_COUNT_MAX = 384;

const SYSTEM_FROM_AT = 13;
const PROCESSOR_COUNT_AT = 17;
const FAILED_COUNT_AT = 21;
const RING_SEQUENCE_AT = 25;
const LISTS_AT = 33;
/** The size of a node id, and of a count. */
const WORD_BYTES = 4;
/** The node id that marks a join as a leave message (spec totem 2.6). */
export const LEAVE_NODE_ID = 0;

/**
 * A decoded join message (memb_join), with which a node proposes the members of the next ring. A leave message has the
 * same layout, and is decoded with `leave` set to true.
 */
export interface Join {
  /** The node id of the sender. */
  readonly systemFrom: number;
  readonly leave: boolean;
  /**
   * The ids of all nodes that the sender is considering for the next ring. `failed` lists those of them that the sender
   * regards as failed.
   */
  readonly processors: readonly number[];
  readonly failed: readonly number[];
  /** The sequence number of the sender's current ring id. */
  readonly ringSequence: number;
  /**
   * The ids of the nodes that the sender has heard of, but cannot share a ring with because they are not in the
   * sender's member list. The value is null if the sender runs C Corosync. On the wire, this list and `unheard` follow
   * the standard lists, and C Corosync ignores both.
   */
  readonly unlisted: readonly number[] | null;
  /**
   * The ids of the nodes that the sender cannot share a ring with, because the sender does not receive their packets.
   * If `unlisted` is null, the packet has no place for this list, so the list is not encoded and is decoded as empty.
   */
  readonly unheard: readonly number[];
}

/** Whether the sender of a join is a C node, which appends nothing to the standard lists. */
export function isFromC({ unlisted }: Join): boolean {
  return unlisted === null;
}

/** The sender of a join or leave message that has not been decoded, or null if it is too short to name one. */
export function joinSender(packet: ByteSpan): number | null {
  return packet.length < SYSTEM_FROM_AT + WORD_BYTES ? null : packet.u32(SYSTEM_FROM_AT);
}

function readCount(view: DataView, offset: number, field: string): number {
  const count = view.getUint32(offset, true);
  if (count > PROCESSOR_COUNT_MAX)
    throw new CodecError("memb_join", field, `must be at most ${PROCESSOR_COUNT_MAX}, but is ${count}`);
  return count;
}

function readNodeIds(view: DataView, offset: number, count: number): number[] {
  const ids = new Array<number>(count);
  for (let i = 0; i < count; i++) ids[i] = view.getUint32(offset + WORD_BYTES * i, true);
  return ids;
}

function writeNodeIds(view: DataView, offset: number, ids: readonly number[]): void {
  for (let i = 0; i < ids.length; i++) view.setUint32(offset + WORD_BYTES * i, ids[i]!, true);
}

/** @throws CodecError naming the field at fault */
export function decodeJoin({ view, offset, length }: ByteSpan): Join {
  requireLength("memb_join", length, LISTS_AT);
  const processorCount = readCount(view, offset + PROCESSOR_COUNT_AT, "proc_list_entries");
  const failedCount = readCount(view, offset + FAILED_COUNT_AT, "failed_list_entries");
  const listsEnd = LISTS_AT + WORD_BYTES * (processorCount + failedCount);
  if (listsEnd > length)
    throw new CodecError(
      "memb_join",
      "lists",
      `${processorCount} + ${failedCount} entries do not fit in ${length} bytes`,
    );
  const { unlisted, unheard } = readExtension(view, offset + listsEnd, length - listsEnd);
  return {
    systemFrom: view.getUint32(offset + SYSTEM_FROM_AT, true),
    leave: view.getUint32(offset + NODE_ID_AT, true) === LEAVE_NODE_ID,
    ringSequence: readRingSequence(view, offset + RING_SEQUENCE_AT, "memb_join"),
    processors: readNodeIds(view, offset + LISTS_AT, processorCount),
    failed: readNodeIds(view, offset + LISTS_AT + WORD_BYTES * processorCount, failedCount),
    unlisted,
    unheard,
  };
}

/** The extension holds the number of unlisted nodes, their ids, and then the ids of the unheard nodes. */
function readExtension(view: DataView, offset: number, length: number): Pick<Join, "unlisted" | "unheard"> {
  if (length < WORD_BYTES) return { unlisted: null, unheard: [] };
  const idsAt = offset + WORD_BYTES;
  const idCount = Math.floor(length / WORD_BYTES) - 1;
  const unlistedCount = Math.min(view.getUint32(offset, true), idCount, PROCESSOR_COUNT_MAX);
  const unheardCount = Math.min(idCount - unlistedCount, PROCESSOR_COUNT_MAX);
  return {
    unlisted: readNodeIds(view, idsAt, unlistedCount),
    unheard: readNodeIds(view, idsAt + WORD_BYTES * unlistedCount, unheardCount),
  };
}

export function encodeJoin(join: Join): Uint8Array {
  const { processors, failed, unlisted, unheard } = join;
  const extension = unlisted === null ? [] : [unlisted.length, ...unlisted, ...unheard];
  const words = [...processors, ...failed, ...extension];
  const bytes = new Uint8Array(LISTS_AT + WORD_BYTES * words.length);
  const view = new DataView(bytes.buffer);
  writeHeader(view, 0, PacketType.join, NOT_MCAST, join.leave ? LEAVE_NODE_ID : join.systemFrom);
  view.setUint32(SYSTEM_FROM_AT, join.systemFrom, true);
  view.setUint32(PROCESSOR_COUNT_AT, processors.length, true);
  view.setUint32(FAILED_COUNT_AT, failed.length, true);
  writeRingSequence(view, RING_SEQUENCE_AT, join.ringSequence);
  writeNodeIds(view, LISTS_AT, words);
  return bytes;
}
