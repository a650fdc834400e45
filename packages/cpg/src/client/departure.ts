/**
 * Decides when a `multicast` call may resolve, once its message is in the connection's buffer.
 *
 * A program may end right after the call, so the call should wait until the message has left the process. But a loop
 * that awaits each call then makes one system call for each message, which costs most of its throughput.
 *
 * So a call waits, unless it is part of a burst. In a burst it resolves at once, and the message is written together
 * with its neighbours, or else when the process exits. A burst begins when the program is 100 calls ahead of a rate of
 * one call per millisecond (a leaky bucket). For example, a program that sends 500 messages a second is never in a
 * burst. In a tight loop, the first 100 calls wait.
 */
// This import keeps working in tests that replace the global timers.
import { performance } from "node:perf_hooks";
import type { Outbox } from "@corosync/ipc";
import { whenAborted } from "@corosync/support";

const BURST_CALLS = 100;
const LEAK_CALLS_PER_MS = 1;
/** A burst ends after a pause of at most 100 ms. A shorter pause, as for garbage collection, does not end it. */
const MAX_LEVEL_CALLS = 2 * BURST_CALLS;

/** The departure of one connection's messages from this process. */
export class Departure {
  readonly #outbox: Outbox;
  readonly #now: () => number;
  #levelCalls = 0;
  /** The time up to which the bucket has leaked. */
  #leakedAtMs = 0;
  #overdue: Promise<void> | null = null;

  /** @param now returns the time of a monotonic clock, in milliseconds */
  constructor(outbox: Outbox, now: () => number = () => performance.now()) {
    this.#outbox = outbox;
    this.#now = now;
  }

  /**
   * Non-null while the daemon has not taken a message whose call was aborted, and settles when it has. Further calls
   * must wait for this before they write their messages, so that an abort can still stop those messages.
   */
  get overdue(): Promise<void> | null {
    return this.#overdue;
  }

  /** The time at which the clock was last read. Reading the clock takes a tenth of a small message's processor time. */
  get lastReadMs(): number {
    return this.#leakedAtMs;
  }

  /** Records a call of `tryMulticast`, which has written its message and cannot wait. */
  withoutWaiting(): void {
    this.#levelCalls = Math.min(this.#levelCalls + 1, MAX_LEVEL_CALLS);
    this.#outbox.flushAtExit();
  }

  /**
   * Returns what a call must wait for after writing its messages, or null in a burst. An abort ends the wait without an
   * error, because a written message cannot be taken back.
   */
  wait(signal: AbortSignal | undefined): Promise<void> | null {
    if (this.#countCall() <= BURST_CALLS || !this.#outbox.canFlushAtExit) return this.#flushed(signal);
    this.#outbox.flushAtExit();
    return null;
  }

  /**
   * Records that a call has just waited for the daemon. That time is not a pause of the program. Otherwise a slow daemon
   * would keep a tight loop from being a burst, and so slow it down further.
   */
  waited(): void {
    this.#leakedAtMs = this.#now();
  }

  #countCall(): number {
    const nowMs = this.#now();
    const leakedCalls = (nowMs - this.#leakedAtMs) * LEAK_CALLS_PER_MS;
    this.#leakedAtMs = nowMs;
    this.#levelCalls = Math.min(Math.max(0, this.#levelCalls - leakedCalls) + 1, MAX_LEVEL_CALLS);
    return this.#levelCalls;
  }

  async #flushed(signal: AbortSignal | undefined): Promise<void> {
    const flushed = this.#outbox.flushed();
    const wait = Promise.withResolvers<void>();
    flushed.then(wait.resolve, wait.reject);
    const forget = whenAborted(signal, () => {
      this.#abandon(flushed);
      wait.resolve();
    });
    try {
      await wait.promise;
    } finally {
      forget();
      this.waited();
    }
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
