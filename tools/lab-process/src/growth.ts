const RUNS = 12;

/**
 * Returns how many times as long some work takes with `size` other items as with none. Each time is the least of several
 * runs, so work of about a millisecond gives the same result on a busy machine.
 *
 * @param prepare builds a collection of the given size, and returns work that can be repeated on it
 */
export function slowdownAt(size: number, prepare: (size: number) => () => void): number {
  const sides = [0, size].map((count) => ({ work: prepare(count), leastMs: Number.POSITIVE_INFINITY }));
  for (let run = 0; run < RUNS; run++) {
    for (const side of sides) {
      const startMs = performance.now();
      side.work();
      side.leastMs = Math.min(side.leastMs, performance.now() - startMs);
    }
  }
  return sides[1]!.leastMs / sides[0]!.leastMs;
}
