import { type ByteSpan, CodecError } from "@corosync/codec";
import type { RingId } from "@corosync/virtual-synchrony";
import { NOT_MCAST, PacketType, writeHeader } from "./header.ts";
import { PROCESSOR_COUNT_MAX } from "./join.ts";
import { requireLength } from "./require-length.ts";
import { NO_RING, readRingId, writeRingId } from "./ring-id-field.ts";

const TOKEN_SEQ_AT = 13;
const RING_ID_AT = 17;
// The field at offset 29, retrans_flg, is always 0.
const MEMBER_INDEX_AT = 33;
const COUNT_AT = 37;
const ADDRESSES_AT = 41;
const ADDRESS_BYTES = 4;
/** Offsets within an entry, which begins with a ring id. */
const ENTRY_ARU_AT = 12;
const ENTRY_HIGH_DELIVERED_AT = 16;
const ENTRY_RECEIVED_AT = 20;
const ENTRY_BYTES = 24;

/**
 * One member's entry in the commit token. The entry describes the member's state in the ring that it is coming from
 * (its old ring).
 */
export interface CommitEntry {
  readonly ringId: RingId;
  /** The member has all packets of its old ring up to this sequence number ("all received up to"). */
  readonly aru: number;
  /** The sequence number of the last packet of its old ring that the member has delivered. */
  readonly highDelivered: number;
  /**
   * True if the member is not missing any packet of its old ring. A later member clears this flag if the token shows a
   * higher aru for the same old ring.
   */
  received: boolean;
}

/**
 * The commit token, which circulates twice in a newly agreed ring and collects the state of each member
 * (spec totem 2.7). `entries[i]` belongs to `members[i]`, so both arrays have the same length.
 */
export interface CommitToken {
  tokenSeq: number;
  readonly ringId: RingId;
  /** The number of members that have filled in their entry so far. */
  memberIndex: number;
  /** The node ids of the new ring's members, in ascending order. */
  readonly members: readonly number[];
  readonly entries: CommitEntry[];
}

const EMPTY_ENTRY: CommitEntry = { ringId: NO_RING, aru: 0, highDelivered: 0, received: false };

/** A commit token that nobody has filled yet (spec totem 7.1). */
export function newCommitToken(ringId: RingId, members: readonly number[]): CommitToken {
  return { tokenSeq: 0, ringId, memberIndex: 0, members, entries: members.map(() => ({ ...EMPTY_ENTRY })) };
}

/** @throws CodecError naming the field at fault */
export function decodeCommitToken({ view, offset, length }: ByteSpan): CommitToken {
  const fault = (field: string, reason: string): never => {
    throw new CodecError("memb_commit_token", field, reason);
  };
  requireLength("memb_commit_token", length, ADDRESSES_AT);
  const memberIndex = view.getInt32(offset + MEMBER_INDEX_AT, true);
  const count = view.getInt32(offset + COUNT_AT, true);
  if (count < 1 || count > PROCESSOR_COUNT_MAX)
    fault("addr_entries", `must be between 1 and ${PROCESSOR_COUNT_MAX}, but is ${count}`);
  if (memberIndex < 0 || memberIndex > count)
    fault("memb_index", `must be between 0 and ${count}, but is ${memberIndex}`);
  if (ADDRESSES_AT + count * (ADDRESS_BYTES + ENTRY_BYTES) > length) {
    fault("length", `${count} entries do not fit in ${length} bytes`);
  }
  const members: number[] = [];
  const entries: CommitEntry[] = [];
  for (let i = 0; i < count; i++) {
    const nodeId = view.getUint32(offset + ADDRESSES_AT + ADDRESS_BYTES * i, true);
    // The list must ascend: it gives the token's route round the ring, starting with the representative.
    if (i > 0 && nodeId <= members[i - 1]!)
      fault("addr", `node ids must be in ascending order, but ${nodeId} follows ${members[i - 1]}`);
    members.push(nodeId);
    const at = offset + ADDRESSES_AT + ADDRESS_BYTES * count + ENTRY_BYTES * i;
    entries.push({
      // Entries that nobody has filled may hold anything after a byte order conversion (spec totem 2.8).
      ringId: i < memberIndex ? readRingId(view, at, "memb_commit_token") : NO_RING,
      aru: view.getUint32(at + ENTRY_ARU_AT, true),
      highDelivered: view.getUint32(at + ENTRY_HIGH_DELIVERED_AT, true),
      received: view.getUint32(at + ENTRY_RECEIVED_AT, true) !== 0,
    });
  }
  return {
    tokenSeq: view.getUint32(offset + TOKEN_SEQ_AT, true),
    ringId: readRingId(view, offset + RING_ID_AT, "memb_commit_token"),
    memberIndex,
    members,
    entries,
  };
}

/** @param nodeId the node that forwards the token */
export function encodeCommitToken(token: CommitToken, nodeId: number): Uint8Array {
  const count = token.members.length;
  const bytes = new Uint8Array(ADDRESSES_AT + count * (ADDRESS_BYTES + ENTRY_BYTES));
  const view = new DataView(bytes.buffer);
  writeHeader(view, 0, PacketType.commitToken, NOT_MCAST, nodeId);
  view.setUint32(TOKEN_SEQ_AT, token.tokenSeq, true);
  writeRingId(view, RING_ID_AT, token.ringId);
  view.setInt32(MEMBER_INDEX_AT, token.memberIndex, true);
  view.setInt32(COUNT_AT, count, true);
  for (let i = 0; i < count; i++) {
    const entry = token.entries[i]!;
    view.setUint32(ADDRESSES_AT + ADDRESS_BYTES * i, token.members[i]!, true);
    const at = ADDRESSES_AT + ADDRESS_BYTES * count + ENTRY_BYTES * i;
    writeRingId(view, at, entry.ringId);
    view.setUint32(at + ENTRY_ARU_AT, entry.aru, true);
    view.setUint32(at + ENTRY_HIGH_DELIVERED_AT, entry.highDelivered, true);
    view.setUint32(at + ENTRY_RECEIVED_AT, entry.received ? 1 : 0, true);
  }
  return bytes;
}
