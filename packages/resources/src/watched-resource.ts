import type { ServiceHost } from "@corosync/engine";
import type { IcmapChange } from "@corosync/icmap";

const DEFAULT_PERIOD_MS = 6000;
const MIN_PERIOD_MS = 500;
const MAX_PERIOD_MS = 120_000;
/** The keys that a resource's monitor updates with every measurement. */
const REPORTED = ["last_updated", "current"];

type State = "stopped" | "running" | "failed";

/** Receives the events of a resource. */
export interface ResourceListener {
  /** @param recovery the recovery action that is configured in the map */
  failed(recovery: string): void;
  /** Called when the resource has been removed from the map. */
  removed(): void;
}

/**
 * A resource that a monitor reports on under `resources.TYPE.NAME.` in the map. It fails when its `state` says so, or
 * when `last_updated` is too old (spec services-quorum-cmap-cfg 7.2).
 */
export class WatchedResource {
  #periodMs = DEFAULT_PERIOD_MS;
  #state: State = "stopped";
  #cancelTimer: () => void = () => undefined;
  readonly #endTracking: () => void;

  constructor(
    readonly host: ServiceHost,
    /** The prefix of the resource's keys, including the final dot. */
    readonly path: string,
    readonly name: string,
    readonly monotonicNs: () => bigint,
    readonly listener: ResourceListener,
  ) {
    if (host.map.u64(`${path}poll_period`) === undefined)
      host.map.setU64(`${path}poll_period`, BigInt(DEFAULT_PERIOD_MS));
    this.#periodMs = this.#readPeriod(null);
    const events = { add: true, modify: true, delete: true, prefix: true };
    this.#endTracking = host.map.track(path, events, (change) => this.#changed(change));
    // The first check is delayed to give the monitor time to start.
    if (this.#recovery(null) !== null) this.#run(Math.max(2 * this.#periodMs, DEFAULT_PERIOD_MS));
  }

  /** Whether the resource has all the keys that are needed to watch it. */
  get complete(): boolean {
    return this.#state !== "stopped";
  }

  /** Stops checking the resource. */
  stop(): void {
    this.#cancelTimer();
    this.#endTracking();
  }

  #changed({ event, key }: IcmapChange): void {
    const name = key.slice(key.lastIndexOf(".") + 1);
    if (event === "delete" && name === "state") {
      this.host.log("warning", `The keys of resource "${this.name}" were deleted`);
      this.stop();
      this.listener.removed();
    } else if (!REPORTED.includes(name)) this.#configure(event === "delete" ? name : null);
  }

  /** @param deleted the name of a key that is being deleted but is still in the map */
  #configure(deleted: string | null): void {
    const before = this.#periodMs;
    this.#periodMs = this.#readPeriod(deleted);
    const state = this.host.map.string(`${this.path}state`);
    this.#cancelTimer();
    if (this.#recovery(deleted) === null) this.#enter("stopped", "config_changed");
    else if (state === undefined) {
      this.host.log("warning", `Resource ${this.name} has no state key.`);
      this.#enter("stopped", "config_changed");
    } else if (state === "stopped") this.#enter("stopped", "config_changed");
    // Use the longer of the old and new periods, to give the monitor time to adapt.
    else this.#run(Math.max(before, this.#periodMs));
  }

  #recovery(deleted: string | null): string | null {
    const recovery = deleted === "recovery" ? undefined : this.host.map.string(`${this.path}recovery`);
    if (recovery !== undefined) return recovery;
    this.host.log("warning", `Resource ${this.name} has no recovery key.`);
    return null;
  }

  /** Returns the period from the map, or else the default. A monitor need not keep the previous period either. */
  #readPeriod(deleted: string | null): number {
    const period = deleted === "poll_period" ? undefined : this.host.map.u64(`${this.path}poll_period`);
    if (period === undefined) return DEFAULT_PERIOD_MS;
    if (period >= MIN_PERIOD_MS && period <= MAX_PERIOD_MS) return Number(period);
    this.host.log(
      "warning",
      `poll_period of ${this.name} must be between ${MIN_PERIOD_MS} and ${MAX_PERIOD_MS} ms, but is ${period}`,
    );
    return DEFAULT_PERIOD_MS;
  }

  #run(firstMs: number): void {
    this.#cancelTimer = this.host.setTimer(firstMs, () => this.#check());
    this.#enter("running", "config_changed");
  }

  #check(): void {
    if (this.#isWell()) {
      this.#cancelTimer = this.host.setTimer(this.#periodMs, () => this.#check());
      return;
    }
    const recovery = this.host.map.string(`${this.path}recovery`) ?? "";
    this.host.log("crit", `Resource "${this.name}" has failed; its recovery action is "${recovery}"`);
    this.listener.failed(recovery);
    this.#enter("failed", "failure");
  }

  #enter(next: State, event: string): void {
    if (next === this.#state) return;
    this.host.log(
      "info",
      `Resource ${this.name} changed from state "${this.#state}" to "${next}" after the event "${event}"`,
    );
    this.#state = next;
  }

  #isWell(): boolean {
    const { map } = this.host;
    const updated = map.u64(`${this.path}last_updated`);
    const state = map.string(`${this.path}state`);
    if (updated === undefined || state === undefined || state === "disabled") return false;
    if (updated === 0n) return true;
    const late = this.monotonicNs() - updated - BigInt(this.#periodMs) * 1_500_000n;
    if (late <= 0n) return state !== "failed";
    this.host.log(
      "error",
      `The update of resource "${this.name}" is ${late / 1_000_000n} ms overdue; its poll_period is ${this.#periodMs} ms.`,
    );
    return false;
  }
}
