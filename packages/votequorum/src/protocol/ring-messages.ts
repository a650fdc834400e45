import { type ByteSpan, list, struct, u8, u32, u64 } from "@corosync/codec";
import { deviceName } from "./device-name.ts";

// Messages on the ring (spec services-quorum-cmap-cfg 3.4), 16-byte header included in the size.

/** A node's message about itself, or with node id 0 about its quorum device. */
export const nodeInfo = struct("nodeinfo", 32, {
  nodeId: [16, u32],
  votes: [20, u32],
  expectedVotes: [24, u32],
  flags: [28, u32],
});

/** The contents of a nodeinfo. */
export interface NodeInfo {
  readonly nodeId: number;
  readonly votes: number;
  readonly expectedVotes: number;
  readonly flags: number;
}

/** A ring that a node remembers. */
export interface RememberedRing {
  readonly sequence: number;
  /** A ring that descends from this one needs more than half of these votes. */
  readonly expectedVotes: number;
  /** The ring's members; empty when the configuration does not require descent. */
  readonly members: readonly number[];
}

/**
 * The history that nodes of this implementation append to their nodeinfo, so that a ring of them reaches one decision.
 * C nodes read the nodeinfo and ignore the history.
 */
export interface QuorumHistory {
  /** Whether the node's previous ring was quorate. */
  readonly quorate: boolean;
  /** The lower limit of the node's expected votes; 0 for no limit. */
  readonly leastExpectedVotes: number;
  /** The last quorate ring since the node has started. */
  readonly last: RememberedRing | null;
  /** The rings after `last` that may have become quorate without this node learning of it. */
  readonly attempts: readonly RememberedRing[];
}

/** A nodeinfo and the history that may follow it. */
export interface NodeStatement extends NodeInfo {
  readonly history: QuorumHistory | null;
}

const historyLayout = struct("quorum history", 12, {
  quorate: [0, u8],
  remembers: [1, u8],
  leastExpectedVotes: [4, u32],
  ringCount: [8, u32],
});
const ringLayout = struct("remembered ring", 16, {
  sequence: [0, u64],
  expectedVotes: [8, u32],
  memberCount: [12, u32],
});

/** Encodes a nodeinfo and its history. The last quorate ring comes before the attempts. */
export function encodeNodeStatement({ history, ...info }: NodeStatement): Uint8Array {
  if (history === null) return nodeInfo.encode(info);
  const { last, attempts, quorate, leastExpectedVotes } = history;
  const rings = last === null ? attempts : [last, ...attempts];
  const ringBytes = ({ members }: RememberedRing) => ringLayout.size + members.length * u32.size;
  const length = rings.reduce((sum, ring) => sum + ringBytes(ring), historyLayout.size);
  const bytes = nodeInfo.encode(info, length);
  const fields = { quorate: quorate ? 1 : 0, remembers: last === null ? 0 : 1, leastExpectedVotes };
  let at = nodeInfo.size;
  historyLayout.encodeInto({ ...fields, ringCount: rings.length }, bytes, at);
  at += historyLayout.size;
  const view = new DataView(bytes.buffer);
  for (const ring of rings) {
    ringLayout.encodeInto({ ...ring, memberCount: ring.members.length }, bytes, at);
    for (const [i, id] of ring.members.entries()) u32.write(view, at + ringLayout.size + i * u32.size, id);
    at += ringBytes(ring);
  }
  return bytes;
}

/** @throws CodecError when the message is truncated */
export function decodeNodeStatement(message: ByteSpan): NodeStatement {
  const info = nodeInfo.decodeSpan(message);
  if (message.length <= nodeInfo.size) return { ...info, history: null };
  const bytes = message.subarray();
  let at = nodeInfo.size;
  const { quorate, remembers, leastExpectedVotes, ringCount } = historyLayout.decode(bytes, at);
  at += historyLayout.size;
  const rings: RememberedRing[] = [];
  for (let i = 0; i < ringCount; i++) {
    const { memberCount, ...ring } = ringLayout.decode(bytes, at);
    at += ringLayout.size;
    rings.push({ ...ring, members: list(u32, bytes, at, memberCount) });
    at += memberCount * u32.size;
  }
  const last = remembers === 0 ? null : (rings.shift() ?? null);
  return { ...info, history: { quorate: quorate !== 0, leastExpectedVotes, last, attempts: rings } };
}

/** A change that an administrator or the configuration asked for. */
export const reconfigure = struct("reconfigure", 32, {
  nodeId: [16, u32],
  value: [20, u32],
  parameter: [24, u8],
});

/** Registers or unregisters a device. */
export const deviceRegistration = struct("qdevice_reg", 280, {
  operation: [16, u32],
  name: [20, deviceName],
});

/** Renames a device. */
export const deviceReconfigure = struct("qdevice_reconfigure", 528, {
  oldName: [16, deviceName],
  newName: [271, deviceName],
});
