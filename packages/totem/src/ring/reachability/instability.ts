import type { Opinions } from "../../wire/stability-probe.ts";
import { without } from "../node-set.ts";

/** Nodes that reach this part of the worst rating share it, so that chance does not separate the two ends of a path. */
const TIE_PART = 3 / 4;
/** A single lost packet says nothing about a node. */
const MISSES_MIN = 2;
/** The first node to notice a fault reports its misses one probe before the others, which can give it this rating. */
const HEAD_START = 1 / 2;

/** Whether one rating exceeds another by more than chance explains. */
export function isClearlyWorse(rating: number, other: number): boolean {
  return rating > 2 * other + HEAD_START;
}

/**
 * Rates how unstable each node is, from the probes that all nodes have missed (spec totem 6.8).
 *
 * A node cannot tell from its own probes which end of a path is at fault. If each chose by them whom to exclude, the
 * choices would differ, and Totem would exclude the nodes of all of them. Here every node works from the same figures.
 * The nodes with the worst paths are rated and set aside first, so that their losses do not count against the others.
 *
 * @param opinions the latest opinions of each node that sends any, by its id
 * @returns the mean misses on a node's paths, by node id. Stable nodes are omitted.
 */
export function rateInstability(
  nodeIds: readonly number[],
  opinions: ReadonlyMap<number, Opinions>,
): ReadonlyMap<number, number> {
  const missesOf = (observer: number, id: number) => opinions.get(observer)?.get(id)?.misses ?? 0;
  const ratings = new Map<number, number>();
  for (;;) {
    const remaining = without(nodeIds, [...ratings.keys()]);
    const unstable = remaining.flatMap((id) => {
      const misses = without(remaining, [id]).reduce(
        (sum, other) => sum + Math.max(missesOf(id, other), missesOf(other, id)),
        0,
      );
      return misses < MISSES_MIN ? [] : { id, mean: misses / (remaining.length - 1) };
    });
    if (unstable.length === 0) return ratings;
    const worst = Math.max(...unstable.map(({ mean }) => mean));
    for (const { id, mean } of unstable) if (mean >= TIE_PART * worst) ratings.set(id, worst);
  }
}
