import type { IcmapValue } from "./icmap-value.ts";

/**
 * Describes one change of a key. `old` is null if the key was added or a counter was incremented. `new` is null if the
 * key was deleted.
 */
export interface IcmapChange {
  readonly event: "add" | "modify" | "delete";
  readonly key: string;
  readonly new: IcmapValue | null;
  readonly old: IcmapValue | null;
}

/** Selects the kinds of changes for which `Icmap.track` calls its listener. */
export interface TrackedEvents {
  readonly add?: boolean;
  readonly modify?: boolean;
  readonly delete?: boolean;
  /** If true, all keys that begin with the given key are tracked. The empty prefix matches every key. */
  readonly prefix?: boolean;
}

/** Called synchronously when a tracked key is added, modified or deleted. */
export type ChangeListener = (change: IcmapChange) => void;

interface Tracker {
  readonly events: TrackedEvents;
  readonly listener: ChangeListener;
  active: boolean;
}

type ChangeEvent = IcmapChange["event"];

/**
 * The trackers (change listeners) of a map. For each change, they are called in this order
 * (spec services-quorum-cmap-cfg 4.3):
 *
 * 1. Trackers of the exact key, newest first.
 * 2. Trackers of prefixes, from the longest prefix to the shortest. Trackers of the same prefix are called oldest
 *    first.
 * 3. Trackers of all keys, newest first.
 */
export class Trackers {
  /** Kept separate by event, so that tracking new keys does not slow down the daemon's counters. */
  readonly #byEvent: Readonly<Record<ChangeEvent, EventTrackers>> = {
    add: new EventTrackers(),
    modify: new EventTrackers(),
    delete: new EventTrackers(),
  };

  /** Returns a number that increases whenever a tracker of this event is added or removed. */
  generation(event: ChangeEvent): number {
    return this.#byEvent[event].generation;
  }

  /** Adds a tracker, and returns a function that removes it. */
  add(key: string, events: TrackedEvents, listener: ChangeListener): () => void {
    const tracker: Tracker = { events, listener, active: true };
    const of = (["add", "modify", "delete"] as const).filter((event) => events[event] === true);
    for (const event of of) this.#byEvent[event].add(key, tracker);
    return () => {
      if (!tracker.active) return;
      tracker.active = false;
      for (const event of of) this.#byEvent[event].remove(key, tracker);
    };
  }

  /**
   * Returns true if any tracker matches this event and key. The result remains valid until `generation(event)` changes.
   */
  match(event: ChangeEvent, key: string): boolean {
    return this.#byEvent[event].matching(key).length > 0;
  }

  /** Notifies all trackers that match the change. */
  notify(change: IcmapChange): void {
    // A listener may add or remove trackers, including its own. Those trackers are not notified of this change.
    for (const tracker of this.#byEvent[change.event].matching(change.key))
      if (tracker.active) tracker.listener(change);
  }
}

/** The trackers that are notified of one kind of change. */
class EventTrackers {
  /** The trackers of each key or prefix, oldest first. */
  readonly #tracked = new Map<string, Set<Tracker>>();
  /** How many trackers of prefixes there are, by the length of the prefix. */
  readonly #prefixCounts = new Map<number, number>();
  /** Lengths of all tracked prefixes, longest first. */
  #prefixLengths: readonly number[] = [];
  generation = 0;

  add(key: string, tracker: Tracker): void {
    const tracked = this.#tracked.get(key) ?? new Set();
    this.#tracked.set(key, tracked.add(tracker));
    this.generation++;
    if (tracker.events.prefix === true) this.#countPrefix(key.length, 1);
  }

  remove(key: string, tracker: Tracker): void {
    this.generation++;
    const tracked = this.#tracked.get(key)!;
    tracked.delete(tracker);
    if (tracked.size === 0) this.#tracked.delete(key);
    if (tracker.events.prefix === true) this.#countPrefix(key.length, -1);
  }

  matching(key: string): Tracker[] {
    const matching: Tracker[] = [];
    if (key !== "") this.#collect(matching, key, false);
    for (const length of this.#prefixLengths) {
      if (length <= key.length)
        this.#collect(matching, length === key.length ? key : key.slice(0, length), true);
    }
    return matching;
  }

  /** Appends the trackers of `text`, taken either as a prefix or as an exact key. */
  #collect(matching: Tracker[], text: string, prefix: boolean): void {
    const tracked = this.#tracked.get(text);
    if (tracked === undefined) return;
    const found: Tracker[] = [];
    for (const tracker of tracked) if ((tracker.events.prefix === true) === prefix) found.push(tracker);
    if (!prefix || text === "") found.reverse();
    for (const tracker of found) matching.push(tracker);
  }

  /** Prefixes are counted by length, because clients may track thousands of them but with few distinct lengths. */
  #countPrefix(length: number, step: 1 | -1): void {
    const before = this.#prefixCounts.get(length) ?? 0;
    const count = before + step;
    if (count === 0) this.#prefixCounts.delete(length);
    else this.#prefixCounts.set(length, count);
    if (count === 0 || before === 0)
      this.#prefixLengths = [...this.#prefixCounts.keys()].sort((a, b) => b - a);
  }
}
