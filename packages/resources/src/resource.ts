import type { ServiceHost } from "@corosync/engine";
import type { IcmapChange } from "@corosync/icmap";
import { RESOURCE_DEFAULTS } from "@corosync/support/defaults";

const MIN_PERIOD_MS = 500;
const MAX_PERIOD_MS = 120_000;

/** One thing that is measured. */
export interface Measure {
  readonly name: string;
  /** Parses a limit from the configuration. Returns null if the text is not a valid number. */
  limit(text: string): number | null;
  /** The present value; null when it is not known. */
  sample(): number | null;
  /** Types of the first value and of all others, as in C. */
  readonly types: readonly [first: "i32" | "dbl", later: "u32" | "dbl"];
}

/** The state of a resource: `stopped` without a limit, `failed` above it. */
type State = "stopped" | "running" | "failed";

/**
 * One resource under `resources.system.NAME.` in the map (spec services-quorum-cmap-cfg 7.1). It reads `max` and
 * `poll_period`, and updates `current`, `last_updated` and `state`.
 */
export class Resource {
  readonly #path: string;
  #state: State = "stopped";
  #limit = Number.POSITIVE_INFINITY;
  #periodMs: number = RESOURCE_DEFAULTS.poll_period;
  #cancelTimer: () => void = () => undefined;
  readonly #endTracking: () => void;

  constructor(
    readonly host: ServiceHost,
    readonly measure: Measure,
    readonly monotonicNs: () => bigint,
  ) {
    this.#path = `resources.system.${measure.name}.`;
    this.#forget();
    host.map.setString(`${this.#path}state`, "stopped");
    this.showPeriod();
    this.#configure(null);
    // Unlike C, this also tracks added keys, so that a reload that adds a limit has the same effect as a restart.
    const events = { add: true, modify: true, delete: true, prefix: true };
    this.#endTracking = host.map.track(this.#path, events, (change) => this.#changed(change));
  }

  /** Stops measuring. */
  stop(): void {
    this.#cancelTimer();
    this.#endTracking();
  }

  /** Writes the default period to the map if it has none. */
  showPeriod(): void {
    const { map } = this.host;
    const key = `${this.#path}poll_period`;
    if (!map.has(key)) map.setU64(key, BigInt(RESOURCE_DEFAULTS.poll_period));
  }

  #changed({ event, key }: IcmapChange): void {
    if (event === "delete") {
      this.host.log("warning", `The keys of resource "${this.measure.name}" were deleted`);
      this.#configure(key);
    } else if (key === `${this.#path}max` || key === `${this.#path}poll_period`) this.#configure(null);
  }

  /** @param deleted a key that is being deleted but is still in the map */
  #configure(deleted: string | null): void {
    const periodMs = this.#readPeriod(deleted);
    if (periodMs !== this.#periodMs) {
      this.host.log(
        "debug",
        `poll_period of ${this.measure.name} is now ${periodMs} ms instead of ${this.#periodMs} ms`,
      );
      this.#periodMs = periodMs;
    }
    this.#cancelTimer();
    const key = `${this.#path}max`;
    const text = key === deleted ? undefined : this.host.map.string(key);
    const limit = text === undefined ? null : this.measure.limit(text);
    this.#enter(limit === null ? "stopped" : "running", "config_changed");
    if (limit === null) {
      this.#forget();
      return;
    }
    this.#limit = limit;
    this.#sample();
  }

  /** Zeroes the measurement, so that the watchdog does not take the last one for overdue. */
  #forget(): void {
    const { map } = this.host;
    map.setNumber(`${this.#path}current`, this.measure.types[0], 0);
    map.setU64(`${this.#path}last_updated`, 0n);
  }

  /**
   * Returns the period from the map, or else the default, as a restart would. C reads the key only as a string and so
   * ignores the value from the configuration file, which the parser stores as a number.
   */
  #readPeriod(deleted: string | null): number {
    const key = `${this.#path}poll_period`;
    if (key === deleted) return RESOURCE_DEFAULTS.poll_period;
    const { map } = this.host;
    const text = map.string(key);
    const period = text === undefined ? map.u64(key) : /^\d+$/.test(text) ? BigInt(text) : undefined;
    if (period === undefined) return RESOURCE_DEFAULTS.poll_period;
    if (period >= MIN_PERIOD_MS && period <= MAX_PERIOD_MS) return Number(period);
    const refusal = `poll_period of ${this.measure.name} must be between ${MIN_PERIOD_MS} and ${MAX_PERIOD_MS} ms, but is ${period}`;
    this.host.log("warning", refusal);
    return RESOURCE_DEFAULTS.poll_period;
  }

  #sample(): void {
    const value = this.measure.sample();
    if (value !== null && value > 0) {
      const { map } = this.host;
      map.setNumber(`${this.#path}current`, this.measure.types[1], value);
      map.setU64(`${this.#path}last_updated`, this.monotonicNs());
      if (value > this.#limit && this.#state === "running") this.#enter("failed", "failure");
    }
    this.#cancelTimer = this.host.setTimer(this.#periodMs, () => this.#sample());
  }

  #enter(next: State, event: string): void {
    if (next === this.#state) return;
    const { host, measure } = this;
    host.log(
      "info",
      `Resource ${measure.name} changed from state "${this.#state}" to "${next}" after the event "${event}"`,
    );
    this.#state = next;
    host.map.setString(`${this.#path}state`, next);
  }
}
