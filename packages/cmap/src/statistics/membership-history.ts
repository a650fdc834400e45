import { stringValue, textOf } from "@corosync/icmap/internal";
import type {
  ConfigurationChange,
  MembershipObservation,
  QuarantineEvent,
  RecordedNodelist,
} from "@corosync/virtual-synchrony";
import type { StatisticsMap } from "./statistics-map.ts";

/** The number of changes that are kept: enough for a day with one change every 86 seconds. */
const CHANGES_MAX = 1000;
/** The limit on the total size of the records, which are longer in a large ring. */
export const HISTORY_BYTES_MAX = 1024 * 1024;
/** The number of events of each kind that are kept for one ring. So a frequent kind does not push out a rare one. */
const EVENTS_MAX = { quarantines: 32, observations: 8 };
const KEY_DIGITS = 8;

/**
 * Returns the name of the file in the daemon's state directory that has the records, one on each line. It includes the
 * node id, so that the clone of a host does not take the original's history for its own.
 */
export function historyFileName(nodeId: number): string {
  return `membership_history_${nodeId}`;
}

/** Returns the records from an index on. The first gets the nodelist that it has shared with the records before it. */
export function linesFrom(lines: readonly string[], first: number): string[] {
  const [line, ...later] = lines.slice(first);
  if (line === undefined) return [];
  const source = lines.slice(0, first + 1).findLast(hasNodelist) ?? line;
  const nodelist = source === line ? undefined : JSON.parse(source).nodelist;
  return [nodelist === undefined ? line : JSON.stringify({ ...JSON.parse(line), nodelist }), ...later];
}

/** Searches the text, so that few lines need to be parsed. */
function hasNodelist(line: string): boolean {
  return line.includes('"nodelist":');
}

type EventList = "quarantines" | "observations";
type Event = (QuarantineEvent | MembershipObservation) & { readonly time?: string };

/**
 * Shows the latest changes of membership with their reasons as `stats.membership.00000001` and so on: one key for each
 * ring, whose value is a line of JSON. Trackers are notified of new ones. A listing of the whole map leaves them out.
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
    bounds = { changes: CHANGES_MAX, bytes: HISTORY_BYTES_MAX },
  ) {
    this.#statistics = statistics;
    this.#time = time;
    this.#bounds = bounds;
  }

  /** The records as lines of JSON, the oldest first. */
  get lines(): string[] {
    return Array.from({ length: this.#count - this.#oldest + 1 }, (_, index) =>
      this.#line(this.#oldest + index),
    );
  }

  /** Records a newly formed ring. @param nodelist only if it is not that of the previous ring of this run */
  add(
    { ringId, members, reason }: ConfigurationChange,
    observations: readonly MembershipObservation[] = [],
    nodelist?: RecordedNodelist,
  ): void {
    const line = JSON.stringify({ time: this.#time(), ringId, members, reason, nodelist });
    this.#append(this.#withEvents(line, "observations", observations), { silent: false });
    for (const event of this.#early.splice(0)) this.addQuarantine(event);
  }

  /** Adds an event to the record of the current ring, because a quarantine often begins or ends without a new one. */
  addQuarantine(event: QuarantineEvent): void {
    if (this.#count === 0) this.#early = [...this.#early, event].slice(-EVENTS_MAX.quarantines);
    else this.#amend("quarantines", [event]);
  }

  /** Adds to the record of the current ring, if there is one, what was seen only after it had formed. */
  addObservations(observations: readonly MembershipObservation[]): void {
    if (this.#count > 0) this.#amend("observations", observations);
  }

  /**
   * Puts the records of earlier runs before those of this one, and numbers all anew. Trackers are not notified.
   * @param atStart is added to the first record of this run
   */
  restore(earlier: readonly string[], atStart: readonly MembershipObservation[]): void {
    const own = this.lines.map((line, index) =>
      index === 0 ? this.#withEvents(line, "observations", atStart) : line,
    );
    while (this.#count >= this.#oldest) this.#statistics.remove(keyOf(this.#count--), true);
    this.#bytes = 0;
    for (const line of [...earlier, ...own]) this.#append(line, { silent: true });
  }

  #append(line: string, { silent }: { readonly silent: boolean }): void {
    const value = stringValue(line);
    this.#count++;
    this.#bytes += value.bytes.length;
    this.#statistics.add(keyOf(this.#count), { type: "str", read: () => value }, silent);
    this.#forget();
  }

  #amend(list: EventList, events: readonly Event[]): void {
    this.#replace(this.#count, this.#withEvents(this.#line(this.#count), list, events));
    this.#forget();
  }

  #line(number: number): string {
    return textOf(this.#statistics.get(keyOf(number))!);
  }

  #replace(number: number, line: string): void {
    const key = keyOf(number);
    const value = stringValue(line);
    this.#bytes += value.bytes.length - this.#statistics.get(key)!.bytes.length;
    this.#statistics.add(key, { type: "str", read: () => value }, true);
  }

  #withEvents(line: string, list: EventList, events: readonly Event[]): string {
    if (events.length === 0) return line;
    const record: Partial<Record<EventList, readonly Event[]>> = JSON.parse(line);
    const all = [...(record[list] ?? [])];
    for (const event of events) {
      const ofKind = all.filter(({ kind }) => kind === event.kind);
      if (ofKind.length >= EVENTS_MAX[list]) all.splice(all.indexOf(ofKind[0]!), 1);
      all.push({ time: this.#time(), ...event });
    }
    return JSON.stringify({ ...record, [list]: all });
  }

  /** Drops the oldest records until the limits are met. The latest record is always kept. */
  #forget(): void {
    const { changes, bytes } = this.#bounds;
    while (this.#oldest < this.#count && (this.#count - this.#oldest >= changes || this.#bytes > bytes)) {
      const [next] = linesFrom([this.#line(this.#oldest), this.#line(this.#oldest + 1)], 1);
      const key = keyOf(this.#oldest++);
      this.#replace(this.#oldest, next!);
      this.#bytes -= this.#statistics.get(key)!.bytes.length;
      this.#statistics.remove(key);
    }
  }
}

function keyOf(number: number): string {
  return `stats.membership.${String(number).padStart(KEY_DIGITS, "0")}`;
}
