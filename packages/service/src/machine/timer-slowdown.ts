/**
 * Keeps a repeating timer that differs on all nodes from stopping a service.
 *
 * Each run of such a timer costs a state transfer. If the timer's period is shorter than a transfer, the timer is overdue
 * as soon as the next round begins, so that every round ends with its first entries. After such a round, an overdue
 * timer therefore adds a multiple of its lateness to the timers that it sets. No pending timer is moved, so no command
 * runs before a timer that is due.
 *
 * Example: a timer repeats every 100 ms, and a transfer takes 300 ms. The timer runs 200 ms late, and its next run is set
 * 2.1 s ahead. The nodes differ again, but the following round serves until the timer is due.
 */
import type { Entry } from "../protocol/entry.ts";

const FACTOR = 10;
/** A timer may also be late because the whole cluster has been down. */
const EXTRA_DELAY_MAX_MS = 120_000;

export class TimerSlowdown {
  /** How many entries are still affected, counting the current one. */
  #entries = 0;

  /** A start entry has the time before the transfer. So only the entry after it shows how long the transfer has taken. */
  begin(entry: Entry): void {
    if (entry.type === "start") this.#entries = entry.slowsTimers ? 2 : 0;
    else if (this.#entries > 0) this.#entries--;
  }

  /** Returns what a timer that runs `lateMs` after its time adds to the delays of the timers that it sets. */
  extraDelayMs(lateMs: number): number {
    return this.#entries > 0 ? Math.min(FACTOR * lateMs, EXTRA_DELAY_MAX_MS) : 0;
  }
}
