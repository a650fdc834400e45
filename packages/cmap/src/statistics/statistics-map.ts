import type { CsErrorName } from "@corosync/engine";
import type { IcmapChange, IcmapType, IcmapValue } from "@corosync/icmap";
import { bigValue, numberValue, SortedMap, TrackerIndex } from "@corosync/icmap/internal";
import type { ClientMap, KeyShape } from "../engine/client-map.ts";
import { TRACK } from "../protocol/message-ids.ts";

/** The interval at which the values of tracked keys are polled, in ms (spec quorum 4.5). */
const POLL_INTERVAL_MS = 1500;
const CLEAR_PREFIX = "stats.clear.";
/** Matches the family of a key, such as `stats.replay`, unless it is a family that C Corosync has. */
const ADDED_FAMILY = /^stats\.(?!(?:ipcs|knet|pg|schedmiss|srp)\.)[^.]+/;
const SUBJECTS = ["knet", "ipc", "totem", "schedmiss"] as const;

/** A group of statistics counters that a client can reset by setting a key under `stats.clear.`. */
export type ClearSubject = (typeof SUBJECTS)[number];

/** An entry of the statistics map. Its value is computed each time that it is read. */
export interface Statistic {
  readonly type: IcmapType;
  /** Returns the current value. */
  read(): IcmapValue;
}

interface Tracker {
  /** Increases with each new tracker. C notifies the newest tracker first. */
  readonly serial: number;
  readonly key: string;
  readonly listener: (change: IcmapChange) => void;
  /** The last value seen, if the key is polled. */
  last: Uint8Array | null;
}

type SetTimer = (ms: number, expired: () => void) => () => void;

/**
 * The statistics map, which clients select as `stats` (spec quorum 4.5, 5.2). A key exists for as long as the object
 * that it describes, such as a link or a client connection. Clients cannot change the map, except to reset counters.
 *
 * Exporters that were written for C list the whole map, and can fail on a family of keys that C lacks. Such a family is
 * therefore listed and tracked only if the prefix names it: `stats.replay` finds `stats.replay.rx_refused`, but `stats.`
 * does not. Every key can be read by its name.
 */
export class StatisticsMap implements ClientMap {
  readonly #statistics = new SortedMap<Statistic>();
  readonly #clears: (readonly [ClearSubject, () => void])[] = [];
  readonly #trackers = { add: new TrackerIndex<Tracker>(), delete: new TrackerIndex<Tracker>() };
  /** The trackers that ask for modifications of one key, oldest first. C notifies every tracker of the key. */
  readonly #polled = new Set<Tracker>();
  #lastSerial = 0;
  #setTimer: SetTimer = () => () => undefined;
  #pollScheduled = false;

  /** Supplies the timer with which the values of tracked keys are polled. Called when the cmap service starts. */
  start(setTimer: SetTimer): void {
    this.#setTimer = setTimer;
  }

  /**
   * Adds a key to the map.
   *
   * @param silent if true, clients that track the key are not notified. C Corosync adds its `schedmiss` keys that way.
   */
  add(key: string, statistic: Statistic, silent = false): void {
    this.#statistics.set(key, statistic);
    if (!silent) this.#notify("add", key, statistic);
  }

  /**
   * Removes a key. Unless `silent` is true, the key's value is read one last time, to notify the clients that track it.
   */
  remove(key: string, silent = false): void {
    const statistic = this.#statistics.get(key);
    if (statistic === undefined) return;
    if (!silent) this.#notify("delete", key, statistic);
    this.#statistics.delete(key);
  }

  /** Registers `work` to be called when a client resets the counters of the group `subject`. */
  onClear(subject: ClearSubject, work: () => void): void {
    this.#clears.push([subject, work]);
  }

  /** Returns the current value of a key. */
  get(key: string): IcmapValue | undefined {
    return this.#statistics.get(key)?.read();
  }

  /**
   * Returns the type and length of a key's value, or undefined if the key does not exist. As in C Corosync, the length
   * of a string is reported as 0.
   */
  shape(key: string): KeyShape | undefined {
    const statistic = this.#statistics.get(key);
    if (statistic === undefined) return undefined;
    const { type } = statistic;
    return { type, length: type === "str" ? 0 : statistic.read().bytes.length };
  }

  /**
   * Handles a client's attempt to set a key. A key under `stats.clear.`, such as `stats.clear.knet`, resets that group
   * of counters, whatever the value. For any other key, an error code is returned.
   */
  set(key: string): CsErrorName | null {
    if (!key.startsWith(CLEAR_PREFIX)) return "CS_ERR_ACCESS";
    const word = key.slice(CLEAR_PREFIX.length);
    const subjects = word.startsWith("all") ? SUBJECTS : SUBJECTS.filter((name) => word.startsWith(name));
    if (subjects.length === 0) return "CS_ERR_NOT_SUPPORTED";
    const cleared = new Set<ClearSubject>(subjects);
    // As in C, clearing knet clears totem, too.
    if (cleared.has("knet")) cleared.add("totem");
    for (const [subject, work] of this.#clears) if (cleared.has(subject)) work();
    return null;
  }

  /** Always returns an error, because clients cannot delete statistics. */
  delete(key: string): CsErrorName {
    return key.startsWith(CLEAR_PREFIX) ? "CS_ERR_NOT_SUPPORTED" : "CS_ERR_ACCESS";
  }

  /** Always returns an error, because clients cannot adjust statistics. */
  adjust(key: string): CsErrorName {
    return this.delete(key);
  }

  /** Returns the keys that `nextKey` finds for `prefix`, in order. */
  keys(prefix: string): string[] {
    const keys: string[] = [];
    for (let key = this.nextKey(prefix, null); key !== undefined; key = this.nextKey(prefix, key))
      keys.push(key);
    return keys;
  }

  /**
   * Returns the first key after `after` that begins with `prefix`, or undefined if there is none. A family that C
   * Corosync lacks is skipped unless `prefix` names the family.
   */
  nextKey(prefix: string, after: string | null): string | undefined {
    const key = this.#statistics.next(prefix, after);
    const skipped = key === undefined ? undefined : hiddenFamily(key, prefix);
    // "/" is the character after ".", so the next key is the first one behind the family.
    return skipped === undefined ? key : this.nextKey(prefix, `${skipped}/`);
  }

  /**
   * Calls `listener` when keys are added or deleted, or when the value of a single key changes. Returns a function that
   * ends the tracking, or an error code.
   */
  track(
    key: string | null,
    type: number,
    listener: (change: IcmapChange) => void,
  ): (() => void) | CsErrorName {
    const both = TRACK.add | TRACK.delete;
    const isPrefix = (type & TRACK.prefix) !== 0;
    if (isPrefix && (type & both) !== both) return "CS_ERR_NOT_SUPPORTED";
    // A tracker without a key matches nothing unless it is a prefix tracker.
    if (key === null && !isPrefix) return () => undefined;
    const tracker: Tracker = { serial: ++this.#lastSerial, key: key ?? "", listener, last: null };
    if (!isPrefix && (type & TRACK.modify) !== 0) {
      tracker.last = this.get(tracker.key)?.bytes ?? null;
      this.#polled.add(tracker);
      this.#schedulePoll();
    }
    const events = (["add", "delete"] as const).filter((event) => (type & TRACK[event]) !== 0);
    for (const event of events) this.#trackers[event].add(tracker.key, isPrefix, tracker);
    return () => {
      this.#polled.delete(tracker);
      for (const event of events) this.#trackers[event].remove(tracker.key, isPrefix, tracker);
    };
  }

  #notify(event: "add" | "delete", key: string, statistic: Statistic): void {
    let change: IcmapChange | null = null;
    for (const tracker of this.#trackers[event].matching(key).sort((a, b) => b.serial - a.serial)) {
      if (hiddenFamily(key, tracker.key) !== undefined) continue;
      // As in C, the current value is reported as both the old and the new one.
      const value = statistic.read();
      change ??= { event, key, new: value, old: value };
      tracker.listener(change);
    }
  }

  #schedulePoll(): void {
    if (this.#pollScheduled) return;
    this.#pollScheduled = true;
    this.#setTimer(POLL_INTERVAL_MS, () => {
      this.#pollScheduled = false;
      this.#poll();
    });
  }

  #poll(): void {
    for (const tracker of [...this.#polled].reverse()) {
      this.#schedulePoll();
      const { key } = tracker;
      const value = this.get(key);
      if (value === undefined || sameBytes(value.bytes, tracker.last)) continue;
      tracker.last = value.bytes;
      tracker.listener({ event: "modify", key, new: value, old: value });
    }
  }
}

/** Returns the family of `key` if C Corosync lacks that family and `prefix` does not name it. */
function hiddenFamily(key: string, prefix: string): string | undefined {
  const family = ADDED_FAMILY.exec(key)?.[0];
  return family === undefined || prefix.startsWith(family) ? undefined : family;
}

function sameBytes(a: Uint8Array, b: Uint8Array | null): boolean {
  return b !== null && a.length === b.length && a.every((byte, i) => byte === b[i]);
}

/** Makes a statistic from a JavaScript number. Fractions, which averages may have, are truncated. */
export function count(type: "u64" | "u32" | "u8" | "i32", read: () => number): Statistic {
  if (type === "u64") return { type, read: () => bigValue(type, BigInt(Math.trunc(read()))) };
  return { type, read: () => numberValue(type, Math.trunc(read())) };
}
