/**
 * A member's estimate of the shared time, which is the clock that all members of a store use for expiry. The estimate
 * starts from a timestamp in the log and advances with the local monotonic clock, so changing a wall clock has no
 * effect on it.
 */
export class SharedClock {
  #offsetMs: number | null = null;

  constructor(readonly monotonicMs: () => number) {}

  /** True if `observe` has been called since the clock was created or last reset. */
  get isSet(): boolean {
    return this.#offsetMs !== null;
  }

  /** Returns the shared time in milliseconds since 1970, or 0 if the clock has not been set. */
  nowMs(): number {
    return this.#offsetMs === null ? 0 : Math.floor(this.monotonicMs() + this.#offsetMs);
  }

  /**
   * Advances the clock to `timeMs`, a shared time that some member has already reached. Does nothing if the clock is
   * already later.
   */
  observe(timeMs: number): void {
    const offsetMs = timeMs - this.monotonicMs();
    if (this.#offsetMs === null || offsetMs > this.#offsetMs) this.#offsetMs = offsetMs;
  }

  /**
   * Unsets the clock. Called when this member switches to the log of another epoch, whose shared time is unrelated and
   * may be earlier.
   */
  reset(): void {
    this.#offsetMs = null;
  }
}
