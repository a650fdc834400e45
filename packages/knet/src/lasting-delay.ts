/** The answers that have waited for a paused host all arrive within this time. */
const BURST_MS = 500;

/** A round trip, and when it ended. */
interface RoundTrip {
  readonly ms: number;
  readonly endMs: number;
}

/**
 * Remembers the last delay of a link that a pause cannot explain, for the membership history. After a pause of either
 * host the late answers arrive together, whereas a queue keeps delivering them. Unlike `QueueDelay`, this needs no second
 * link, but cannot rule out a host that is always slow, so it has no part in the choice of links.
 */
export class LastingDelay {
  /** An earlier delayed round trip, if no prompt one has followed. */
  #earlier: RoundTrip | null = null;
  #latest: RoundTrip | null = null;

  /** The shorter of the last two delayed round trips in a row, or null if there have never been two. */
  get latest(): RoundTrip | null {
    return this.#latest;
  }

  answered(roundTrip: RoundTrip, isDelayed: boolean): void {
    const earlier = this.#earlier;
    if (!isDelayed) this.#earlier = null;
    else if (earlier === null) this.#earlier = roundTrip;
    else if (roundTrip.endMs - earlier.endMs >= BURST_MS) {
      this.#latest = { ms: Math.min(earlier.ms, roundTrip.ms), endMs: roundTrip.endMs };
      this.#earlier = roundTrip;
    }
  }
}
