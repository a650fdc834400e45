import type { TaskScheduler } from "../protocol/byte-channel.ts";
import { Timer } from "../protocol/scheduling.ts";

/** Requests are no longer delayed once the client has read nothing for this long, since it may be waiting for them. */
const STALL_TIMEOUT_MS = 1000;

/**
 * - `passing`: the client's queue is short, so its requests are handled.
 * - `holding`: its requests are delayed.
 * - `stalled`: it has stopped reading, so its requests are handled however long its queue is.
 */
type State = "passing" | "holding" | "stalled";

/**
 * Delays a client's requests while many events are queued for it. Requests usually cause more events, and a client that
 * floods itself should be slowed down, not disconnected. A client that does not read at all may continue, because it
 * may read only after it has sent. It then either resumes reading or exceeds the backlog limit.
 */
export class RequestThrottle {
  readonly #limitBytes: number;
  readonly #stallTimer: Timer;
  readonly #release: () => void;
  #state: State = "passing";
  #hasReadSinceTimerStart = false;

  /**
   * @param limitBytes the queue size above which requests wait
   * @param release schedules the delayed requests
   */
  constructor(limitBytes: number, loop: TaskScheduler, release: () => void) {
    this.#limitBytes = limitBytes;
    this.#stallTimer = new Timer(loop);
    this.#release = release;
  }

  /** Starts or stops delaying requests, given the number of bytes queued for the client. Returns whether they wait. */
  holdIfBacklogged(queuedBytes: number): boolean {
    if (this.#state === "stalled") return false;
    this.#state = queuedBytes > this.#limitBytes ? "holding" : "passing";
    if (this.#state === "passing") return false;
    if (!this.#stallTimer.isRunning) this.#watch();
    return true;
  }

  /** Records that the client has read some output. */
  outputRead(): void {
    this.#hasReadSinceTimerStart = true;
    if (this.#state === "stalled") this.#state = "passing";
    else if (this.#state === "holding") this.#release();
  }

  /** Cancels the timer when the client has disconnected. */
  end(): void {
    this.#stallTimer.cancel();
  }

  #watch(): void {
    this.#hasReadSinceTimerStart = false;
    this.#stallTimer.start(STALL_TIMEOUT_MS, () => {
      if (this.#state !== "holding") return;
      if (this.#hasReadSinceTimerStart) {
        this.#watch();
        return;
      }
      this.#state = "stalled";
      this.#release();
    });
  }
}
