/** The number of recent stability probes whose results are remembered for each peer. */
export const PROBES_KEPT = 32;
/**
 * The number of missed probes, among the last `PROBES_KEPT`, at which a path is bad enough to explain a stall of the
 * ring. This threshold is absolute: it applies even if all other paths are equally bad.
 */
export const BAD_PATH_MISSES = PROBES_KEPT / 4;
/** A peer is down after `DOWN_PROBES` misses in a row, and up after `UP_PROBES` answers in a row. */
const DOWN_PROBES = 5;
const UP_PROBES = 10;
/**
 * The last `LATEST_PROBES` probes show the current state of a path. The path counts as failing if at least
 * `FAILING_MISSES` of them were missed.
 */
const LATEST_PROBES = 5;
const FAILING_MISSES = 2;
/**
 * The number of consecutive answered probes that end an outage. Two would be too few, because a very lossy path
 * sometimes delivers two answers in a row.
 */
const REPAIR_PROBES = 3;
/**
 * The maximum number of answers that are counted towards the current and the next probe interval. Jitter can put two
 * answers into one interval and none into the next, so the second answer is carried over.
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
  /**
   * The number of answers that have arrived but have not been counted for a probe interval yet. Each interval uses up
   * one answer.
   */
  #credit = 0;

  /** Records that the peer has answered a probe in time. */
  answered(): void {
    this.#credit = Math.min(this.#credit + 1, CREDIT_MAX);
  }

  /** Ends the current probe interval, and records its probe as answered or missed. */
  endInterval(): void {
    this.#results.unshift(this.#credit > 0);
    if (this.#results.length > PROBES_KEPT) this.#results.pop();
    this.#credit = Math.max(0, this.#credit - 1);
    const isRepaired =
      this.#endsWith(true, REPAIR_PROBES) && this.#endsWith(false, DOWN_PROBES, REPAIR_PROBES);
    this.#sinceRepair = isRepaired ? REPAIR_PROBES : this.#sinceRepair + 1;
  }

  /**
   * The number of remembered probes that the peer has missed since its last outage, such as a reboot, ended. Unlike
   * `misses`, this describes the path as it is now.
   */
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

  /**
   * Returns true if the latest `count` probes were all answered (or all missed, if `isAnswered` is false). The newest
   * `skipped` probes are left out first.
   */
  #endsWith(isAnswered: boolean, count: number, skipped = 0): boolean {
    const latest = this.#results.slice(skipped, skipped + count);
    return latest.length === count && !latest.includes(!isAnswered);
  }
}
