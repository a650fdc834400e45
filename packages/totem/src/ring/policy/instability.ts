import type { Opinions } from "../../wire/stability-probe.ts";

/**
 * A node gets the same instability rating as the worst node if its mean number of missed probes is at least this
 * fraction of the worst node's mean. Otherwise chance would decide which end of a bad path is rated as less stable.
 */
const TIE_PART = 3 / 4;
/**
 * The minimum total of missed probes for which a node is rated as unstable. A single lost packet says nothing about a
 * node.
 */
const MISSES_MIN = 2;
/**
 * The margin that is allowed when two instability ratings are compared. The first node to notice a fault reports its
 * missed probes one interval before the other nodes do. That can give the reporting node a rating of this size although
 * it is healthy.
 */
const HEAD_START = 1 / 2;

/** Returns true if the instability rating `rating` exceeds `other` by more than chance can explain. */
export function isClearlyWorse(rating: number, other: number): boolean {
  return rating > 2 * other + HEAD_START;
}

/**
 * Rates how unstable each node is, based on the missed probes that all nodes report (spec totem 6.8).
 *
 * A node cannot tell from its own probes which end of a path is at fault. If each node relied on its own probes alone,
 * the nodes would exclude different peers, and Totem would combine all their failed lists. Every node therefore works
 * from the misses that all nodes report. The nodes with the worst paths are rated and set aside first, so that their
 * losses do not count against the nodes at the other ends of those paths.
 *
 * For example, node 5 of five has 12 misses on each of its paths, and node 4 has 6 misses on its paths to nodes 1 and
 * 2. Node 5 is rated 12 and set aside. Over the remaining paths, node 4 has a mean of 4, and nodes 1 and 2 have a mean
 * of 2, so node 4 is rated 4. No misses remain, so nodes 1 to 3 are stable.
 *
 * @param opinions what each node has last reported about its peers, by the id of the reporting node
 * @returns each unstable node's rating by node id, as a mean number of misses per path. Stable nodes are omitted.
 */
export function rateInstability(
  nodeIds: readonly number[],
  opinions: ReadonlyMap<number, Opinions>,
): ReadonlyMap<number, number> {
  // For each node, the misses on its path to each other node. Only the paths with misses are listed, which are few.
  const paths = new Map(nodeIds.map((id) => [id, new Map<number, number>()]));
  for (const [observer, observed] of opinions)
    for (const [id, { misses }] of observed) {
      const ofNode = paths.get(id);
      const ofObserver = paths.get(observer);
      if (id === observer || ofNode === undefined || ofObserver === undefined) continue;
      const most = Math.max(misses, ofNode.get(observer) ?? 0);
      ofNode.set(observer, most);
      ofObserver.set(id, most);
    }
  const ratings = new Map<number, number>();
  for (;;) {
    const remaining = [...paths].filter(([id]) => !ratings.has(id));
    const unstable = remaining.flatMap(([id, ofNode]) => {
      let misses = 0;
      for (const [other, count] of ofNode) if (!ratings.has(other)) misses += count;
      return misses < MISSES_MIN ? [] : { id, mean: misses / (remaining.length - 1) };
    });
    if (unstable.length === 0) return ratings;
    const worst = Math.max(...unstable.map(({ mean }) => mean));
    for (const { id, mean } of unstable) if (mean >= TIE_PART * worst) ratings.set(id, worst);
  }
}
