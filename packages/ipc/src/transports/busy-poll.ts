/**
 * How long an answer is polled for, in ms: longer than the executive needs for a short call, and too short to cost
 * much when nothing comes.
 */
const POLL_MS = 0.1;

/**
 * Keeps the event loop from sleeping while a response is imminent. The kernel needs 30 to 50 µs to wake a process on an
 * idle CPU, whose caches are then cold. That is longer than a whole short call takes (docs/performance.md, "Requests
 * to the configuration map").
 */
export class BusyPoll {
  readonly #nextTurn: (task: () => void) => void;
  readonly #nowMs: () => number;
  #untilMs = 0;
  #polling = false;
  readonly #poll = (): void => {
    if (this.#nowMs() < this.#untilMs) this.#nextTurn(this.#poll);
    else this.#polling = false;
  };

  /** @param nextTurn runs a task in the next turn of the event loop, without sleeping first */
  constructor(nextTurn: (task: () => void) => void, nowMs: () => number) {
    this.#nextTurn = nextTurn;
    this.#nowMs = nowMs;
  }

  /** Starts or extends the polling. Call it when a request is sent. */
  begin(): void {
    this.#untilMs = this.#nowMs() + POLL_MS;
    if (this.#polling) return;
    this.#polling = true;
    this.#nextTurn(this.#poll);
  }
}
