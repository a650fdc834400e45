/** How long to wait between attempts to reach the executive again. */
export interface ReconnectOptions {
  /** Pause before the second attempt, in ms. Each failed attempt doubles it. Default 100. */
  readonly initialMs?: number;
  /** The longest pause, in ms. Default 5000. */
  readonly maxMs?: number;
}

const DEFAULT_INITIAL_MS = 100;
const DEFAULT_MAX_MS = 5000;

/**
 * Pauses that double up to a bound. Each is shortened at random, so that many clients do not return at once.
 */
export class BackOff {
  /** The longest pause, in ms. */
  readonly maxMs: number;
  #nextMs: number;

  /** @throws RangeError when a pause is not above 0 or the first exceeds the longest */
  constructor(
    options: ReconnectOptions,
    readonly random: () => number = Math.random,
  ) {
    this.#nextMs = options.initialMs ?? Math.min(DEFAULT_INITIAL_MS, options.maxMs ?? DEFAULT_MAX_MS);
    this.maxMs = options.maxMs ?? Math.max(DEFAULT_MAX_MS, this.#nextMs);
    if (!(this.#nextMs > 0 && this.#nextMs <= this.maxMs))
      throw new RangeError(`reconnect pauses of ${this.#nextMs} to ${this.maxMs} ms`);
  }

  /** Returns the next pause in ms, chosen at random between half and all of its nominal length. */
  next(): number {
    const pauseMs = this.#nextMs * (0.5 + this.random() / 2);
    this.#nextMs = Math.min(this.#nextMs * 2, this.maxMs);
    return pauseMs;
  }
}
