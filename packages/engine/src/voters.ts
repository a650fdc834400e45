import { type Icmap, nodeKey } from "@corosync/icmap";
import { QUORUM_DEFAULTS } from "@corosync/support/defaults";

/** The nodes of a nodelist, with their votes. */
export type Voters = { nodeId: number; votes: number }[];

/**
 * The prefix of a key in the configuration map, followed by a service's name. An administrator sets that key to "yes"
 * to force a waiting service to continue without the absent nodes.
 */
export const FORCE_PREFIX = "runtime.force_service.";

/** The placeholder id of a node that the configuration counts, but whose id the configuration does not give. */
const UNKNOWN_NODE = 0;
/** The maximum number of nodes in a ring (PROCESSOR_COUNT_MAX in C Corosync). */
const NODES_MAX = 384;

/**
 * Returns the nodes of the cluster with their votes, as given in the configuration map. The list is empty if the map
 * does not say how many nodes there are.
 */
export function votersOf(map: Icmap, ringMembers: readonly number[]): Voters {
  const listed: Voters = [];
  const key = (field: string) => nodeKey(listed.length, field);
  const hasNextNode = () => ["nodeid", "name", "ring0_addr"].some((field) => map.has(key(field)));
  while (hasNextNode()) {
    const nodeId = map.number(key("nodeid"), "u32") ?? UNKNOWN_NODE;
    listed.push({ nodeId, votes: map.number(key("quorum_votes"), "u32") ?? QUORUM_DEFAULTS.votes });
  }
  if (namesAllNodes(listed)) return listed;

  // With the udp and udpu transports, the nodelist may lack node ids or be missing. Only the number of nodes is known
  // then.
  const expectedVotes = map.number("quorum.expected_votes", "u32") ?? 0;
  const count = listed.length > 0 ? listed.length : expectedVotes;
  if (count === 0) return [];
  const countWithAllMembers = Math.max(count, ringMembers.length);
  const length = Math.min(countWithAllMembers, NODES_MAX);
  return Array.from({ length }, (_, index) => ({ nodeId: ringMembers[index] ?? UNKNOWN_NODE, votes: 1 }));
}

/**
 * Returns true if the list is not empty and gives the id of every node. Only such a list can be compared with the
 * members of a later ring.
 */
export function namesAllNodes(voters: Voters): boolean {
  return voters.length > 0 && voters.every(({ nodeId }) => nodeId !== UNKNOWN_NODE);
}

/**
 * Returns true if `nodeIds` hold more than half of the votes, or hold exactly half and include the voting node with the
 * lowest id.
 *
 * Any two such majorities share a node. Quorum cannot be used instead, because two quorate rings need not share a node
 * under `two_node`, `last_man_standing` or a quorum device.
 */
export function isMajority(voters: Voters, nodeIds: readonly number[]): boolean {
  let lead = 0;
  for (const { nodeId, votes } of voters) lead += nodeIds.includes(nodeId) ? votes : -votes;
  if (lead !== 0) return lead > 0;
  const voting = voters.filter(({ votes }) => votes > 0).map(({ nodeId }) => nodeId);
  return nodeIds.includes(Math.min(...voting));
}

/** Formats node ids for a message, as in "node 2" or "nodes 1, 3". Returns "the other nodes" if any id is unknown. */
export function describeNodes(nodeIds: readonly number[]): string {
  if (nodeIds.includes(UNKNOWN_NODE)) return "the other nodes";
  return `${nodeIds.length === 1 ? "node" : "nodes"} ${nodeIds.join(", ")}`;
}
