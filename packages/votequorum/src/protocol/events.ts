import { bytes, CodecError, type Struct, struct, u32, u64 } from "@corosync/codec";
import type { RingId } from "@corosync/engine";

// Events (spec services-quorum-cmap-cfg 3.11), 24-byte header included in the size. Encoders write all but the
// header; the context is the client's own 8 bytes.

/** A node and its state. */
export interface NodeState {
  readonly nodeId: number;
  readonly state: number;
}

/** Whether this node is quorate, and the state of every node that it knows, including dead ones. */
export interface QuorumEvent {
  readonly quorate: boolean;
  readonly nodes: readonly NodeState[];
}

/** The members of a ring. */
export interface NodeListEvent {
  readonly ringId: RingId;
  readonly nodeIds: readonly number[];
}

const HEADER_BYTES = 24;
const context = bytes(8);

const quorumHeader = struct("votequorum quorum event", 48, {
  quorate: [24, u32],
  context: [32, context],
  nodeCount: [40, u32],
});
const expectedVotesLayout = struct("votequorum expected votes event", 40, {
  context: [24, context],
  expectedVotes: [32, u32],
});
const nodeListHeader = struct("votequorum nodelist event", 56, {
  context: [24, context],
  ringNodeId: [32, u32],
  ringSequence: [40, u64],
  nodeCount: [48, u32],
});
const NODES_AT = quorumHeader.size;
const IDS_AT = nodeListHeader.size;

/** Bytes of a quorum event. */
export function quorumEventLength(event: QuorumEvent): number {
  return NODES_AT + 8 * event.nodes.length;
}

/** Bytes of an expected votes event. */
export const EXPECTED_VOTES_EVENT_BYTES = expectedVotesLayout.size;

/** Bytes of a node list event. */
export function nodeListEventLength(event: NodeListEvent): number {
  return IDS_AT + 4 * event.nodeIds.length;
}

/** Writes a quorum event. */
export function writeQuorumEvent(target: Uint8Array, context: Uint8Array, event: QuorumEvent): void {
  const { quorate, nodes } = event;
  write(target, quorumHeader, { quorate: quorate ? 1 : 0, context, nodeCount: nodes.length });
  const view = new DataView(target.buffer, target.byteOffset, target.byteLength);
  nodes.forEach(({ nodeId, state }, i) => {
    view.setUint32(NODES_AT + 8 * i, nodeId, true);
    view.setUint32(NODES_AT + 8 * i + 4, state, true);
  });
}

/** Writes an expected votes event. */
export function writeExpectedVotesEvent(
  target: Uint8Array,
  context: Uint8Array,
  expectedVotes: number,
): void {
  write(target, expectedVotesLayout, { context, expectedVotes });
}

/** Writes a node list event. */
export function writeNodeListEvent(target: Uint8Array, context: Uint8Array, event: NodeListEvent): void {
  const { ringId, nodeIds } = event;
  const { representative: ringNodeId, sequence: ringSequence } = ringId;
  write(target, nodeListHeader, { context, ringNodeId, ringSequence, nodeCount: nodeIds.length });
  const view = new DataView(target.buffer, target.byteOffset, target.byteLength);
  nodeIds.forEach((nodeId, i) => {
    view.setUint32(IDS_AT + 4 * i, nodeId, true);
  });
}

/** @throws CodecError when the count and the bytes disagree */
export function decodeQuorumEvent(event: Uint8Array): QuorumEvent & { readonly context: Uint8Array } {
  const { quorate, context, nodeCount } = quorumHeader.decode(event);
  const view = listAt(event, quorumHeader.name, NODES_AT, 8, nodeCount);
  const nodes = Array.from({ length: nodeCount }, (_, i) => ({
    nodeId: view.getUint32(NODES_AT + 8 * i, true),
    state: view.getUint32(NODES_AT + 8 * i + 4, true),
  }));
  return { quorate: quorate !== 0, context, nodes };
}

/** @throws CodecError when the event is too short */
export function decodeExpectedVotesEvent(event: Uint8Array): {
  readonly context: Uint8Array;
  readonly expectedVotes: number;
} {
  return expectedVotesLayout.decode(event);
}

/** @throws CodecError when the count and the bytes disagree */
export function decodeNodeListEvent(event: Uint8Array): NodeListEvent & { readonly context: Uint8Array } {
  const { context, ringNodeId, ringSequence, nodeCount } = nodeListHeader.decode(event);
  const view = listAt(event, nodeListHeader.name, IDS_AT, 4, nodeCount);
  const nodeIds = Array.from({ length: nodeCount }, (_, i) => view.getUint32(IDS_AT + 4 * i, true));
  return { context, ringId: { representative: ringNodeId, sequence: ringSequence }, nodeIds };
}

/** Writes the fixed part, keeps the header, and zeroes the rest. */
function write<T>(target: Uint8Array, layout: Struct<T>, value: T): void {
  const header = target.slice(0, HEADER_BYTES);
  layout.encodeInto(value, target);
  target.set(header);
  target.fill(0, layout.size);
}

function listAt(event: Uint8Array, name: string, at: number, entryBytes: number, count: number): DataView {
  if (at + entryBytes * count > event.length)
    throw new CodecError(name, "count", `${count} nodes do not fit in an event of ${event.length} bytes`);
  return new DataView(event.buffer, event.byteOffset, event.byteLength);
}
