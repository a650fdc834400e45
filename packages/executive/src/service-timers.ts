/**
 * A function that starts a timer, which calls `expired` once after `ms` milliseconds. The returned function cancels the
 * timer.
 */
export type SetTimer = (ms: number, expired: () => void) => () => void;

/**
 * The longest delay that Node's timers support, about 24 days; longer ones fire at once. The configuration allows up to
 * 49 days, but capping such delays makes no practical difference.
 */
const MS_MAX = 2 ** 31 - 1;

/** The timers of one service. None of them fires after the service is unloaded. */
export class ServiceTimers {
  readonly #setTimer: SetTimer;
  readonly #running = new Set<() => void>();
  #ended = false;

  constructor(setTimer: SetTimer) {
    this.#setTimer = setTimer;
  }

  set(ms: number, expired: () => void): () => void {
    if (this.#ended) return () => undefined;
    const stop = this.#setTimer(Math.min(ms, MS_MAX), () => {
      this.#running.delete(cancel);
      expired();
    });
    const cancel = () => {
      const wasRunning = this.#running.delete(cancel);
      if (wasRunning) stop();
    };
    this.#running.add(cancel);
    return cancel;
  }

  cancelAll(): void {
    this.#ended = true;
    for (const cancel of [...this.#running]) cancel();
  }
}
