/**
 * Limits the room that the counters of rate limiters take in the store.
 *
 * Any visitor can add counters, and a counter must not be evicted, because that would unblock its key. So the size of a
 * counter is bounded by hashing long keys, and the number of counters is bounded by refusing new keys.
 *
 * Each instance counts the counters in its own copy, which lacks the writes that are still on their way. An instance
 * therefore has at most its share of the free room on the way. For example, with room for 90 more counters and three
 * instances, an instance creates at most 30 counters at once. Even if the writes of some instances are delayed while
 * other instances fill the room, the total is at most about twice the maximum.
 */
import { hash } from "node:crypto";
import type { Cluster } from "@corosync/client";
import { type ReplicatedMap, StoreFullError, type WaitOptions } from "@corosync/replica";

type Counters = ReplicatedMap<number>;

/** The longest key that is stored as it is. A counter with such a key takes less than 512 bytes of the store. */
const KEY_LENGTH_MAX = 64;
/** By default there may be one counter for this many bytes of the store's limit. */
const LIMIT_BYTES_PER_COUNTER = 4 * 512;
/** How long a count of the counters is used as an estimate. */
const ESTIMATE_MS = 10;

const quotas = new WeakMap<Cluster, CounterQuota>();

/** Returns the key under which the map has, or will have, the counter of a limiter's key. */
export function storedKey(map: Counters, key: string): string {
  if (!(key.length > KEY_LENGTH_MAX)) return key;
  // UTF-8 would turn different lone surrogates into the same bytes. The result is longer than any key that is not hashed.
  const hashed = `#${hash("sha256", Buffer.from(key, "utf16le"))}`;
  // A counter that an earlier release has stored under a long key counts until it expires.
  return map.has(key) && !map.has(hashed) ? key : hashed;
}

/** The room that all limiters of one program share, whatever their `name`. */
export class CounterQuota {
  /** For each map of counters, the keys that this program may be creating. */
  readonly #creating = new Map<Counters, Set<string>>();
  /** The last count, plus the counters that may have been created since. */
  #estimate = 0;
  #countedMs = Number.NEGATIVE_INFINITY;

  static of(cluster: Cluster): CounterQuota {
    return quotas.getOrInsertComputed(cluster, () => new CounterQuota());
  }

  /**
   * Runs a write to a counter, if the counter exists or there is room for it.
   * @throws StoreFullError otherwise; the errors of `sync` and of the write
   */
  async admit<Result>(
    map: Counters,
    key: string,
    maxCounters: number | undefined,
    limit: WaitOptions,
    write: () => Promise<Result>,
  ): Promise<Result> {
    const creating = this.#creating.getOrInsertComputed(map, () => {
      this.#countedMs = Number.NEGATIVE_INFINITY;
      return new Set();
    });
    const max = maxCounters ?? Math.floor(map.replicated.usage.limitBytes / LIMIT_BYTES_PER_COUNTER);
    const instances = Math.max(1, map.replicated.members.length);
    if (performance.now() - this.#countedMs > ESTIMATE_MS) this.#count(instances);
    // Far from the limit, a write needs no query of the database.
    for (let isCurrent = false; this.#estimate >= max / 2; isCurrent = true) {
      if (creating.has(key) || map.has(key)) return await write();
      if (this.#count(instances) < max) break;
      if (isCurrent)
        throw new StoreFullError(
          "rate limiter",
          `A new key was refused, because the rate limiters have reached their limit of ${max} counters. Wait until counters expire, or raise the option maxCounters.`,
        );
      // Another instance may just have created this counter, or deleted other counters.
      await map.sync(limit);
    }
    if (creating.has(key)) return await write();
    creating.add(key);
    this.#estimate += instances;
    try {
      return await write();
    } finally {
      creating.delete(key);
    }
  }

  /** Assumes that every instance is creating as many counters as this instance. */
  #count(instances: number): number {
    let count = 0;
    for (const [map, creating] of this.#creating)
      if (map.replicated.readOnlyReason?.code === "stopped") this.#creating.delete(map);
      else count += map.size + instances * creating.size;
    this.#countedMs = performance.now();
    this.#estimate = count;
    return count;
  }
}
