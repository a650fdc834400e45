import type { Icmap } from "@corosync/icmap";
import { nodeKey } from "@corosync/icmap";
import { NODE_PREFIX, parseNodeKey } from "@corosync/icmap/internal";
import { QUORUM_DEFAULTS } from "@corosync/support/defaults";

/** The votes in the list of nodes. */
export interface NodeListVotes {
  readonly nodeCount: number;
  readonly ownVotes: number;
  readonly allVotes: number;
  readonly byNodeId: ReadonlyMap<number, number>;
}

/** The settings of the quorum device. */
export interface DeviceConfiguration {
  /** Null when the votes are to be calculated. */
  readonly votes: number | null;
  readonly timeoutMs: number;
  readonly syncTimeoutMs: number;
}

/** The listed votes, when the configuration lists the nodes and this one is among them. */
export function readNodeListVotes(map: Icmap): NodeListVotes | null {
  const ownPosition = map.number("nodelist.local_node_pos", "u32");
  if (ownPosition === undefined) return null;
  let nodeCount = 0;
  let ownVotes = 0;
  let allVotes = 0;
  const byNodeId = new Map<number, number>();
  let last: number | null = null;
  for (const key of map.keys(NODE_PREFIX)) {
    const parsed = parseNodeKey(key);
    const position = parsed === null ? null : parsed.position >>> 0;
    // The keys are sorted, so the keys of one node are adjacent.
    if (position === null || position === last) continue;
    last = position;
    nodeCount++;
    const votes = map.number(nodeKey(position, "quorum_votes"), "u32") ?? QUORUM_DEFAULTS.votes;
    allVotes = (allVotes + votes) >>> 0;
    if (position === ownPosition) ownVotes = votes;
    const nodeId = map.number(nodeKey(position, "nodeid"), "u32");
    if (nodeId !== undefined) byNodeId.set(nodeId, votes);
  }
  return { nodeCount, ownVotes, allVotes, byNodeId };
}

/** The quorum device; null when none is configured. */
export function readDevice(map: Icmap): DeviceConfiguration | null {
  const model = map.string("quorum.device.model");
  if (model === undefined || model === "") return null;
  return {
    votes: map.number("quorum.device.votes", "u32") ?? null,
    timeoutMs: map.number("quorum.device.timeout", "u32") ?? QUORUM_DEFAULTS.device.timeout,
    syncTimeoutMs: map.number("quorum.device.sync_timeout", "u32") ?? QUORUM_DEFAULTS.device.sync_timeout,
  };
}
