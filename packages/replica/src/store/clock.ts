/** The time and the timers of a store and of its calls. Tests supply their own. */
export interface Clock {
  monotonicMs(): number;
  /** Milliseconds since 1970. */
  wallClockMs(): number;
  /** Runs a task after a delay; with 0, after the events that are waiting. Returns a function that cancels it. */
  setTimer(delayMs: number, task: () => void): () => void;
}

export const SYSTEM_CLOCK: Clock = {
  monotonicMs: () => performance.now(),
  wallClockMs: () => Date.now(),
  setTimer: (delayMs, task) => {
    if (delayMs === 0) {
      const immediate = setImmediate(task);
      return () => clearImmediate(immediate);
    }
    const timer = setTimeout(task, delayMs);
    return () => clearTimeout(timer);
  },
};

/** A task that is scheduled at most once at a time. */
export class Timer {
  #cancel: (() => void) | null = null;

  constructor(
    readonly clock: Clock,
    readonly task: () => void,
  ) {}

  /** Does nothing if the timer is running. */
  start(delayMs: number): void {
    this.#cancel ??= this.clock.setTimer(delayMs, () => {
      this.#cancel = null;
      this.task();
    });
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = null;
  }
}
