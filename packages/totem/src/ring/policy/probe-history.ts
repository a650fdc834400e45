/** The number of recent probes that are remembered. */
export const PROBES_KEPT = 32;
/** The number of misses from which a path is bad enough to explain a stall, even if all other paths are as bad. */
export const BAD_PATH_MISSES = PROBES_KEPT / 4;
/** A peer is down after `DOWN_PROBES` misses in a row, and up after `UP_PROBES` answers in a row. */
const DOWN_PROBES = 5;
const UP_PROBES = 10;
/** The number of latest probes that show the present state of a path, and how many misses among them are no chance. */
const LATEST_PROBES = 5;
const FAILING_MISSES = 2;
/** The number of answers in a row that end an outage. Two are too few: a very lossy path sometimes delivers two. */
const REPAIR_PROBES = 3;
/**
 * The number of intervals that the answers received so far can cover. Jitter can put two answers into one interval and
 * none into the next, so the second answer is carried over.
 */
const CREDIT_MAX = 2;

/**
 * Records which of the recent stability probes a peer has answered in time. A lost probe, a lost answer and a late
 * answer all count as a miss.
 */
export class ProbeHistory {
  /** Whether each probe was answered, the newest first. */
  readonly #results: boolean[] = [];
  /** How many probes have been sent since the last outage ended. */
  #sinceRepair = 0;
  /** How many intervals the answers received so far still cover. */
  #credit = 0;

  /** Records an answer that has come in time. */
  answered(): void {
    this.#credit = Math.min(this.#credit + 1, CREDIT_MAX);
  }

  /** Ends the interval of one probe. */
  endInterval(): void {
    this.#results.unshift(this.#credit > 0);
    if (this.#results.length > PROBES_KEPT) this.#results.pop();
    this.#credit = Math.max(0, this.#credit - 1);
    const isRepaired =
      this.#endsWith(true, REPAIR_PROBES) && this.#endsWith(false, DOWN_PROBES, REPAIR_PROBES);
    this.#sinceRepair = isRepaired ? REPAIR_PROBES : this.#sinceRepair + 1;
  }

  /** The number of misses since the last outage, such as a reboot, ended. It describes the path as it is now. */
  get missesSinceRepair(): number {
    return this.#missesAmong(this.#sinceRepair);
  }

  get misses(): number {
    return this.#missesAmong(PROBES_KEPT);
  }

  get hasMissedLast(): boolean {
    return this.#results[0] === false;
  }

  /** Whether the peer has missed at least two of the last five probes, which rarely happens by chance. */
  get isFailing(): boolean {
    return this.#missesAmong(LATEST_PROBES) >= FAILING_MISSES;
  }

  /** Whether the path has lost many probes since its last outage, and is still losing some. */
  get isLossy(): boolean {
    return this.missesSinceRepair >= BAD_PATH_MISSES && this.isFailing;
  }

  /** Whether the peer has answered the last five probes, so that its earlier misses cannot explain a current stall. */
  get hasRecovered(): boolean {
    return this.#endsWith(true, LATEST_PROBES);
  }

  get isUp(): boolean {
    return this.#endsWith(true, UP_PROBES);
  }

  get isDown(): boolean {
    return this.#endsWith(false, DOWN_PROBES);
  }

  /** The number of misses among the latest `count` probes. */
  #missesAmong(count: number): number {
    return this.#results.slice(0, count).filter((isAnswered) => !isAnswered).length;
  }

  /** Whether the latest `count` probes all had this result, not counting the `skipped` very latest. */
  #endsWith(isAnswered: boolean, count: number, skipped = 0): boolean {
    const latest = this.#results.slice(skipped, skipped + count);
    return latest.length === count && !latest.includes(!isAnswered);
  }
}
