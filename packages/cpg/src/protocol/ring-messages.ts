import { type ByteSpan, CodecError, list, struct, u32 } from "@corosync/codec";
import { messageId, responseHeader } from "@corosync/engine";
import { CPG_NAME_MAX_BYTES, cpgName } from "./cpg-name.ts";
import { CPG_SERVICE_ID, MAX_NODES, RING_FN } from "./message-ids.ts";

// The layouts of spec services-cpg-sam section 4. Each starts with a 16-byte header that the host fills in. Only the
// joinlist has a 24-byte header.

/** PROCJOIN and PROCLEAVE. */
export const procChange = struct("procjoin/procleave", 168, {
  name: [16, cpgName],
  pid: [152, u32],
  reason: [160, u32],
});

/** MCAST; the data follow at 184. The opaque half of `source` is sent as zero and never read. */
export const mcastHeader = struct("mcast", 184, {
  name: [16, cpgName],
  messageLength: [152, u32],
  pid: [160, u32],
  sourceNodeId: [168, u32],
});

/** PARTIAL_MCAST; the data follow at 200. */
export const partialMcastHeader = struct("partial mcast", 200, {
  name: [16, cpgName],
  messageLength: [152, u32],
  fragmentLength: [160, u32],
  pid: [168, u32],
  type: [176, u32],
  sourceNodeId: [184, u32],
});

/** DOWNLIST; the nodes that left follow at `LEFT_NODES_AT`. */
export const downlistLayout = struct("downlist", 1568, { oldMembers: [16, u32], leftCount: [24, u32] });
/** The offset of the node ids in a downlist. */
export const LEFT_NODES_AT = 32;

/** DOWNLIST: how many nodes the sender's previous view had, and which of them it lost. */
export interface Downlist {
  readonly oldMembers: number;
  readonly left: readonly number[];
}

/** Encodes a downlist message. */
export function encodeDownlist({ oldMembers, left }: Downlist): Uint8Array {
  const bytes = downlistLayout.encode({ oldMembers, leftCount: left.length });
  const view = new DataView(bytes.buffer);
  left.forEach((nodeId, i) => {
    u32.write(view, LEFT_NODES_AT + i * u32.size, nodeId);
  });
  return bytes;
}

/** @throws CodecError when the list is short or counts more nodes than a cluster has */
export function decodeDownlist(message: ByteSpan): Downlist {
  const { oldMembers, leftCount } = downlistLayout.decodeSpan(message);
  if (leftCount > MAX_NODES || oldMembers > MAX_NODES)
    throw new CodecError(
      "downlist",
      "left_nodes",
      `counts ${leftCount} of ${oldMembers}, limit ${MAX_NODES}`,
    );
  return { oldMembers, left: list(u32, message.subarray(), LEFT_NODES_AT, leftCount) };
}

/** One process of the joinlist's sender. */
export interface JoinlistEntry {
  readonly pid: number;
  readonly name: Uint8Array;
}

const JOINLIST_HEADER_BYTES = 24;
export const joinlistEntry = struct("joinlist entry", 144, { pid: [0, u32], name: [8, cpgName] });

/** How many joinlist entries a message of `maxMessageBytes` can carry. */
export function joinlistCapacity(maxMessageBytes: number): number {
  return Math.floor((maxMessageBytes - JOINLIST_HEADER_BYTES) / joinlistEntry.size);
}

/** Encodes a joinlist message with at most `joinlistCapacity` entries. */
export function encodeJoinlist(entries: readonly JoinlistEntry[]): Uint8Array {
  const size = JOINLIST_HEADER_BYTES + entries.length * joinlistEntry.size;
  const message = new Uint8Array(size);
  responseHeader.encodeInto({ id: messageId(CPG_SERVICE_ID, RING_FN.joinlist), size, error: 0 }, message);
  entries.forEach((entry, i) => {
    joinlistEntry.encodeInto(entry, message, joinlistEntryAt(i));
  });
  return message;
}

/**
 * Returns the number of complete entries in a joinlist. It uses the smaller of the size that the header claims and the
 * length that was delivered.
 * @throws CodecError when the header is missing or an entry's name is too long
 */
export function joinlistLength(message: ByteSpan): number {
  if (message.length < JOINLIST_HEADER_BYTES)
    throw new CodecError("joinlist", "header", `the message has ${message.length} bytes`);
  const end = Math.min(message.i32(responseHeader.at.size), message.length);
  const bodyBytes = Math.max(0, end - JOINLIST_HEADER_BYTES);
  const length = Math.floor(bodyBytes / joinlistEntry.size);
  for (let i = 0; i < length; i++) {
    const nameBytes = message.u32(joinlistEntryAt(i) + joinlistEntry.at.name);
    if (nameBytes > CPG_NAME_MAX_BYTES)
      throw new CodecError("joinlist entry", "name", `${nameBytes} bytes exceed ${CPG_NAME_MAX_BYTES}`);
  }
  return length;
}

/** Where an entry begins in a joinlist. */
export function joinlistEntryAt(index: number): number {
  return JOINLIST_HEADER_BYTES + index * joinlistEntry.size;
}
