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
 * Estimates how long the token takes to come back, and from that when to send it again. It follows RFC 9002, sections
 * 5 and 6.2, with a rotation as the round trip: Totem does not acknowledge a token, so its return is the only sign that
 * it arrived. The estimate is kept per hop, so that it stays valid when the ring grows or shrinks.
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

  /** The usual time of a rotation, or 0 before the first sample. */
  smoothedMs(hops: number): number {
    return hops * this.#smoothedRttMs;
  }

  /** The time after which a rotation counts as late, without back-off. Infinite before the first sample. */
  ptoMs(hops: number): number {
    if (!this.#hasSample) return Number.POSITIVE_INFINITY;
    const rttMs = hops * this.#smoothedRttMs;
    // On a line with a constant delay the variation tends to 0, so it gets at least RFC 9002's threshold of 9/8.
    const leastMarginMs = Math.max(rttMs / 8, GRANULARITY_MS);
    const variationMs = 4 * hops * this.#rttVarMs;
    return rttMs + Math.max(variationMs, leastMarginMs);
  }

  /** The time until the token is sent again, with back-off. */
  timeoutMs(hops: number): number {
    return this.ptoMs(hops) * 2 ** this.#ptoCount;
  }

  /** Records that the timeout has expired. */
  timedOut(): void {
    this.#ptoCount = Math.min(this.#ptoCount + 1, PTO_COUNT_MAX);
  }

  /**
   * Records that the token has come back.
   * @param rotationMs the time since it was first sent, or null if it may have been held on the way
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
