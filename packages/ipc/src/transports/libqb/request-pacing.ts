/** The initial wait for a client to read. One that reads between requests usually does so at once. */
const MIN_TIMEOUT_MS = 10;
/** The longest wait, which allows for a client that gets little CPU time. */
const MAX_TIMEOUT_MS = 250;

/**
 * Decides when a client whose event ring buffer is full may send another large request. A client that alternates
 * between sending and reading, as a single-threaded program does, gets room for its next request once it has read.
 * Otherwise it would send twice for each read, and its event queue would grow until `RequestThrottle` stalls it. A
 * client that reads only after many requests may continue after a timeout.
 */
export class RequestPacing {
  /** The number of requests sent before the latest events arrived, when the client may have found nothing to read. */
  #sentBefore = 0;
  #stallTimeoutMs = MIN_TIMEOUT_MS;
  #waitedMs = 0;

  /** Whether the client may send although it has not read. */
  get maySend(): boolean {
    return this.#sentBefore > 0 || this.#waitedMs >= this.#stallTimeoutMs;
  }

  /** Records that `count` requests were read, and their space released if the client was allowed to send. */
  sent(count: number): void {
    this.#sentBefore = Math.max(0, this.#sentBefore - count);
  }

  /** Records time in which the client read nothing, and only the lack of room kept it from sending. */
  waited(ms: number): void {
    this.#waitedMs += ms;
  }

  /**
   * Records that the client has read and was given new events. If the wait had timed out and events are still queued,
   * the next wait is longer.
   * @param all whether the event queue is now empty
   * @param requestCount the number of requests still in the ring buffer
   */
  read(all: boolean, requestCount: number): void {
    if (all) this.#stallTimeoutMs = MIN_TIMEOUT_MS;
    else if (this.#waitedMs >= this.#stallTimeoutMs)
      this.#stallTimeoutMs = Math.min(2 * this.#stallTimeoutMs, MAX_TIMEOUT_MS);
    this.#waitedMs = 0;
    this.#sentBefore = requestCount;
  }
}
