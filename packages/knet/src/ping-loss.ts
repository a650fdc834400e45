/** The number of recent pings over which loss is measured. At the default interval they span about a minute. */
const WINDOW = 64;

const ANSWERED = -1;
const UNDECIDED = Number.POSITIVE_INFINITY;
/** Never due, and never decided. */
const FORGOTTEN = Number.MAX_VALUE;

/**
 * Measures the loss of a link from the answers to its last pings, so both directions count. A ping is lost only if the
 * host has answered another one, on any link, that was not sent earlier. A host that is paused or dead therefore makes
 * none of its links look bad, and a late answer corrects the count.
 */
export class PingLoss {
  readonly #sentMs = new Float64Array(WINDOW);
  /** From when each ping counts as lost. */
  readonly #lostMs = new Float64Array(WINDOW);
  /** The round trip of each ping, or infinity. */
  readonly #rttMs = new Float64Array(WINDOW).fill(Number.POSITIVE_INFINITY);
  #count = 0;
  #next = 0;
  /** When the newest ping that has an answer was sent. */
  #newestAnsweredMs = Number.NEGATIVE_INFINITY;

  pinged(nowMs: number): void {
    this.#sentMs[this.#next] = nowMs;
    this.#lostMs[this.#next] = UNDECIDED;
    this.#rttMs[this.#next] = Number.POSITIVE_INFINITY;
    this.#next = (this.#next + 1) % WINDOW;
    this.#count = Math.min(this.#count + 1, WINDOW);
  }

  /** Records the answer to this link's ping of `sentMs`. */
  answered(sentMs: number, nowMs: number): void {
    this.#newestAnsweredMs = Math.max(this.#newestAnsweredMs, sentMs);
    for (let i = 0; i < this.#count; i++) {
      if (this.#sentMs[i] !== sentMs) continue;
      this.#lostMs[i] = ANSWERED;
      this.#rttMs[i] = nowMs - sentMs;
    }
  }

  /** The shortest round trip of these pings, which shows the distance and not the load. Infinite if there is none. */
  get minRttMs(): number {
    let minMs = Number.POSITIVE_INFINITY;
    for (let i = 0; i < this.#count; i++) minMs = Math.min(minMs, this.#rttMs[i]!);
    return minMs;
  }

  /** Records that the host has answered a ping of `sentMs` on some link. Earlier ones are lost from `dueMs` on. */
  hostAnswered(sentMs: number, dueMs: number): void {
    for (let i = 0; i < this.#count; i++)
      if (this.#lostMs[i] === UNDECIDED && this.#sentMs[i]! <= sentMs) this.#lostMs[i] = dueMs;
  }

  /** The number of pings whose answer is overdue. They are lost, or wait in a queue. */
  overdue(nowMs: number): number {
    let overdue = 0;
    for (let i = 0; i < this.#count; i++)
      if (this.#lostMs[i] !== ANSWERED && this.#lostMs[i]! <= nowMs) overdue++;
    return overdue;
  }

  /**
   * Counts the overdue pings that no queue explains: a later one has been answered on this link, and they have had twice
   * the known delay. `percent` is their whole share of those that are lost or answered.
   */
  lost(nowMs: number, delayMs: number): { readonly count: number; readonly percent: number } {
    const sentBeforeMs = Math.min(this.#newestAnsweredMs, nowMs - 2 * delayMs);
    let count = 0;
    let answered = 0;
    for (let i = 0; i < this.#count; i++) {
      if (this.#lostMs[i] === ANSWERED) answered++;
      else if (this.#lostMs[i]! <= nowMs && this.#sentMs[i]! < sentBeforeMs) count++;
    }
    return { count, percent: count === 0 ? 0 : Math.round((100 * count) / (count + answered)) };
  }

  /** Forgets the pings since the last one that was answered. An outage says nothing about the link once it is over. */
  forgetOutage(): void {
    for (let n = 1; n <= this.#count; n++) {
      const i = (this.#next - n + WINDOW) % WINDOW;
      if (this.#lostMs[i] === ANSWERED) return;
      this.#lostMs[i] = FORGOTTEN;
    }
  }
}
