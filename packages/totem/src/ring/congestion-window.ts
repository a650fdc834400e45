/** The window at first, and after a pause: one packet of knet. */
const INITIAL_BYTES = 65_536;
/** The part of the failure timeout for which packets may wait in the network's queues. */
const QUEUE_PART = 1 / 4;

/**
 * Limits the new packets of a visit while a failure timeout is in effect (spec totem 10.8). A visit may send a megabyte,
 * which fills a slow line for longer than that timeout. Probes and tokens would wait behind it, and the node at its end
 * would be excluded.
 *
 * The window begins with a slow start, as in RFC 9002, section 7.3, but it follows delay and not loss: a window that is
 * halved for each loss carries less than C does on a long line with random loss.
 */
export class CongestionWindow {
  readonly #initialPackets: number;
  #packets: number;
  /** The packets of the last visit, and when a visit last used the whole window. */
  #sentPackets = 0;
  #usedMs = 0;
  /** The time of a rotation without this node's packets. */
  #baseMs = 0;

  constructor(packetBytes: number) {
    this.#packets = this.#initialPackets = Math.max(1, Math.floor(INITIAL_BYTES / packetBytes));
  }

  /** How many of the `allowed` packets to send. @param timeoutMs the failure timeout, or 0 */
  limit(allowed: number, timeoutMs: number, nowMs: number): number {
    // A window that is not in use says nothing about the path as it is now.
    if (nowMs - this.#usedMs >= timeoutMs) this.#packets = this.#initialPackets;
    return timeoutMs === 0 ? allowed : Math.min(allowed, this.#packets);
  }

  sent(packets: number, nowMs: number): void {
    this.#sentPackets = packets;
    if (packets === this.#packets) this.#usedMs = nowMs;
  }

  /** @param rotationMs the time since the last visit, or null if the token may have been held on the way */
  returned(rotationMs: number | null, timeoutMs: number): void {
    if (rotationMs === null) return;
    if (this.#sentPackets === 0 || rotationMs < this.#baseMs) this.#baseMs = rotationMs;
    const queueMs = rotationMs - this.#baseMs;
    const limitMs = QUEUE_PART * timeoutMs;
    if (queueMs > limitMs) this.#packets = Math.max(this.#initialPackets, this.#packets >> 1);
    else if (2 * queueMs < limitMs && this.#sentPackets === this.#packets) this.#packets *= 2;
  }
}
