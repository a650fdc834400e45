import { NEVER } from "./times.ts";

/** The ids of a ring's timers (spec totem section 5). Timers with the same deadline fire in the order of their ids. */
export const Timer = {
  tokenWarning: 0,
  token: 1,
  tokenRetransmit: 2,
  hold: 3,
  merge: 4,
  join: 5,
  consensus: 6,
  pause: 7,
  heartbeat: 8,
  sendJoin: 9,
  statistics: 10,
  probe: 11,
  hello: 12,
  stability: 13,
} as const;

export type TimerId = (typeof Timer)[keyof typeof Timer];
const TIMER_COUNT = Object.keys(Timer).length;

/**
 * The deadlines of a ring's timers. Arming one only writes a number, because the token timers are re-armed at every
 * token visit. The environment provides a single wake-up, at or before the earliest deadline.
 */
export class Deadlines {
  readonly #at = new Float64Array(TIMER_COUNT).fill(NEVER);
  /** The time of the wake-up that was requested from the environment. */
  #wakeAtMs = NEVER;
  readonly #requestWake: (deadlineMs: number) => void;

  constructor(requestWake: (deadlineMs: number) => void) {
    this.#requestWake = requestWake;
  }

  arm(timer: TimerId, deadlineMs: number): void {
    this.#at[timer] = deadlineMs;
    this.#wakeBy(deadlineMs);
  }

  isArmed(timer: TimerId): boolean {
    return this.#at[timer]! !== NEVER;
  }

  cancel(timer: TimerId): void {
    this.#at[timer] = NEVER;
  }

  cancelAll(): void {
    this.#at.fill(NEVER);
  }

  /** The earliest deadline of all timers, in milliseconds, or infinity if no timer is armed. */
  get nextMs(): number {
    return this.#at[this.#earliest()]!;
  }

  /**
   * Calls `expired` for every timer that is due, earliest first, and then requests the next wake-up from the
   * environment.
   */
  wake(nowMs: number, expired: (timer: TimerId) => void): void {
    this.#wakeAtMs = NEVER;
    for (let timer = this.#earliest(); this.#at[timer]! <= nowMs; timer = this.#earliest()) {
      this.cancel(timer);
      expired(timer);
    }
    this.#wakeBy(this.nextMs);
  }

  /** Requests a wake-up, unless one has been requested for this time or earlier. */
  #wakeBy(deadlineMs: number): void {
    if (deadlineMs < this.#wakeAtMs) {
      this.#wakeAtMs = deadlineMs;
      this.#requestWake(deadlineMs);
    }
  }

  #earliest(): TimerId {
    let earliest = 0;
    for (let timer = 1; timer < TIMER_COUNT; timer++)
      if (this.#at[timer]! < this.#at[earliest]!) earliest = timer;
    return earliest as TimerId;
  }
}
