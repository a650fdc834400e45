import { stringValue } from "@corosync/icmap/internal";
import type { ConfigurationChange } from "@corosync/virtual-synchrony";
import type { StatisticsMap } from "./statistics-map.ts";

/** The number of changes that are kept: enough for a day with one change every 86 seconds. */
const CHANGES_MAX = 1000;
/** The limit on the total size of the records, which are longer in a large ring. */
const BYTES_MAX = 1024 * 1024;
const KEY_DIGITS = 8;

/**
 * Shows the latest changes of membership with their reasons as `stats.membership.00000001` and so on: one key for each
 * ring, whose value is a line of JSON. Trackers are notified of new ones.
 */
export class MembershipHistory {
  readonly #statistics: StatisticsMap;
  readonly #time: () => string;
  readonly #bounds: { readonly changes: number; readonly bytes: number };
  /** Number of the oldest change that is kept. */
  #oldest = 1;
  /** The total size of the records that are kept. */
  #bytes = 0;
  #count = 0;

  /** @param time returns the time in ISO 8601 format */
  constructor(
    statistics: StatisticsMap,
    time: () => string,
    bounds = { changes: CHANGES_MAX, bytes: BYTES_MAX },
  ) {
    this.#statistics = statistics;
    this.#time = time;
    this.#bounds = bounds;
  }

  /** Records a newly formed ring. */
  add({ ringId, members, reason }: ConfigurationChange): void {
    const value = stringValue(JSON.stringify({ time: this.#time(), ringId, members, reason }));
    this.#count++;
    this.#bytes += value.bytes.length;
    this.#forget();
    this.#statistics.add(keyOf(this.#count), { type: "str", read: () => value });
  }

  /** Drops the oldest records until the limits are met. The latest record is always kept. */
  #forget(): void {
    const { changes, bytes } = this.#bounds;
    while (this.#oldest < this.#count && (this.#count - this.#oldest >= changes || this.#bytes > bytes)) {
      const key = keyOf(this.#oldest++);
      this.#bytes -= this.#statistics.get(key)!.bytes.length;
      this.#statistics.remove(key);
    }
  }
}

function keyOf(number: number): string {
  return `stats.membership.${String(number).padStart(KEY_DIGITS, "0")}`;
}
