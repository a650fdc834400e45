import type { DurationHistogram } from "@corosync/engine";

/** The upper bounds of the buckets. They range from a local query to the default of `command_timeout`. */
const BOUNDS_MS = [0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 1000, 2500, 10_000];

/** Counts durations in fixed buckets. Adding a duration allocates nothing. */
export class Histogram {
  /** The number of durations in each bucket alone. The last bucket has no upper bound. */
  readonly #counts = new Float64Array(BOUNDS_MS.length + 1);
  #sumMs = 0;

  add(ms: number): void {
    let bucket = 0;
    while (bucket < BOUNDS_MS.length && ms > BOUNDS_MS[bucket]!) bucket++;
    this.#counts[bucket]!++;
    this.#sumMs += ms;
  }

  read(): DurationHistogram {
    let count = 0;
    const buckets = BOUNDS_MS.map((upToMs, bucket) => {
      count += this.#counts[bucket]!;
      return { upToMs, count };
    });
    return { count: count + this.#counts.at(-1)!, sumMs: this.#sumMs, buckets };
  }
}
