import { stringValue, textOf } from "@corosync/icmap/internal";
import type { ConfigurationChange, QuarantineEvent } from "@corosync/virtual-synchrony";
import type { StatisticsMap } from "./statistics-map.ts";

/** The number of changes that are kept: enough for a day with one change every 86 seconds. */
const CHANGES_MAX = 1000;
/** The limit on the total size of the records, which are longer in a large ring. */
const BYTES_MAX = 1024 * 1024;
/** The number of quarantine events that are kept for one ring. */
const QUARANTINES_MAX = 32;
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
  /** The events before the first ring. A restarted node can learn of its quarantine that soon. */
  #early: QuarantineEvent[] = [];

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
    for (const event of this.#early.splice(0)) this.addQuarantine(event);
  }

  /** Adds an event to the record of the current ring, because a quarantine often begins or ends without a new one. */
  addQuarantine(event: QuarantineEvent): void {
    const key = keyOf(this.#count);
    const before = this.#statistics.get(key);
    if (before === undefined) {
      this.#early = [...this.#early, event].slice(-QUARANTINES_MAX);
      return;
    }
    const record: { readonly quarantines?: readonly object[] } = JSON.parse(textOf(before));
    const quarantines = [...(record.quarantines ?? []), { time: this.#time(), ...event }].slice(
      -QUARANTINES_MAX,
    );
    const value = stringValue(JSON.stringify({ ...record, quarantines }));
    this.#bytes += value.bytes.length - before.bytes.length;
    this.#forget();
    this.#statistics.add(key, { type: "str", read: () => value }, true);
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
