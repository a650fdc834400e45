/** Sets of up to 384 node ids, stored as lists that keep their order. Set operations take linear time. */

export function isSubset(inner: readonly number[], outer: readonly number[]): boolean {
  const known = new Set(outer);
  return inner.every((id) => known.has(id));
}

/** Compares in both directions, because a list from a peer may contain duplicates. */
export function sameNodes(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && isSubset(a, b) && isSubset(b, a);
}

export function without(list: readonly number[], removed: readonly number[]): number[] {
  const unwanted = new Set(removed);
  return list.filter((id) => !unwanted.has(id));
}

/** The members of the ring that a node's two lists propose: the candidates that are not on the failed list. */
export function proposedMembers(lists: {
  readonly processors: readonly number[];
  readonly failed: readonly number[];
}): number[] {
  return without(lists.processors, lists.failed);
}

/** Appends the missing nodes, and returns whether there were any. */
export function addAll(list: number[], added: readonly number[]): boolean {
  const missing = new Set(without(added, list));
  list.push(...missing);
  return missing.size > 0;
}

export function ascending(list: readonly number[]): number[] {
  return [...list].sort((a, b) => a - b);
}
