/**
 * Looks for a shorter list that still fails: leaves out ever smaller runs of its items, as long as `stillFails` agrees.
 * The result fails, but need not be the shortest.
 *
 * @param mayAsk whether `stillFails` may be asked once more
 */
export async function leaveOut<Item>(
  items: readonly Item[],
  stillFails: (items: readonly Item[]) => Promise<boolean> | boolean,
  mayAsk: () => boolean = () => true,
): Promise<readonly Item[]> {
  let current = items;
  // Many failures need no item at all.
  if (current.length > 1 && mayAsk() && (await stillFails([]))) return [];
  // Repeat, because an item that was needed at first may become unnecessary once others are gone.
  for (let before = Number.POSITIVE_INFINITY; current.length < before && mayAsk(); ) {
    before = current.length;
    for (let size = Math.ceil(before / 2); size > 0; size = size === 1 ? 0 : Math.ceil(size / 2))
      for (let at = 0; at < current.length && mayAsk(); ) {
        const candidate = [...current.slice(0, at), ...current.slice(at + size)];
        if (await stillFails(candidate)) current = candidate;
        else at += size;
      }
  }
  return current;
}
