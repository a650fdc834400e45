/** A monotonic clock in milliseconds, with timers. */
export interface Clock {
  /** The present time. */
  nowMs(): number;
  /** Returns a function that cancels the timer. */
  setTimer(ms: number, expired: () => void): () => void;
}

export const SYSTEM_CLOCK: Clock = {
  nowMs: () => performance.now(),
  setTimer: (ms, expired) => {
    const timer = setTimeout(expired, ms);
    return () => clearTimeout(timer);
  },
};
