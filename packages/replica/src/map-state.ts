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

/** An update, or a key and the value to set. Most writes are such pairs, which are much cheaper to parse. */
export type MapCommand<Value> = MapUpdate<Value> | [key: string, value: Value];

/** The entries of a map and their expiry times. */
export class MapState<Value> {
  readonly values = new Map<string, Value>();
  /** The expiry times of keys, in milliseconds since 1970. They are compared with `Place.timeMs`. */
  readonly ends = new Map<string, number>();
  /** No key expires before this time. */
  nextEndMs = Number.POSITIVE_INFINITY;

  /** Stores a value. @param endMs the time at which it expires, or null if it never does */
  set(key: string, value: Value, endMs: number | null): void {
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
  expire(nowMs: number, told: (key: string, was: Value) => void): void {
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
export function mapMachine<Value>(
  tell: (change: MapChange<Value>) => void,
): StateMachine<MapState<Value>, MapCommand<Value>, boolean> {
  let current = new MapState<Value>();
  const expired = (key: string, was: Value) => tell({ type: "expire", key, was });
  const put = (state: MapState<Value>, key: string, value: Value, endMs: number | null) => {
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
        if (JSON.stringify(state.values.get(key) ?? null) !== JSON.stringify(value)) return false;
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
    // Values are replaced and never modified, so copying the references is enough.
    snapshot: ({ values, ends }) => itemsOf([...values.keys()], [...values.values()], new Map(ends)),
    stableSnapshot: true,
    restore: (items: Iterable<readonly [string, Value, number?]>) => {
      const before = current;
      current = new MapState();
      for (const [key, value, endMs = null] of items) current.set(key, value, endMs);
      for (const [key, was] of before.values)
        if (!current.values.has(key)) tell({ type: "delete", key, was });
      for (const [key, value] of current.values) {
        const was = before.values.get(key);
        if (was === undefined || JSON.stringify(was) !== JSON.stringify(value))
          tell({ type: "set", key, value, was });
      }
      return current;
    },
    version: "map 1",
  };
}

function* itemsOf(keys: readonly string[], values: readonly unknown[], ends: ReadonlyMap<string, number>) {
  for (let i = 0; i < keys.length; i++) {
    const endMs = ends.size === 0 ? undefined : ends.get(keys[i]!);
    yield endMs === undefined ? [keys[i], values[i]] : [keys[i], values[i], endMs];
  }
}
