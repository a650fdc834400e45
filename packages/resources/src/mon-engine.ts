import type { ServiceEngine, ServiceHost } from "@corosync/engine";
import { type Measure, Resource } from "./resource.ts";

/** The total and free memory of a machine in bytes, including swap. */
export interface MemoryUse {
  readonly total: number;
  readonly free: number;
}

/** The measurements that the engine needs from the machine. */
export interface MonEnvironment {
  /** Returns the memory use, or null if it is not available. */
  memory(): MemoryUse | null;
  /** Returns the 15-minute load average, or null if it is not available. */
  load15(): number | null;
  /**
   * Returns the time of CLOCK_MONOTONIC in nanoseconds. The clock must be this one, because other programs read the
   * timestamps in the configuration map.
   */
  monotonicNs(): bigint;
}

const RELOADING = "config.reload_in_progress";

const MAX_I32 = 0x7fff_ffff;

/**
 * Creates the engine of the resource monitor service (mon), which compares the machine's memory use and load average
 * with the limits in the configuration map (spec services-quorum-cmap-cfg 7.1).
 *
 * @example
 * ```ts
 * import { freemem, loadavg, totalmem } from "node:os";
 * import { createMonEngine } from "@corosync/resources";
 *
 * // Pass the engine to an executive in its option `services`.
 * const engine = createMonEngine({
 *   memory: () => ({ total: totalmem(), free: freemem() }), // on a machine without swap
 *   load15: () => loadavg()[2] ?? null,
 *   monotonicNs: () => process.hrtime.bigint(),
 * });
 * ```
 */
export function createMonEngine(environment: MonEnvironment): ServiceEngine {
  return new MonEngine(environment);
}

class MonEngine implements ServiceEngine {
  readonly id = 6;
  readonly name = "corosync_mon";
  readonly description = "resource monitor (mon)";
  readonly subsystem = "MON";
  readonly ipcName = null;
  readonly unloadPriority = 1;
  readonly requests = [];
  readonly messages = [];
  readonly sync = null;
  #resources: readonly Resource[] = [];
  #endTracking: () => void = () => undefined;

  constructor(readonly environment: MonEnvironment) {}

  start(host: ServiceHost): void {
    const measures = [memoryUsed(this.environment), load15min(this.environment)];
    this.#resources = measures.map(
      (measure) => new Resource(host, measure, () => this.environment.monotonicNs()),
    );
    // A reload deletes keys that are not in the file, so the default period has to be put back.
    this.#endTracking = host.map.track(RELOADING, { modify: true }, () => {
      if (host.map.number(RELOADING, "u8") === 0)
        for (const resource of this.#resources) resource.showPeriod();
    });
  }

  stop(): void {
    this.#endTracking();
    for (const resource of this.#resources) resource.stop();
  }
}

/** Measures the percentage in use of memory and swap together. */
function memoryUsed(environment: MonEnvironment): Measure {
  return {
    name: "memory_used",
    limit: (text) => {
      const number = /^\s*[+-]?\d+$/.test(text) ? Number(text) : Number.NaN;
      return Math.abs(number) <= MAX_I32 ? number : null;
    },
    sample: () => {
      const memory = environment.memory();
      if (memory === null || memory.total <= 0) return null;
      return Math.trunc((100 * (memory.total - memory.free)) / memory.total);
    },
    types: ["i32", "u32"],
  };
}

function load15min(environment: MonEnvironment): Measure {
  return {
    name: "load_15min",
    limit: (text) => {
      const number = /^\s*[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(text) ? Number(text) : Number.NaN;
      return Number.isFinite(number) ? number : null;
    },
    sample: () => environment.load15(),
    types: ["dbl", "dbl"],
  };
}
