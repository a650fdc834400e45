import type { ServiceHost } from "@corosync/engine";

const FIRST_DELAY_MS = 250;
/**
 * The longest delay between two attempts to rejoin. It is long because each attempt may cause a state
 * transfer.
 */
const LONGEST_DELAY_MS = 120_000;
/** If the service has served for this long before it fails again, the back-off starts again from the shortest delay. */
const RECOVERED_AFTER_MS = 60_000;

/** Exponential back-off for a node's attempts to rejoin a service, or to write a file, after a failure. */
export class BackOff {
  #nextDelayMs = FIRST_DELAY_MS;
  /**
   * The monotonic time at which the service first served after the last failure, or null if it has not served since.
   */
  #servingSinceMs: number | null = null;
  #cancelTimer: (() => void) | null = null;

  constructor(readonly host: Pick<ServiceHost, "nowMs" | "setTimer">) {}

  served(): void {
    this.#servingSinceMs ??= this.host.nowMs();
  }

  /** True if the service has served for so long since the last failure that this failure no longer counts. */
  get hasRecovered(): boolean {
    return this.#servingSinceMs !== null && this.host.nowMs() - this.#servingSinceMs >= RECOVERED_AFTER_MS;
  }

  /**
   * Schedules `attempt` after the next delay, and cancels any attempt that is already scheduled. Returns a function that
   * cancels the new attempt.
   */
  retry(attempt: () => void): () => void {
    const delayMs = this.hasRecovered ? FIRST_DELAY_MS : this.#nextDelayMs;
    this.#servingSinceMs = null;
    this.#nextDelayMs = Math.min(2 * delayMs, LONGEST_DELAY_MS);
    this.cancel();
    this.#cancelTimer = this.host.setTimer(delayMs, attempt);
    return this.#cancelTimer;
  }

  /** Makes the next delay the shortest one. */
  reset(): void {
    this.#nextDelayMs = FIRST_DELAY_MS;
  }

  cancel(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
  }
}
