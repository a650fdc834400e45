/** A size counts as too long after this many failed attempts, because any network loses single packets. */
const LOSSES_MAX = 3;
/** The probes of each attempt after the first. A link that loses 20 % each way drops all 11 once in 75,000 times. */
const REPEAT_COPIES = 5;
/** A search ends when the result is exact to this many bytes. */
const PRECISION_BYTES = 16;
/** While long datagrams are sent, a probe of their size is due this often. */
export const PROOF_INTERVAL_MS = 500;

/** The limits of the search. Lengths exclude the IP and UDP headers. */
export interface PathMtuLimits {
  /** The size that passes on every path. */
  readonly leastBytes: number;
  /** Whether the MTU is configured. `leastBytes` is then used without a search. */
  readonly isFixed: boolean;
  /** Time from the end of one search to the beginning of the next. */
  readonly searchIntervalMs: number;
}

/**
 * Finds the longest datagram that passes on a link, and notices when it no longer does.
 *
 * A probe is a datagram of the length in question, which the other side answers. A ping follows right after
 * it. If the ping is answered and the probe is not, the probe is lost, however slow the path is. After three
 * failed attempts in a row the length counts as too long.
 *
 * A search first tries the longest datagram that the route allows at that time, which passes on most networks, and
 * then halves the range. While long datagrams are sent, their length is tested twice a second. If it no longer passes, the shortest length
 * is used at once and a new search begins, so the path is interrupted for little more than a second.
 */
export class PathMtu {
  /** Length of the longest datagram that passes, as far as is known. */
  passingBytes: number;
  readonly #limits: PathMtuLimits;
  readonly #mostBytes: () => number;
  /** Whether long datagrams were sent since the last successful probe. */
  #used = false;
  #searching = false;
  /** Shortest length of the present search that does not pass. */
  #failingBytes = 0;
  #nextSearchMs = Number.NEGATIVE_INFINITY;
  #provenMs = 0;
  /** The length of the last probe, and whether its answer is still outstanding. */
  #probedBytes = 0;
  #waiting = false;
  #probedMs = 0;
  /** Whether a ping sent after the probe has been answered. */
  #overtaken = false;
  #losses = 0;

  /** @param routeBytes returns the longest datagram that the route allows now */
  constructor(limits: PathMtuLimits, routeBytes: () => number) {
    this.#limits = limits;
    this.#mostBytes = () => Math.max(limits.leastBytes, routeBytes());
    this.passingBytes = limits.leastBytes;
  }

  /**
   * The length of the probe to send now, or 0. Send a ping right after it.
   * @param mayConfirm false postpones the test of the length in use, but not a search
   */
  nextProbe(nowMs: number, mayConfirm = true): number {
    if (this.#waiting || this.#limits.isFixed) return 0;
    if (this.#losses === 0) this.#probedBytes = this.#nextLength(nowMs, mayConfirm);
    if (this.#probedBytes === 0) return 0;
    this.#waiting = true;
    this.#overtaken = false;
    this.#probedMs = nowMs;
    return this.#probedBytes;
  }

  /** How many copies of the probe to send. */
  get copies(): number {
    return this.#losses === 0 ? 1 : REPEAT_COPIES;
  }

  #nextLength(nowMs: number, mayConfirm: boolean): number {
    if (mayConfirm && this.#used && nowMs - this.#provenMs >= PROOF_INTERVAL_MS) return this.passingBytes;
    if (!this.#searching) {
      if (nowMs < this.#nextSearchMs) return 0;
      this.#searching = true;
      const mostBytes = this.#mostBytes();
      this.#failingBytes = mostBytes + 1;
      this.passingBytes = Math.min(this.passingBytes, mostBytes);
      return mostBytes;
    }
    if (this.#failingBytes - this.passingBytes > PRECISION_BYTES)
      return (this.passingBytes + this.#failingBytes) >> 1;
    this.#searching = false;
    this.#nextSearchMs = nowMs + this.#limits.searchIntervalMs;
    return 0;
  }

  /** Records that a datagram other than a probe was sent. */
  sent(bytes: number): void {
    if (bytes > this.#limits.leastBytes) this.#used = true;
  }

  /** Whether these limits equal the current ones. */
  isWithin({ leastBytes, isFixed, searchIntervalMs }: PathMtuLimits): boolean {
    const limits = this.#limits;
    return (
      leastBytes === limits.leastBytes &&
      isFixed === limits.isFixed &&
      searchIntervalMs === limits.searchIntervalMs
    );
  }

  probeAnswered(bytes: number, nowMs: number): void {
    if (bytes !== this.#probedBytes) return;
    this.#waiting = false;
    this.#losses = 0;
    this.#provenMs = nowMs;
    this.#used = false;
    this.passingBytes = Math.max(this.passingBytes, bytes);
  }

  /** Records the answer to a ping sent at `sentMs`. */
  pingAnswered(sentMs: number): void {
    if (sentMs >= this.#probedMs) this.#overtaken = true;
  }

  /** Decides whether the probe was lost. Call it a while after the answers arrive, since they may be reordered. */
  judgeProbe(): void {
    if (!this.#waiting || !this.#overtaken) return;
    this.#waiting = false;
    this.#losses++;
    if (this.#losses < LOSSES_MAX) return;
    this.#losses = 0;
    this.#failingBytes = this.#probedBytes;
    // If the route has shrunk, a new search finds its exact MTU with the first probe.
    const hasShrunk = this.#mostBytes() < this.#probedBytes;
    if (hasShrunk) this.#nextSearchMs = Number.NEGATIVE_INFINITY;
    this.#searching = !hasShrunk;
    if (this.#probedBytes > this.passingBytes) return;
    this.passingBytes = this.#limits.leastBytes;
    this.#used = false;
  }

  /** Starts over after the link was lost, because the path may have changed. */
  restart(): void {
    this.passingBytes = this.#limits.leastBytes;
    this.#searching = false;
    this.#nextSearchMs = Number.NEGATIVE_INFINITY;
    this.#waiting = false;
    this.#losses = 0;
    this.#used = false;
  }
}
