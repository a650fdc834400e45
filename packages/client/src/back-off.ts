/**
 * The delays between attempts to reconnect to the daemon. Each actual delay is chosen at random between half and all of
 * its nominal length.
 */
export interface ReconnectOptions {
  /** The delay in milliseconds before the second attempt. Each failed attempt doubles the delay. Defaults to 100. */
  readonly initialMs?: number;
  /** The maximum delay between two attempts, in milliseconds. Defaults to 5000. */
  readonly maxMs?: number;
}

const DEFAULT_INITIAL_MS = 100;
const DEFAULT_MAX_MS = 5000;

/**
 * Delays that double up to a bound. Each is shortened at random, so that many clients do not return at once.
 */
export class BackOff {
  /** The longest delay, in ms. */
  readonly maxMs: number;
  #nextMs: number;

  /** @throws RangeError when a delay is not above 0 or the first exceeds the longest */
  constructor(
    options: ReconnectOptions,
    readonly random: () => number = Math.random,
  ) {
    this.#nextMs = options.initialMs ?? Math.min(DEFAULT_INITIAL_MS, options.maxMs ?? DEFAULT_MAX_MS);
    this.maxMs = options.maxMs ?? Math.max(DEFAULT_MAX_MS, this.#nextMs);
    const isValid = this.#nextMs > 0 && this.#nextMs <= this.maxMs;
    if (!isValid)
      throw new RangeError(
        `reconnect.initialMs must be above 0 and at most maxMs (${this.maxMs}), but is ${this.#nextMs}`,
      );
  }

  /** Returns the next delay in ms, chosen at random between half and all of its nominal length. */
  next(): number {
    const delayMs = this.#nextMs * (0.5 + this.random() / 2);
    this.#nextMs = Math.min(this.#nextMs * 2, this.maxMs);
    return delayMs;
  }
}
