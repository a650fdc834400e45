/**
 * Delta debugging: looks for a shorter list that still fails. It removes ever smaller runs of its items, as long as
 * `stillFails` agrees. The result fails, but need not be the shortest.
 *
 * @param mayTry whether `stillFails` may be called again
 */
export async function minimize<Item>(
  items: readonly Item[],
  stillFails: (items: readonly Item[]) => Promise<boolean> | boolean,
  mayTry: () => boolean = () => true,
): Promise<readonly Item[]> {
  let current = items;
  // Many failures need no item at all.
  if (current.length > 1 && mayTry() && (await stillFails([]))) return [];
  // Repeat, because an item that was needed at first may become unnecessary once others are gone.
  for (let before = Number.POSITIVE_INFINITY; current.length < before && mayTry(); ) {
    before = current.length;
    for (let size = Math.ceil(before / 2); size > 0; size = size === 1 ? 0 : Math.ceil(size / 2))
      for (let at = 0; at < current.length && mayTry(); ) {
        const candidate = [...current.slice(0, at), ...current.slice(at + size)];
        if (await stillFails(candidate)) current = candidate;
        else at += size;
      }
  }
  return current;
}
