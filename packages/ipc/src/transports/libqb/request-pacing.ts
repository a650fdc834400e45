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
  /**
   * The number of requests whose space is released without waiting for the client to read. They were already in the
   * ring buffer when the latest events were written. The client may have found nothing to read before it sent them, and
   * may need their space to finish the send that precedes its next read.
   */
  #credit = 0;
  #stallTimeoutMs = MIN_TIMEOUT_MS;
  #waitedMs = 0;

  /**
   * Charges `count` requests, which the server has just taken from the ring buffer, to the credit.
   * @returns whether the client may have the space of its requests back, although it has not read
   */
  chargeRequests(count: number): boolean {
    const mayRelease = this.#credit > 0 || this.#hasTimedOut;
    this.#credit = Math.max(0, this.#credit - count);
    return mayRelease;
  }

  /** Records time in which the client read nothing, and only the lack of room kept it from sending. */
  waited(ms: number): void {
    this.#waitedMs += ms;
  }

  /**
   * Records that the server has written more events, for which the client had left room. If the wait had timed out and
   * events are still queued, the next wait is longer.
   * @param isQueueEmpty whether no more events wait for room
   * @param requestCount the number of requests still in the ring buffer, which becomes the credit
   */
  eventsWritten(isQueueEmpty: boolean, requestCount: number): void {
    if (isQueueEmpty) this.#stallTimeoutMs = MIN_TIMEOUT_MS;
    else if (this.#hasTimedOut) this.#stallTimeoutMs = Math.min(2 * this.#stallTimeoutMs, MAX_TIMEOUT_MS);
    this.#waitedMs = 0;
    this.#credit = requestCount;
  }

  get #hasTimedOut(): boolean {
    return this.#waitedMs >= this.#stallTimeoutMs;
  }
}
