import { ByteSpan, CodecError, list, struct, u32, u64 } from "@corosync/codec";
import { type RingId, responseHeader } from "@corosync/engine";
import { addressEntry, type ProcessAddress } from "./address-entry.ts";
import { cpgName } from "./cpg-name.ts";

// Events (spec services-cpg-sam 5.3), 24-byte header included in the size.

/** The header of a membership event. The lists of processes follow it. */
export const confchgHeader = struct("cpg confchg", 184, {
  name: [24, cpgName],
  memberCount: [160, u32],
  joinedCount: [168, u32],
  leftCount: [176, u32],
});

/** A change of a group's membership. */
export interface Confchg {
  readonly name: Uint8Array;
  readonly members: readonly ProcessAddress[];
  readonly left: readonly ProcessAddress[];
  readonly joined: readonly ProcessAddress[];
}

/** The size of the event for a change, in bytes. */
export function confchgLength(change: MembershipChange): number {
  const entries = change.members.length + change.left.length + change.joined.length;
  return confchgHeader.size + entries * addressEntry.size;
}

/** A change to be written: members carry no reason. */
export interface MembershipChange extends Omit<Confchg, "members"> {
  readonly members: readonly Pick<ProcessAddress, "nodeId" | "pid">[];
}

/** Writes all but the 24-byte header. The counts are ordered members, joined, left; the lists members, left, joined. */
export function writeConfchg(event: ByteSpan, change: MembershipChange): void {
  const { name, members, left, joined } = change;
  clearBody(event);
  cpgName.write(event.view, event.offset + confchgHeader.at.name, name);
  event.setU32(confchgHeader.at.memberCount, members.length);
  event.setU32(confchgHeader.at.joinedCount, joined.length);
  event.setU32(confchgHeader.at.leftCount, left.length);
  let at = confchgHeader.size;
  for (const { nodeId, pid } of members) {
    event.setU32(at + addressEntry.at.nodeId, nodeId);
    event.setU32(at + addressEntry.at.pid, pid);
    at += addressEntry.size;
  }
  writeChanged(event, at, left);
  writeChanged(event, at + left.length * addressEntry.size, joined);
}

/** Encodes the event into a new array, and leaves its header zero. */
export function encodeConfchg(change: MembershipChange): Uint8Array {
  const event = new Uint8Array(confchgLength(change));
  writeConfchg(new ByteSpan(event), change);
  return event;
}

function writeChanged(event: ByteSpan, start: number, changed: readonly ProcessAddress[]): void {
  let at = start;
  for (const { nodeId, pid, reason } of changed) {
    event.setU32(at + addressEntry.at.nodeId, nodeId);
    event.setU32(at + addressEntry.at.pid, pid);
    event.setU32(at + addressEntry.at.reason, reason);
    at += addressEntry.size;
  }
}

function clearBody({ bytes, offset, length }: ByteSpan): void {
  bytes.fill(0, offset + responseHeader.size, offset + length);
}

/** @throws CodecError when the counts and the bytes disagree */
export function decodeConfchg(event: Uint8Array): Confchg {
  const { name, memberCount, joinedCount, leftCount } = confchgHeader.decode(event);
  const entries = memberCount + joinedCount + leftCount;
  if (confchgHeader.size + entries * addressEntry.size > event.length)
    throw new CodecError("cpg confchg", "counts", `${entries} entries in ${event.length} bytes`);
  const addresses = (from: number, count: number) =>
    list(addressEntry, event, confchgHeader.size + from * addressEntry.size, count);
  return {
    name,
    members: addresses(0, memberCount),
    left: addresses(memberCount, leftCount),
    joined: addresses(memberCount + leftCount, joinedCount),
  };
}

/** The header of a deliver event. The data follows at offset 184, as in the ring's MCAST. */
export const deliverHeader = struct("cpg deliver", 184, {
  name: [24, cpgName],
  messageLength: [160, u32],
  nodeId: [168, u32],
  pid: [176, u32],
});

/** The header of a partial deliver event. The data follows at offset 200, as in the ring's PARTIAL_MCAST. */
export const partialDeliverHeader = struct("cpg partial deliver", 200, {
  name: [24, cpgName],
  messageLength: [160, u32],
  fragmentLength: [168, u32],
  nodeId: [176, u32],
  pid: [184, u32],
  type: [192, u32],
});

/** The header of a ring event. The node ids follow it. */
export const totemConfchgHeader = struct("cpg totem_confchg", 44, {
  ringNodeId: [24, u32],
  ringSequence: [32, u64],
  memberCount: [40, u32],
});

/** A change of the ring. */
export interface TotemConfchg {
  readonly ringId: RingId;
  readonly members: readonly number[];
}

/** C counts the padding of the header in the event's size, although the list starts before that padding. */
const TOTEM_CONFCHG_PADDING_BYTES = 4;

/** The size of the event for a ring with that many members, in bytes. */
export function totemConfchgLength(members: number): number {
  return totemConfchgHeader.size + u32.size * members + TOTEM_CONFCHG_PADDING_BYTES;
}

/** Writes all but the 24-byte header. */
export function writeTotemConfchg(event: ByteSpan, { ringId, members }: TotemConfchg): void {
  clearBody(event);
  event.setU32(totemConfchgHeader.at.ringNodeId, ringId.representative);
  u64.write(event.view, event.offset + totemConfchgHeader.at.ringSequence, ringId.sequence);
  event.setU32(totemConfchgHeader.at.memberCount, members.length);
  members.forEach((nodeId, i) => {
    event.setU32(totemConfchgHeader.size + u32.size * i, nodeId);
  });
}

/** @throws CodecError when the count and the bytes disagree */
export function decodeTotemConfchg(event: Uint8Array): TotemConfchg {
  const { ringNodeId, ringSequence, memberCount } = totemConfchgHeader.decode(event);
  if (totemConfchgHeader.size + u32.size * memberCount > event.length)
    throw new CodecError("cpg totem_confchg", "count", `${memberCount} nodes in ${event.length} bytes`);
  return {
    ringId: { representative: ringNodeId, sequence: ringSequence },
    members: list(u32, event, totemConfchgHeader.size, memberCount),
  };
}
