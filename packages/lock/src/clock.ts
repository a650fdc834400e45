/** A monotonic clock in milliseconds, with timers. */
export interface Clock {
  /** Returns the current time of the clock, in milliseconds. */
  nowMs(): number;
  /** Calls `expired` once after `ms` milliseconds. Returns a function that cancels the timer. */
  setTimer(ms: number, expired: () => void): () => void;
}

export const SYSTEM_CLOCK: Clock = {
  nowMs: () => performance.now(),
  setTimer: (ms, expired) => {
    const timer = setTimeout(expired, ms);
    return () => clearTimeout(timer);
  },
};
