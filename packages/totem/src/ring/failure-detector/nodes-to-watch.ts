import { ascending, without } from "../node-set.ts";
import type { WatchedNode } from "./node-records.ts";

/** In a ring of up to this size, an overdue token makes each node probe all others, which saves a step. */
const SMALL_RING_NODES = 6;
/** In a larger ring each probes this many of our nodes. They are its witnesses if it can send but not receive. */
const PROBED_SUCCESSORS = 2;

type RingNode = Omit<WatchedNode, "isProbedFirst">;

/**
 * Returns the argument for `FailureDetector.watch`, by choosing the nodes that are probed whenever the token is overdue.
 * @param nodes the members of the ring, or the candidates for the next ring
 */
export function nodesToWatch(ownNodeId: number, nodes: readonly RingNode[]): readonly WatchedNode[] {
  const first = probedFirst(ownNodeId, nodes);
  return nodes
    .filter(({ nodeId }) => nodeId !== ownNodeId)
    .map(({ nodeId, kind, isMember }) => ({ nodeId, kind, isMember, isProbedFirst: first.includes(nodeId) }));
}

/** The representative, which may be holding the token, and the nodes that follow this node in the ring. */
function probedFirst(ownNodeId: number, nodes: readonly RingNode[]): readonly number[] {
  const ring = ascending(nodes.map(({ nodeId }) => nodeId));
  if (ring.length <= SMALL_RING_NODES) return ring;
  const higher = ring.filter((id) => id > ownNodeId);
  const lower = ring.filter((id) => id < ownNodeId);
  const successors = [...higher, ...lower];
  // C nodes probe nobody, so this node covers all up to the next ones of ours.
  const cNodes = nodes.filter(({ kind }) => kind === "c").map(({ nodeId }) => nodeId);
  const last = without(successors, cNodes)[PROBED_SUCCESSORS - 1];
  if (last === undefined) return ring;
  const representative = ring[0]!;
  const covered = successors.slice(0, successors.indexOf(last) + 1);
  return [representative, ...covered];
}
