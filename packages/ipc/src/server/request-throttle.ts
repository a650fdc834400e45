import type { TaskScheduler } from "../protocol/byte-channel.ts";

/** Requests are no longer delayed once the client has read nothing for this long, since it may be waiting for them. */
const STALL_TIMEOUT_MS = 1000;

/**
 * Delays a client's requests while many events are queued for it. Requests usually cause more events, and a client that
 * floods itself should be slowed down, not disconnected. A client that does not read at all may continue, because it
 * may read only after it has sent. It then either resumes reading or exceeds the backlog limit.
 */
export class RequestThrottle {
  readonly #limitBytes: number;
  readonly #loop: TaskScheduler;
  readonly #release: () => void;
  /** Whether the client's requests are being delayed. */
  #holding = false;
  /** Whether the client has stopped reading, so that its requests are let through. */
  #isStalled = false;
  #hasReadSinceTimerStart = false;
  #cancelTimer: (() => void) | null = null;

  /**
   * @param limitBytes the queue size above which requests wait
   * @param release schedules the delayed requests
   */
  constructor(limitBytes: number, loop: TaskScheduler, release: () => void) {
    this.#limitBytes = limitBytes;
    this.#loop = loop;
    this.#release = release;
  }

  /** Starts or stops delaying requests, given the number of bytes queued for the client. Returns whether they wait. */
  holdIfBacklogged(queuedBytes: number): boolean {
    this.#holding = queuedBytes > this.#limitBytes && !this.#isStalled;
    if (this.#holding) this.#watch();
    return this.#holding;
  }

  /** Records that the client has read some output. */
  taken(): void {
    this.#hasReadSinceTimerStart = true;
    this.#isStalled = false;
    if (this.#holding) this.#release();
  }

  /** Cancels the timer when the client has disconnected. */
  end(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
  }

  #watch(): void {
    if (this.#cancelTimer !== null) return;
    this.#hasReadSinceTimerStart = false;
    this.#cancelTimer = this.#loop.setTimer(STALL_TIMEOUT_MS, () => {
      this.#cancelTimer = null;
      if (!this.#holding) return;
      if (this.#hasReadSinceTimerStart) {
        this.#watch();
        return;
      }
      this.#isStalled = true;
      this.#release();
    });
  }
}
