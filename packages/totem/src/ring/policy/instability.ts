import type { Opinions } from "../../wire/stability-probe.ts";

/**
 * A node whose mean is at least this fraction of the worst mean gets the same rating as the worst node. Otherwise
 * chance would decide which end of a bad path is rated as less stable.
 */
const TIE_PART = 3 / 4;
/** The number of misses from which a node is rated, because a single lost packet says nothing about it. */
const MISSES_MIN = 2;
/**
 * The margin in comparisons of ratings. The first node to notice a fault reports its misses one probe before the others
 * do, which can give it a rating of this size although it is healthy.
 */
const HEAD_START = 1 / 2;

/** Whether one rating exceeds another by more than chance explains. */
export function isClearlyWorse(rating: number, other: number): boolean {
  return rating > 2 * other + HEAD_START;
}

/**
 * Rates how unstable each node is, from the probes that all nodes have missed (spec totem 6.8).
 *
 * A node cannot tell from its own probes which end of a path is at fault. If each node relied on those alone, they
 * would exclude different nodes, and Totem would combine all their failed lists. Every node therefore works from the
 * misses that all nodes report. The nodes with the worst paths are rated and set aside first, so that their losses do
 * not count against the nodes at the other ends of those paths.
 *
 * @param opinions the latest opinions of each node that sends any, by its id
 * @returns the mean misses on a node's paths, by node id. Stable nodes are omitted.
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
