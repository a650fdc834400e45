/** The number of pings that may be unanswered before further ones have to wait. */
const WINDOW_PINGS = 2;
/** The first wait. It is less than a tick, so that a lossy link can be pinged on every tick. */
const WAIT_MS = 150;

/**
 * Limits the additional pings on one link, whoever asks for them (spec knet 5.7). A host that does not answer is often
 * overloaded, and more pings would only add to its queue. So the wait doubles with each ping while the host is silent,
 * until only the heartbeat remains. A host that is heard may merely lose packets, and needs the pings to keep its link.
 */
export class PingWindow {
  /** When the latest unanswered pings were sent, the newest first. */
  #sentMs: readonly number[] = [];
  #waitMs = WAIT_MS;

  /** When the newest unanswered ping was sent. */
  get newestMs(): number | undefined {
    return this.#sentMs[0];
  }

  isOpen(nowMs: number): boolean {
    return this.#sentMs.length < WINDOW_PINGS || nowMs - this.#sentMs[0]! >= this.#waitMs;
  }

  sent(nowMs: number): void {
    this.#waitMs = this.#sentMs.length < WINDOW_PINGS ? WAIT_MS : 2 * this.#waitMs;
    this.#sentMs = [nowMs, ...this.#sentMs].slice(0, WINDOW_PINGS);
  }

  /** Records that the host has answered a ping of `sentMs` on some link. No earlier one is still in its queue. */
  hostAnswered(sentMs: number): void {
    this.#sentMs = this.#sentMs.filter((ms) => ms > sentMs);
  }

  /** Records a packet from the host on this link. */
  heard(): void {
    this.#waitMs = WAIT_MS;
  }
}
