import { LONG_AGO } from "./times.ts";
import { type TotemConfig, UNSCALED } from "./totem-config.ts";
import { WindowGrowth } from "./window-growth.ts";

/** The window with which a slow start begins. It is the size of knet's largest packet. */
const INITIAL_BYTES = 65_536;
/**
 * The same with a scaled window (spec totem 10.9). It is about what an unscaled visit carries: short packets, as many as
 * the default `max_messages` of 17.
 */
const SCALED_INITIAL_BYTES = 22_000;
/** The smallest window, and the least room that is worth a new packet. */
export const LEAST_BYTES = 4096;
/** The part of the timeout by which packets may prolong a rotation, in the network's queues and in the members. */
const QUEUE_PART = 1 / 4;
/**
 * The time by which a grown window may prolong a rotation, because the other members' messages wait for that long. If an
 * empty rotation takes longer than this, a grown window may double it.
 */
const GROWN_QUEUE_MS = 4;

/**
 * Limits the bytes of a visit, whether new, retransmitted or recovered, so that load does not make a rotation outlast
 * the failure timeout or the token timeout (spec totem 10.8). Otherwise a visit could send a megabyte, which takes
 * seconds on a slow line or a slow processor.
 *
 * It follows delay and not loss: a window that is halved for each loss carries less than C does on a long line with
 * random loss. A failure timeout is so short that the window has to begin with a slow start (RFC 9002, section 7.3).
 *
 * Flow control limits a visit too. On a path that can take more, `growth` raises that limit, from the same measurements.
 */
export class CongestionWindow {
  readonly growth = new WindowGrowth();
  #initialBytes = INITIAL_BYTES;
  #bytes = INITIAL_BYTES;
  /** The bytes of the last visit. */
  #sentBytes = 0;
  /** The mean bytes that have arrived since then from each member. */
  #othersBytes = 0;
  /** When the window was last used up, reduced or restarted. One timeout later, `open` no longer trusts it. */
  #usedMs = LONG_AGO;
  /** The time of a rotation that a smaller window would not shorten. */
  #baseMs = 0;

  configure({ windowScale = UNSCALED, maxWindowScale = windowScale }: TotemConfig): void {
    this.#initialBytes = windowScale > UNSCALED ? SCALED_INITIAL_BYTES : INITIAL_BYTES;
    this.growth.setLimits(windowScale, maxWindowScale);
  }

  /**
   * Begins a slow start for a new ring. Messages have piled up while it was formed. Sent at once, they would overflow a
   * short queue, and the next ring would have to wait for the recovery of all that was lost.
   */
  restart(nowMs: number): void {
    this.#bytes = Math.min(this.#bytes, this.#initialBytes);
    this.#usedMs = nowMs;
    this.growth.restart();
  }

  /**
   * Begins a visit, and returns the window in bytes.
   * @param startsSlowly whether a window that has not been in use begins with a slow start, or else without a limit
   * @param timeoutMs the timeout that a rotation must not outlast
   */
  open(startsSlowly: boolean, timeoutMs: number, nowMs: number): number {
    // A window that is not in use says nothing about the path as it is now.
    if (nowMs - this.#usedMs >= timeoutMs) this.#bytes = startsSlowly ? this.#initialBytes : Infinity;
    this.growth.open(timeoutMs, nowMs);
    this.#sentBytes = 0;
    this.#othersBytes = 0;
    return this.#bytes;
  }

  /** What is left of the window in this visit. The last packet may exceed it, so it can be negative. */
  get roomBytes(): number {
    return this.#bytes - this.#sentBytes;
  }

  sent(bytes: number, nowMs: number): void {
    this.#sentBytes += bytes;
    if (this.#isUsed) this.#usedMs = nowMs;
  }

  /** Records a packet of another member. */
  received(bytes: number, memberCount: number): void {
    this.#othersBytes += bytes / memberCount;
  }

  /** Whether the last visit used the window up. Half of it is enough for that, because packets are not always full. */
  get #isUsed(): boolean {
    return 2 * this.#sentBytes >= this.#bytes;
  }

  /**
   * Adjusts the window when the token comes back. It is halved if queues have prolonged the rotation too much, and
   * doubled if it was used up without doing so.
   * @param isWhole whether the wait for the token was a whole rotation, and not only the time since a hold
   */
  returned(waitedMs: number, isWhole: boolean, timeoutMs: number, nowMs: number): void {
    const limitMs = QUEUE_PART * timeoutMs;
    // A part of a rotation can show only that rotations have become longer.
    const rotationMs = isWhole ? waitedMs : Math.max(waitedMs, this.#baseMs);
    // The base may rise only in a rotation without load. If this node mistook the delay from the others' load for the
    // base, it would open its window while they close theirs.
    const wasUnloaded = this.#sentBytes <= LEAST_BYTES && this.#othersBytes <= 2 * LEAST_BYTES;
    if (wasUnloaded || rotationMs < this.#baseMs) this.#baseMs = Math.min(rotationMs, timeoutMs / 2);
    const queueMs = rotationMs - this.#baseMs;
    this.growth.returned(queueMs, Math.min(Math.max(GROWN_QUEUE_MS, this.#baseMs), limitMs / 2));
    if (queueMs > limitMs) {
      // Backlogs grow while a rotation lasts, so even a node that has sent little would prolong the next one. That is
      // why what it has sent is halved, and not the unused window.
      this.#bytes = Math.max(LEAST_BYTES, Math.floor(Math.min(this.#sentBytes, this.#bytes) / 2));
      this.#usedMs = nowMs;
    } else if (2 * queueMs < limitMs && this.#isUsed) this.#bytes *= 2;
  }
}
