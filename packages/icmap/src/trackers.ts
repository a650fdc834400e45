import type { IcmapValue } from "./icmap-value.ts";
import { TrackerIndex } from "./tracker-index.ts";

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
  readonly #byEvent: Readonly<Record<ChangeEvent, TrackerIndex<Tracker>>> = {
    add: new TrackerIndex(),
    modify: new TrackerIndex(),
    delete: new TrackerIndex(),
  };

  /** Returns a number that increases whenever a tracker of this event is added or removed. */
  generation(event: ChangeEvent): number {
    return this.#byEvent[event].generation;
  }

  /** Adds a tracker, and returns a function that removes it. */
  add(key: string, events: TrackedEvents, listener: ChangeListener): () => void {
    const tracker: Tracker = { listener, active: true };
    const isPrefix = events.prefix === true;
    const of = (["add", "modify", "delete"] as const).filter((event) => events[event] === true);
    for (const event of of) this.#byEvent[event].add(key, isPrefix, tracker);
    return () => {
      tracker.active = false;
      for (const event of of) this.#byEvent[event].remove(key, isPrefix, tracker);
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
