import type { ServiceHost } from "../engine.ts";

const FIRST_DELAY_MS = 250;
/** Each attempt may pause the other members for a state transfer, so attempts that keep failing become rare. */
const LONGEST_DELAY_MS = 120_000;
/** A failure that follows this much time of serving is not a repeat of the last one. */
const RECOVERED_AFTER_MS = 60_000;

/** Exponential back-off for the attempts of a node to take part in its service again. */
export class BackOff {
  #nextDelayMs = FIRST_DELAY_MS;
  /** When the service first served after the last failure. */
  #servingSinceMs: number | null = null;
  #cancelTimer: (() => void) | null = null;

  constructor(readonly host: Pick<ServiceHost, "nowMs" | "setTimer">) {}

  served(): void {
    this.#servingSinceMs ??= this.host.nowMs();
  }

  /** Calls `attempt` after the next delay, in place of any attempt that is waiting. */
  retry(attempt: () => void): void {
    const servedMs = this.#servingSinceMs === null ? 0 : this.host.nowMs() - this.#servingSinceMs;
    const delayMs = servedMs >= RECOVERED_AFTER_MS ? FIRST_DELAY_MS : this.#nextDelayMs;
    this.#servingSinceMs = null;
    this.#nextDelayMs = Math.min(2 * delayMs, LONGEST_DELAY_MS);
    this.cancel();
    this.#cancelTimer = this.host.setTimer(delayMs, attempt);
  }

  cancel(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
  }
}
