/** A size counts as too long after this many failed attempts, because any network loses single packets. */
const LOSSES_MAX = 3;
/** The probes of each attempt after the first. A link that loses 20 % each way drops all 11 once in 75,000 times. */
const REPEAT_COPIES = 5;
/** A search ends when the result is exact to this many bytes. */
const PRECISION_BYTES = 16;
/** While long datagrams are sent, a probe of their size is due this often. */
export const PROOF_INTERVAL_MS = 500;

/** The parameters of path MTU discovery on one link. All lengths exclude the IP and UDP headers. */
export interface PathMtuLimits {
  /** The datagram length, in bytes, that is assumed to pass on every path. This is the lower bound of the search. */
  readonly leastBytes: number;
  /** True if the MTU is configured instead of being discovered. `leastBytes` is then used without a search. */
  readonly isFixed: boolean;
  /** The time from the end of one MTU search to the start of the next, in milliseconds. */
  readonly searchIntervalMs: number;
}

/**
 * Path MTU discovery for one link. Finds the longest datagram that reaches the remote host, and detects when datagrams
 * of that length no longer get through.
 *
 * A probe is a datagram of the length being tested, which the remote host answers. Each probe is immediately followed
 * by a ping. If the ping is answered and the probe is not, the probe must have been lost, no matter how slow the path
 * is. After three failed attempts in a row, the tested length counts as too long.
 *
 * A search first tries the longest datagram that the route currently allows, which succeeds on most networks. Otherwise
 * it continues as a binary search.
 *
 * While long datagrams are being sent, their length is tested twice a second. If the test fails, the link falls back to
 * the minimum length immediately and a new search begins. Traffic is therefore interrupted for little more than a
 * second.
 */
export class PathMtu {
  /** The length in bytes of the longest datagram that is known to reach the remote host. */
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

  /** @param routeBytes a function that returns the length of the longest datagram that the route currently allows */
  constructor(limits: PathMtuLimits, routeBytes: () => number) {
    this.#limits = limits;
    this.#mostBytes = () => Math.max(limits.leastBytes, routeBytes());
    this.passingBytes = limits.leastBytes;
  }

  /**
   * Returns the length of the MTU probe to send now, or 0 if no probe is due. The caller must send a ping immediately
   * after the probe.
   * @param mayConfirm pass false to postpone the periodic test of the length that is in use. A search is not postponed.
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

  /**
   * The number of copies to send of the current MTU probe: 1 on the first attempt, and 5 after an attempt has failed.
   */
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

  /**
   * Records that a datagram other than a probe was sent. If the datagram was longer than the minimum length, the
   * current MTU will be tested again.
   */
  sent(bytes: number): void {
    if (bytes > this.#limits.leastBytes) this.#used = true;
  }

  /** Returns true if the given limits equal the limits with which this object was created. */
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

  /**
   * Records the answer to a ping that was sent at `sentMs`. If that ping followed a probe that is still unanswered,
   * `judgeProbe` will count the probe as lost.
   */
  pingAnswered(sentMs: number): void {
    if (sentMs >= this.#probedMs) this.#overtaken = true;
  }

  /**
   * Counts the outstanding MTU probe as lost if a later ping has already been answered. Call this method some time
   * after the answers have arrived, because the network may reorder them.
   */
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

  /**
   * Resets the MTU to the minimum and restarts discovery. Called when the link has gone down, because the path may have
   * changed.
   */
  restart(): void {
    this.passingBytes = this.#limits.leastBytes;
    this.#searching = false;
    this.#nextSearchMs = Number.NEGATIVE_INFINITY;
    this.#waiting = false;
    this.#losses = 0;
    this.#used = false;
  }
}
