import { CodecError, i32, struct, u32, u64 } from "@corosync/codec";
import type { MembershipReason, RingId } from "@corosync/virtual-synchrony";
import * as v from "valibot";
import { MEMBERSHIP_REASON } from "./membership-reason.ts";

// Events (spec services-quorum-cmap-cfg 2.4), 24-byte header included in the size. Encoders write all but the header.

/** The quorum as the provider reported it last. */
export interface QuorumNotification {
  readonly quorate: boolean;
  readonly ringId: RingId;
  readonly view: readonly number[];
}

/** The members after a synchronization, and the nodes that joined and left. */
export interface NodeListNotification {
  readonly ringId: RingId;
  readonly members: readonly number[];
  readonly joined: readonly number[];
  readonly left: readonly number[];
  /** Why the membership changed. It is null if nothing changed or no reason was given. */
  readonly reason: MembershipReason | null;
}

const HEADER_BYTES = 24;

const modelZero = struct("quorum notification", 44, {
  quorate: [24, i32],
  ringSequence: [32, u64],
  viewLength: [40, u32],
});
const modelOne = struct("quorum notification (model 1)", 52, {
  quorate: [24, i32],
  ringNodeId: [32, u32],
  ringSequence: [40, u64],
  viewLength: [48, u32],
});
const nodeListHeader = struct("quorum nodelist notification", 60, {
  ringNodeId: [24, u32],
  ringSequence: [32, u64],
  memberCount: [40, u32],
  joinedCount: [48, u32],
  leftCount: [56, u32],
});

/** Returns the length of a model 0 event. The list starts at offset 44, and 4 bytes follow it. */
export function modelZeroLength({ view }: QuorumNotification): number {
  return 48 + 4 * view.length;
}

/** Returns the length of a model 1 event. The list starts at offset 52, and 4 bytes follow it. */
export function modelOneLength({ view }: QuorumNotification): number {
  return 56 + 4 * view.length;
}

/**
 * Returns the length of a node list event. The lists start at offset 60, and 4 bytes follow them. For clients that ask
 * for it, the reason is appended as JSON, which this length does not include.
 */
export function nodeListLength({ members, joined, left }: Omit<NodeListNotification, "reason">): number {
  return 64 + 4 * (members.length + joined.length + left.length);
}

/** Writes the event of model 0. */
export function writeModelZero(event: Uint8Array, { quorate, ringId, view }: QuorumNotification): void {
  write(event, modelZero, {
    quorate: quorate ? 1 : 0,
    ringSequence: ringId.sequence,
    viewLength: view.length,
  });
  writeIds(event, modelZero.size, view);
}

/** Writes the event of model 1. */
export function writeModelOne(event: Uint8Array, { quorate, ringId, view }: QuorumNotification): void {
  write(event, modelOne, {
    quorate: quorate ? 1 : 0,
    ringNodeId: ringId.representative,
    ringSequence: ringId.sequence,
    viewLength: view.length,
  });
  writeIds(event, modelOne.size, view);
}

/** Writes the event for a list of members, without the reason. */
export function writeNodeList(event: Uint8Array, change: NodeListNotification): void {
  const { ringId, members, joined, left } = change;
  write(event, nodeListHeader, {
    ringNodeId: ringId.representative,
    ringSequence: ringId.sequence,
    memberCount: members.length,
    joinedCount: joined.length,
    leftCount: left.length,
  });
  writeIds(event, nodeListHeader.size, [...members, ...joined, ...left]);
}

/** Decodes a model 0 event, which identifies the ring by its sequence number only. @throws CodecError */
export function decodeModelZero(event: Uint8Array): {
  quorate: boolean;
  ringSequence: number;
  view: number[];
} {
  const { quorate, ringSequence, viewLength } = modelZero.decode(event);
  return {
    quorate: quorate !== 0,
    ringSequence,
    view: readIds(event, modelZero.name, modelZero.size, viewLength),
  };
}

/** Decodes a model 1 event. @throws CodecError when its count and its bytes disagree */
export function decodeModelOne(event: Uint8Array): QuorumNotification {
  const { quorate, ringNodeId, ringSequence, viewLength } = modelOne.decode(event);
  return {
    quorate: quorate !== 0,
    ringId: { representative: ringNodeId, sequence: ringSequence },
    view: readIds(event, modelOne.name, modelOne.size, viewLength),
  };
}

/** Decodes a node list event. @throws CodecError when its counts and its bytes disagree */
export function decodeNodeList(event: Uint8Array): NodeListNotification {
  const { ringNodeId, ringSequence, memberCount, joinedCount, leftCount } = nodeListHeader.decode(event);
  const all = memberCount + joinedCount + leftCount;
  const ids = readIds(event, nodeListHeader.name, nodeListHeader.size, all);
  const lists = {
    members: ids.slice(0, memberCount),
    joined: ids.slice(memberCount, memberCount + joinedCount),
    left: ids.slice(memberCount + joinedCount),
  };
  const ringId = { representative: ringNodeId, sequence: ringSequence };
  return { ringId, ...lists, reason: readReason(event.subarray(nodeListLength({ ringId, ...lists }))) };
}

/** Returns the reason, or null if there is none. Other trailing bytes are ignored, as C clients ignore them. */
function readReason(bytes: Uint8Array): MembershipReason | null {
  try {
    return v.parse(MEMBERSHIP_REASON, JSON.parse(new TextDecoder().decode(bytes)));
  } catch {
    return null;
  }
}

/** Writes the fixed part, keeps the header and fills the rest of the event with zeros. */
function write<T>(
  event: Uint8Array,
  layout: { size: number; encodeInto(value: T, bytes: Uint8Array): void },
  value: T,
): void {
  const header = event.slice(0, HEADER_BYTES);
  layout.encodeInto(value, event);
  event.set(header);
  event.fill(0, layout.size);
}

function writeIds(event: Uint8Array, at: number, ids: readonly number[]): void {
  const view = new DataView(event.buffer, event.byteOffset, event.byteLength);
  ids.forEach((nodeId, i) => {
    view.setUint32(at + 4 * i, nodeId, true);
  });
}

function readIds(event: Uint8Array, name: string, at: number, count: number): number[] {
  if (at + 4 * count > event.length)
    throw new CodecError(name, "count", `${count} nodes do not fit in an event of ${event.length} bytes`);
  const view = new DataView(event.buffer, event.byteOffset, event.byteLength);
  return Array.from({ length: count }, (_, i) => view.getUint32(at + 4 * i, true));
}
