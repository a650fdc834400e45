import { whenAborted } from "./abortable.ts";

/**
 * A set of callers that are waiting for the same event. Each caller gets its own promise, because a shared promise
 * would keep every aborted wait in memory until the event occurs, which may be never.
 */
export class Waiters<T = void> {
  /** Maps each wait to the function that stops watching its signal. */
  readonly #waits = new Map<PromiseWithResolvers<T>, () => void>();

  /**
   * Returns a promise that settles at the next call of `resolve` or `reject`. If `signal` aborts first, the promise
   * rejects with the signal's reason.
   */
  wait(signal?: AbortSignal): Promise<T> {
    if (signal?.aborted) return Promise.reject(signal.reason);
    const wait = Promise.withResolvers<T>();
    const forget = whenAborted(signal, () => {
      this.#waits.delete(wait);
      wait.reject(signal?.reason);
    });
    this.#waits.set(wait, forget);
    return wait.promise;
  }

  resolve(value: T): void {
    this.#settle((wait) => wait.resolve(value));
  }

  reject(error: Error): void {
    this.#settle((wait) => wait.reject(error));
  }

  #settle(settle: (wait: PromiseWithResolvers<T>) => void): void {
    for (const [wait, forget] of this.#waits) {
      forget();
      settle(wait);
    }
    this.#waits.clear();
  }
}
