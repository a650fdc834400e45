/**
 * A function that returns true if the application is healthy. An exception or a rejected promise counts as unhealthy.
 */
export type HealthCallback = () => boolean | Promise<boolean>;

const BEATS_PER_CALLBACK = 4;

/** The callback is "pending" until it settles. "failed" is final: no heartbeat follows it. */
type CallbackState = "idle" | "pending" | "failed";

/**
 * Runs event-driven health checks (spec services 10.7). It sends four heartbeats per interval and calls the callback
 * with every fourth. It runs on the event loop, so a blocked loop sends none. The heartbeats also stop if the callback
 * returns false or does not settle within an interval, and the supervisor then starts recovery.
 */
export class Heartbeat {
  readonly #intervalMs: number;
  readonly #send: () => void;
  readonly #threw: (error: unknown) => void;
  #callback: HealthCallback | null = null;
  #timer: NodeJS.Timeout | undefined;
  /** The heartbeats since the callback was last due. */
  #beats = 0;
  #state: CallbackState = "idle";

  constructor(intervalMs: number, send: () => void, threw: (error: unknown) => void) {
    this.#intervalMs = intervalMs;
    this.#send = send;
    this.#threw = threw;
  }

  get hasCallback(): boolean {
    return this.#callback !== null;
  }

  /** @param callback null if the application sends its health checks itself */
  set(callback: HealthCallback | null): void {
    this.#callback = callback;
  }

  /** Starts the periodic heartbeats, if there is a callback. With checks on demand, `answer` is used instead. */
  start(): void {
    if (this.#callback === null || this.#failed) return;
    this.#schedule();
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  /** Answers the supervisor's request with a heartbeat, if the callback reports health or there is none. */
  async answer(): Promise<void> {
    if (this.#state !== "idle") return;
    await this.#ask();
    if (!this.#failed) this.#send();
  }

  get #failed(): boolean {
    return this.#state === "failed";
  }

  #schedule(): void {
    const ms = Math.max(1, Math.floor(this.#intervalMs / BEATS_PER_CALLBACK));
    this.#timer = setTimeout(() => this.#beat(), ms).unref();
  }

  #beat(): void {
    if (this.#failed) return;
    this.#send();
    this.#beats++;
    if (this.#beats >= BEATS_PER_CALLBACK) {
      this.#beats = 0;
      if (this.#state === "pending") this.#state = "failed";
      else void this.#ask();
    }
    this.#schedule();
  }

  async #ask(): Promise<void> {
    this.#state = "pending";
    try {
      const isHealthy = this.#callback === null || (await this.#callback());
      // An answer that comes too late does not undo the failure.
      if (!this.#failed) this.#state = isHealthy ? "idle" : "failed";
    } catch (error) {
      this.#state = "failed";
      this.#threw(error);
    }
  }
}
