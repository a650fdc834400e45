import { invariantViolated } from "@corosync/support";
import { sequenceAtMost, sequenceLessThan } from "./sequence.ts";
import { LONG_AGO } from "./times.ts";
import { UNSCALED } from "./totem-config.ts";

/** The part of the scale that remains after a rotation that took too long. */
const DELAY_DECREASE = 7 / 8;
/** The part of the scale that remains after a loss. */
const LOSS_DECREASE = 1 / 2;
/**
 * For how many sending visits a loss stops the growth. Repairing an overflow takes about 15 rotations with a small
 * window, so a receiver whose buffer overflows again and again costs less than a tenth of the throughput.
 */
const VISITS_AFTER_LOSS = 200;

/**
 * The part of the congestion window above the configured flow control window (spec totem 10.9).
 *
 * The configured window is safe on a narrow line and with small socket buffers, but leaves a fast or long path idle. A
 * larger fixed window would let one message outlast the failure timeout on a narrow line. So the window scale begins at
 * its configured value, and follows the path with additive increase and multiplicative decrease, as in RFC 9002.
 *
 * For example, a sender begins with the scale 3 on a path whose empty rotation takes 10 ms. The scale grows by 1 in each
 * rotation until a rotation takes 20 ms, and then stays near that value. If a receiver's buffer overflows at the scale
 * 8, the scale falls to 4 and stays there for 200 visits.
 */
export class WindowGrowth {
  #least = UNSCALED;
  #most = UNSCALED;
  #scale = UNSCALED;
  /** Whether flow control kept the last visit from sending all that was queued. */
  #wasLimited = false;
  /** The visits for which the scale may not grow yet. */
  #pausedVisits = 0;
  /** The token's seq at the last reduction. Until all members have that packet, further losses are the same event. */
  #recoverySeq: number | null = null;
  /** The sending visits for which segmentation offload is not used. */
  #unsegmentedVisits = 0;
  /** When flow control last limited a visit. */
  #limitedMs = LONG_AGO;

  get scale(): number {
    return this.#scale;
  }

  /** Whether the settings allow a scale above the configured one. */
  get isEnabled(): boolean {
    return this.#least < this.#most;
  }

  get canGrow(): boolean {
    return this.#scale < this.#most;
  }

  /**
   * False for a while after a loss that a grown window does not explain. Some drivers drop every run of packets that the
   * kernel has not yet cut into frames, and report no error.
   */
  get maySegment(): boolean {
    return this.#unsegmentedVisits === 0;
  }

  setLimits(least: number, most: number): void {
    if (most < least) invariantViolated(`the window scale ${least} is above its maximum of ${most}`);
    this.#least = least;
    this.#most = most;
    this.#scale = Math.min(Math.max(this.#scale, least), most);
  }

  /** Forgets what was learned about the path. */
  restart(): void {
    this.#scale = this.#least;
    this.#wasLimited = false;
    this.#recoverySeq = null;
  }

  /** Begins a visit. A scale that has not been needed for `timeoutMs` says nothing about the path as it is now. */
  open(timeoutMs: number, nowMs: number): void {
    if (nowMs - this.#limitedMs >= timeoutMs) this.#scale = this.#least;
  }

  /** Records a visit. @param isLimited whether a larger scale would have let the visit send more */
  visited(packets: number, isLimited: boolean, nowMs: number): void {
    this.#wasLimited = isLimited;
    if (isLimited) this.#limitedMs = nowMs;
    if (packets === 0) return;
    if (this.#pausedVisits > 0) this.#pausedVisits--;
    if (this.#unsegmentedVisits > 0) this.#unsegmentedVisits--;
  }

  /** Records that a member lacks a packet, when the token has this aru and seq. */
  lost(aru: number, seq: number): void {
    this.#pausedVisits = VISITS_AFTER_LOSS;
    const end = this.#recoverySeq;
    if (end !== null && sequenceLessThan(aru, end) && sequenceAtMost(end, seq)) return;
    this.#recoverySeq = seq;
    if (this.#scale === this.#least) this.#unsegmentedVisits = VISITS_AFTER_LOSS;
    this.#reduce(LOSS_DECREASE);
  }

  /** Adjusts the scale after a rotation that took `queueMs` longer than an empty one. */
  returned(queueMs: number, limitMs: number): void {
    if (queueMs > limitMs) this.#reduce(DELAY_DECREASE);
    else if (this.#wasLimited && this.#pausedVisits === 0)
      this.#scale = Math.min(this.#scale + 1, this.#most);
  }

  #reduce(factor: number): void {
    this.#scale = Math.max(this.#least, Math.floor(this.#scale * factor));
  }
}
