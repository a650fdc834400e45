/**
 * Shrinks a list that causes a failure, by delta debugging. The function removes ever smaller slices of the list, and
 * keeps each removal after which `stillFails` returns true. The returned list still fails, but need not be the shortest
 * such list.
 *
 * @param mayTry returns false when `stillFails` must not be called again, which ends the search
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
  for (let before = Number.POSITIVE_INFINITY; current.length < before && mayTry();) {
    before = current.length;
    for (let size = Math.ceil(before / 2); size > 0; size = size === 1 ? 0 : Math.ceil(size / 2))
      for (let at = 0; at < current.length && mayTry();) {
        const candidate = [...current.slice(0, at), ...current.slice(at + size)];
        if (await stillFails(candidate)) current = candidate;
        else at += size;
      }
  }
  return current;
}
