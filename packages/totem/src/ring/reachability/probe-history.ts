/** The number of recent probes that are remembered. */
export const PROBES_KEPT = 32;
/** With so many misses a path can explain a stall, even if no other path is better. */
export const BAD_PATH_MISSES = PROBES_KEPT / 4;
/** So many equal results in a row show that a path is down, or that it is up. */
const DOWN_PROBES = 5;
const UP_PROBES = 10;
/** So many answers in a row end an outage. Even a path with heavy loss sometimes answers twice. */
const REPAIR_PROBES = 3;
/** Jitter can move an answer into the interval of another one, so an answer may also count for the next interval. */
const CREDIT_MAX = 2;

/** Which of the recent stability probes a node has answered in time. Loss in either direction and delay look alike. */
export class ProbeHistory {
  /** Whether each probe was answered, the newest first. */
  readonly #results: boolean[] = [];
  /** How many probes have been sent since the last outage ended. */
  #sinceRepair = 0;
  #credit = 0;

  /** Records an answer that has come in time. */
  answered(): void {
    this.#credit = Math.min(this.#credit + 1, CREDIT_MAX);
  }

  /** Ends the interval of one probe. */
  endInterval(): void {
    if (this.#results.unshift(this.#credit > 0) > PROBES_KEPT) this.#results.pop();
    this.#credit = Math.max(0, this.#credit - 1);
    const isRepaired =
      this.#endsWith(true, REPAIR_PROBES) && this.#endsWith(false, DOWN_PROBES, REPAIR_PROBES);
    this.#sinceRepair = isRepaired ? REPAIR_PROBES : this.#sinceRepair + 1;
  }

  /** The misses without those of an outage that is over, such as a reboot. They describe the path as it is now. */
  get missesSinceRepair(): number {
    return this.#results.slice(0, this.#sinceRepair).filter((isAnswered) => !isAnswered).length;
  }

  get misses(): number {
    return this.#results.filter((isAnswered) => !isAnswered).length;
  }

  get hasMissedLast(): boolean {
    return this.#results[0] === false;
  }

  /** Whether it has missed two of the last five, which is the first sign of a fault that chance rarely explains. */
  get isFailing(): boolean {
    return this.#results.slice(0, DOWN_PROBES).filter((isAnswered) => !isAnswered).length >= 2;
  }

  /** Whether its misses are too old to explain a stall that is going on now. */
  get hasRecovered(): boolean {
    return this.#endsWith(true, DOWN_PROBES);
  }

  get isUp(): boolean {
    return this.#endsWith(true, UP_PROBES);
  }

  get isDown(): boolean {
    return this.#endsWith(false, DOWN_PROBES);
  }

  #endsWith(result: boolean, count: number, skipped = 0): boolean {
    const end = skipped + count;
    return this.#results.length >= end && this.#results.lastIndexOf(!result, end - 1) < skipped;
  }
}
