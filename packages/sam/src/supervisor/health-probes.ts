import { setDeadline } from "./deadline.ts";

/**
 * A function that checks a program from outside, and resolves with true if the program is healthy. A rejected promise
 * counts as unhealthy. The function must stop waiting when `signal` aborts.
 */
export type HealthProbe = (signal: AbortSignal) => Promise<boolean>;

/** The error is wrapped, because a probe can throw any value, even null. */
interface Thrown {
  readonly error: unknown;
}

const PROBES_PER_INTERVAL = 4;

/** Probes a program from outside four times per interval, the heartbeat rate of libsam's callback thread. */
export class HealthProbes {
  readonly #probe: HealthProbe;
  readonly #intervalMs: number;
  readonly #healthy: () => void;
  /** Counts the instances, so that a late answer about an earlier one is ignored. */
  #generation = 0;
  #timer: NodeJS.Timeout | undefined;
  #abort: AbortController | null = null;
  #lastThrown: Thrown | null = null;

  constructor(probe: HealthProbe, intervalMs: number, healthy: () => void) {
    this.#probe = probe;
    this.#intervalMs = intervalMs;
    this.#healthy = healthy;
  }

  /** What the latest completed probe of this instance threw, or null. */
  get lastThrown(): Thrown | null {
    return this.#lastThrown;
  }

  /** Starts or restarts probing. A late result for the previous instance is ignored. */
  start(): void {
    this.stop();
    this.#schedule(this.#generation);
  }

  stop(): void {
    this.#generation++;
    this.#lastThrown = null;
    clearTimeout(this.#timer);
    this.#abort?.abort();
    this.#abort = null;
  }

  #schedule(generation: number): void {
    const delayMs = Math.max(1, Math.floor(this.#intervalMs / PROBES_PER_INTERVAL));
    this.#timer = setTimeout(() => void this.#run(generation), delayMs);
  }

  async #run(generation: number): Promise<void> {
    // Probes run one at a time and with a timeout, so that they do not pile up when the program hangs.
    const abort = new AbortController();
    this.#abort = abort;
    const cancelTimeout = setDeadline(() => abort.abort(), this.#intervalMs);
    let healthy = false;
    let thrown: Thrown | null = null;
    try {
      healthy = await this.#probe(abort.signal);
    } catch (error) {
      thrown = { error };
    }
    cancelTimeout();
    if (generation !== this.#generation) return;
    this.#lastThrown = thrown;
    if (healthy) this.#healthy();
    this.#schedule(generation);
  }
}
