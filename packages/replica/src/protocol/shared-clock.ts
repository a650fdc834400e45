/**
 * A member's estimate of the time that all members share. It starts from the time in the log and advances with the
 * monotonic clock, so setting a wall clock has no effect on it.
 */
export class SharedClock {
  #offsetMs: number | null = null;

  constructor(readonly monotonicMs: () => number) {}

  /** Whether the clock has been given a time since the program started. */
  get isSet(): boolean {
    return this.#offsetMs !== null;
  }

  /** Milliseconds since 1970, or 0 while the clock is not set. */
  nowMs(): number {
    return this.#offsetMs === null ? 0 : Math.floor(this.monotonicMs() + this.#offsetMs);
  }

  /** Moves the clock forward to a time that another member has already had. */
  observe(timeMs: number): void {
    const offsetMs = timeMs - this.monotonicMs();
    if (this.#offsetMs === null || offsetMs > this.#offsetMs) this.#offsetMs = offsetMs;
  }

  /** Forgets the time, which belongs to a history that this member has left. */
  reset(): void {
    this.#offsetMs = null;
  }
}
