import { bigValue, numberValue } from "@corosync/icmap/internal";
import type { StatisticsMap } from "./statistics-map.ts";

/** The number of misses that are kept. */
const KEPT = 10;

interface Miss {
  readonly timestampMs: number;
  readonly delayMs: number;
}

/** Shows the times when the process was scheduled late as `stats.schedmiss.*`, newest first (spec quorum 5.2). */
export class ScheduleMisses {
  #misses: readonly Miss[] = [];
  readonly #statistics: StatisticsMap;

  constructor(statistics: StatisticsMap) {
    this.#statistics = statistics;
    statistics.onClear("schedmiss", () => this.#clear());
  }

  /** Records a miss. @param timestampMs the time since 1970; @param delayMs how long the process did not run */
  add(timestampMs: number, delayMs: number): void {
    this.#misses = [{ timestampMs, delayMs }, ...this.#misses].slice(0, KEPT);
    const index = this.#misses.length - 1;
    const prefix = `stats.schedmiss.${index}.`;
    // Trackers are not notified of these, as in C.
    this.#statistics.add(
      `${prefix}timestamp`,
      { type: "u64", read: () => bigValue("u64", BigInt(Math.trunc(this.#misses[index]!.timestampMs))) },
      true,
    );
    this.#statistics.add(
      `${prefix}delay`,
      { type: "flt", read: () => numberValue("flt", this.#misses[index]!.delayMs) },
      true,
    );
  }

  #clear(): void {
    this.#misses.forEach((_, index) => {
      for (const name of ["timestamp", "delay"])
        this.#statistics.remove(`stats.schedmiss.${index}.${name}`, true);
    });
    this.#misses = [];
  }
}
