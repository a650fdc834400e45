import type { Outbox } from "@corosync/ipc";
import { whenAborted } from "@corosync/support";

/**
 * The departure of one connection's messages from this process. A signal can kill the program right after a call of
 * `multicast`, so the call waits until its message has been written to the connection. Calls that do not wait for each
 * other share a write.
 */
export class Departure {
  readonly #outbox: Outbox;
  #overdue: Promise<void> | null = null;

  constructor(outbox: Outbox) {
    this.#outbox = outbox;
  }

  /**
   * Non-null while the daemon has not taken a message whose call was aborted, and settles when it has. Further calls
   * must wait for this before they write their messages, so that an abort can still stop those messages.
   */
  get overdue(): Promise<void> | null {
    return this.#overdue;
  }

  /** Records a call of `tryMulticast`, which cannot wait for the write. */
  withoutWaiting(): void {
    this.#outbox.flushAtExit();
  }

  /**
   * Resolves when the messages so far have been written. An abort ends the wait without an error, because a message in
   * the connection's buffer cannot be taken back.
   */
  wait(signal: AbortSignal | undefined): Promise<void> {
    const flushed = this.#outbox.flushed();
    if (signal === undefined) return flushed;
    const wait = Promise.withResolvers<void>();
    flushed.then(wait.resolve, wait.reject);
    const forget = whenAborted(signal, () => {
      this.#abandon(flushed);
      wait.resolve();
    });
    return wait.promise.finally(forget);
  }

  #abandon(flushed: Promise<void>): void {
    this.#outbox.flushAtExit();
    this.#overdue = flushed;
    const end = () => {
      if (this.#overdue === flushed) this.#overdue = null;
    };
    flushed.then(end, end);
  }
}
