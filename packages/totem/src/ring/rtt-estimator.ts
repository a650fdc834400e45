/** The least allowance for variation. Timers have a resolution of 1 ms, and a visit can take as long. */
const GRANULARITY_MS = 3;
/** The most times that the timeout is doubled. By then it is beyond any configured limit. */
const PTO_COUNT_MAX = 16;
/** After this many late rotations in a row, the path is taken to have become slower. */
const LATE_ROTATIONS = 8;
/** The weights of a new sample in the two moving averages (RFC 9002, section 5.3). */
const RTT_GAIN = 1 / 8;
const VARIATION_GAIN = 1 / 4;

/**
 * Estimates the token's rotation time, and derives from that estimate when to retransmit the token. The algorithm
 * follows RFC 9002, sections 5 and 6.2, with one token rotation as the round trip. Totem does not acknowledge a token,
 * so the token's return is the only sign that it arrived. The estimate is kept per hop, so that it stays valid when the
 * ring grows or shrinks.
 */
export class RttEstimator {
  #hasSample = false;
  #smoothedRttMs = 0;
  #rttVarMs = 0;
  /** The exponent of the back-off: the timeouts in the current rotation. */
  #ptoCount = 0;
  /** The late rotations since the last sample, and the shortest of them per hop. */
  #lateRotations = 0;
  #leastLateMs = Number.POSITIVE_INFINITY;

  /** Returns the smoothed rotation time of a ring of `hops` nodes, in milliseconds, or 0 before the first sample. */
  smoothedMs(hops: number): number {
    return hops * this.#smoothedRttMs;
  }

  /**
   * Returns the probe timeout (PTO) for a ring of `hops` nodes: the number of milliseconds after which a token rotation
   * counts as late, without back-off. The result is infinite before the first sample.
   */
  ptoMs(hops: number): number {
    if (!this.#hasSample) return Number.POSITIVE_INFINITY;
    const rttMs = hops * this.#smoothedRttMs;
    // On a line with a constant delay the variation tends to 0, so it gets at least RFC 9002's threshold of 9/8.
    const leastMarginMs = Math.max(rttMs / 8, GRANULARITY_MS);
    const variationMs = 4 * hops * this.#rttVarMs;
    return rttMs + Math.max(variationMs, leastMarginMs);
  }

  /**
   * Returns the number of milliseconds to wait before retransmitting the token. This is `ptoMs`, doubled for each
   * timeout in the current rotation.
   */
  timeoutMs(hops: number): number {
    return this.ptoMs(hops) * 2 ** this.#ptoCount;
  }

  /** Records that the token's retransmission timeout has expired, which doubles the next timeout. */
  timedOut(): void {
    this.#ptoCount = Math.min(this.#ptoCount + 1, PTO_COUNT_MAX);
  }

  /**
   * Records that the token has returned to this node, and updates the estimate.
   * @param rotationMs the time since this node first sent the token, or null if the representative may have held the
   *   token during this rotation
   */
  returned(rotationMs: number | null, hops: number): void {
    const isLate = this.#ptoCount > 0;
    this.#ptoCount = 0;
    if (rotationMs === null) return;
    const perHopMs = rotationMs / hops;
    // A late rotation is no sample, because it may contain the wait for any member's retransmission (Karn's algorithm).
    // Keeping the back-off, as TCP does, would admit just those waits as samples, and the members would inflate each
    // other's estimates. Instead the shortest of many late rotations counts.
    this.#leastLateMs = Math.min(this.#leastLateMs, perHopMs);
    if (isLate) this.#lateRotations++;
    if (isLate && this.#lateRotations < LATE_ROTATIONS) return;
    this.#update(isLate ? this.#leastLateMs : perHopMs);
    this.#lateRotations = 0;
    this.#leastLateMs = Number.POSITIVE_INFINITY;
  }

  #update(latestRttMs: number): void {
    if (!this.#hasSample) {
      this.#hasSample = true;
      this.#smoothedRttMs = latestRttMs;
      this.#rttVarMs = latestRttMs / 2;
      return;
    }
    const errorMs = latestRttMs - this.#smoothedRttMs;
    this.#rttVarMs += VARIATION_GAIN * (Math.abs(errorMs) - this.#rttVarMs);
    this.#smoothedRttMs += RTT_GAIN * errorMs;
  }
}
