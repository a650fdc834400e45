/** Sets of up to 384 node ids, stored as lists that keep their order. */

export function isSubset(inner: readonly number[], outer: readonly number[]): boolean {
  return inner.every((id) => outer.includes(id));
}

/** Compares in both directions, because a list from a peer may contain duplicates. */
export function sameNodes(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && isSubset(a, b) && isSubset(b, a);
}

export function without(list: readonly number[], removed: readonly number[]): number[] {
  return list.filter((id) => !removed.includes(id));
}

/** Appends the missing nodes, and returns whether there were any. */
export function addAll(list: number[], added: readonly number[]): boolean {
  const before = list.length;
  for (const id of added) if (!list.includes(id)) list.push(id);
  return list.length !== before;
}

export function ascending(list: readonly number[]): number[] {
  return [...list].sort((a, b) => a - b);
}
