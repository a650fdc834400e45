import type { StateMachine } from "./application.ts";

/** A change to a map. `was` is the previous value, if there was one. */
export type MapChange<Value> =
  | { readonly type: "set"; readonly key: string; readonly value: Value; readonly was: Value | undefined }
  | { readonly type: "delete" | "expire"; readonly key: string; readonly was: Value };

/** An atomic update: either all of its changes are made, or none. */
export interface MapUpdate<Value> {
  /** The values that keys must have for the update to be made. Null means that the key must be absent. */
  readonly expect?: Readonly<Record<string, Value | null | undefined>>;
  readonly set?: Readonly<Record<string, Value>>;
  readonly delete?: readonly string[];
  /** The number of milliseconds after which the keys in `set` expire, unless they are set again. */
  readonly ttlMs?: number;
}

/** An update, or a key and the value to set, which is cheaper to parse. All values are JSON texts. */
export type MapCommand = MapUpdate<string> | [key: string, value: string];

/** Keys in a snapshot. Those that expire come with their time. */
type Keys = readonly (string | readonly [key: string, endMs: number])[];
const KEYS_IN_ITEM = 1000;

/**
 * The entries of a map and their expiry times. Values are kept as JSON texts, which take less memory than objects, go
 * to a joining member without being parsed, and cannot be modified by a reader.
 */
export class MapState {
  readonly values = new Map<string, string>();
  /** The expiry times of keys, in milliseconds since 1970. They are compared with `Place.timeMs`. */
  readonly ends = new Map<string, number>();
  /** No key expires before this time. */
  nextEndMs = Number.POSITIVE_INFINITY;

  /** Stores a value. @param endMs the time at which it expires, or null if it never does */
  set(key: string, value: string, endMs: number | null): void {
    this.values.set(key, value);
    if (endMs === null) this.ends.delete(key);
    else this.ends.set(key, endMs);
    this.nextEndMs = Math.min(this.nextEndMs, endMs ?? Number.POSITIVE_INFINITY);
  }

  /** Removes a key, if it is there. */
  delete(key: string): void {
    this.values.delete(key);
    this.ends.delete(key);
  }

  /** Deletes the entries that have expired, and calls `told` for each. */
  expire(nowMs: number, told: (key: string, was: string) => void): void {
    if (nowMs < this.nextEndMs) return;
    this.nextEndMs = Number.POSITIVE_INFINITY;
    for (const [key, endMs] of this.ends)
      if (endMs > nowMs) this.nextEndMs = Math.min(this.nextEndMs, endMs);
      else {
        told(key, this.values.get(key)!);
        this.delete(key);
      }
  }
}

/**
 * Creates the state machine of a map. Its `apply` returns whether the update was made.
 * @param tell is called for each change to the local copy, in order, including changes caused by restoring a snapshot
 */
export function mapMachine(
  tell: (change: MapChange<string>) => void,
): StateMachine<MapState, MapCommand, boolean> {
  let current = new MapState();
  const expired = (key: string, was: string) => tell({ type: "expire", key, was });
  const put = (state: MapState, key: string, value: string, endMs: number | null) => {
    const was = state.values.get(key);
    state.set(key, value, endMs);
    tell({ type: "set", key, value, was });
  };
  return {
    initial: () => current,
    apply: (state, update, { timeMs }) => {
      state.expire(timeMs, expired);
      if (Array.isArray(update)) {
        put(state, update[0], update[1], null);
        return true;
      }
      const { expect = {}, set = {}, delete: deleted = [], ttlMs } = update;
      for (const [key, value] of Object.entries(expect))
        if ((state.values.get(key) ?? "null") !== value) return false;
      for (const key of deleted) {
        const was = state.values.get(key);
        if (was === undefined) continue;
        state.delete(key);
        tell({ type: "delete", key, was });
      }
      for (const [key, value] of Object.entries(set))
        put(state, key, value, ttlMs === undefined ? null : timeMs + ttlMs);
      return true;
    },
    snapshot: ({ values, ends }) => itemsOf([...values.keys()], [...values.values()], new Map(ends)),
    stableSnapshot: true,
    restore: (items: Iterable<Keys | string>) => {
      const before = current;
      current = new MapState();
      let keys: Keys = [];
      let next = 0;
      for (const item of items)
        if (typeof item !== "string") [keys, next] = [item, 0];
        else {
          const key = keys[next++]!;
          if (typeof key === "string") current.values.set(key, item);
          else current.set(key[0], item, key[1]);
        }
      for (const [key, was] of before.values)
        if (!current.values.has(key)) tell({ type: "delete", key, was });
      for (const [key, value] of current.values) {
        const was = before.values.get(key);
        if (was !== value) tell({ type: "set", key, value, was });
      }
      return current;
    },
    version: "map 2",
  };
}

/** Lists some keys as one item, then each of their values as an item, and so on. */
function* itemsOf(keys: readonly string[], values: readonly string[], ends: ReadonlyMap<string, number>) {
  for (let first = 0; first < keys.length; first += KEYS_IN_ITEM) {
    const some = keys.slice(first, first + KEYS_IN_ITEM);
    yield some.map((key) => (ends.has(key) ? ([key, ends.get(key)!] as const) : key)) satisfies Keys;
    yield* values.slice(first, first + KEYS_IN_ITEM);
  }
}
