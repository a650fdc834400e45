import type { Cluster } from "@corosync/client";
import { NotAppliedError, type ReplicatedMap, StoreFullError } from "@corosync/replica";
import { BOOLEAN, checkOptions, NOT_NEGATIVE, type OptionSchemas, STRING } from "@corosync/support";
import limiters, {
  type IRateLimiterStoreOptions,
  type RateLimiterRes,
  type RateLimiterStoreAbstract,
} from "rate-limiter-flexible";
import * as v from "valibot";
import { CounterQuota, storedKey } from "./counter-quota.ts";
import { STORE_OPTIONS, type Store, StoreMap, type StoreOptions } from "./store-map.ts";

/**
 * The options of `rateLimiter`: the usual options of rate-limiter-flexible, such as `points` and `duration`, together
 * with the `StoreOptions` that this package's adapters share.
 */
export interface RateLimiterOptions
  extends StoreOptions,
    Omit<IRateLimiterStoreOptions, "storeClient" | "storeType" | "dbName" | "tableName" | "tableCreated"> {
  /**
   * This limiter refuses a new key with a `StoreFullError` while the limiters of this program have this many counters
   * in total. Defaults to one counter for each 2 KiB of the store's limit, which is 524,288 counters for 1 GiB. That
   * many counters take less than a quarter of the store.
   */
  readonly maxCounters?: number;
  /**
   * If true, the counters are a cache, and `maxCounters` does not apply. When the store is full, the least recently
   * changed counters are evicted, which unblocks their keys. Defaults to false.
   */
  readonly evict?: boolean;
}

const OPTIONS: OptionSchemas<RateLimiterOptions> = {
  ...STORE_OPTIONS,
  maxCounters: v.message(v.pipe(v.number(), v.safeInteger(), v.minValue(1)), "a positive integer"),
  keyPrefix: STRING,
  points: v.number("a number"),
  duration: NOT_NEGATIVE,
  execEvenly: BOOLEAN,
  execEvenlyMinDelayMs: NOT_NEGATIVE,
  blockDuration: NOT_NEGATIVE,
  blockOnConsumed: NOT_NEGATIVE,
  inMemoryBlockOnConsumed: NOT_NEGATIVE,
  inMemoryBlockDuration: NOT_NEGATIVE,
  insuranceLimiter: v.message(v.object({ consume: v.function() }), "a rate limiter"),
};

/**
 * A rate-limiter-flexible limiter whose counters are shared by all instances of the cluster. `rateLimiter` returns this
 * type.
 */
export type RateLimiter = RateLimiterStoreAbstract & Store;

/** A key with its prefix. Without a prefix, the base class passes on a number as it is. */
type Key = string | number;

/** The state of a key. `ttlMs` is -1 if it never expires. */
interface Counter {
  readonly points: number;
  readonly ttlMs: number;
}

type Limits = Pick<RateLimiterStoreAbstract, "keyPrefix" | "points" | "duration">;

/** The method through which the base class passes a failed call to the insurance limiter. */
interface Insured {
  _handleError(
    error: unknown,
    method: string,
    resolve: (result: unknown) => void,
    reject: (reason: unknown) => void,
    parameters: [key: string, ...unknown[]],
  ): void;
}

/** The package declares the base class of its stores, but exports only classes that extend it. */
const StoreLimiter: new (options: IRateLimiterStoreOptions) => RateLimiterStoreAbstract & Insured =
  Object.getPrototypeOf(limiters.RateLimiterMemcache);

/** Implements the four methods that rate-limiter-flexible asks of a store. */
class ClusterRateLimiter extends StoreLimiter implements Store {
  readonly #map: StoreMap<number, Limits>;
  readonly #isInsured: boolean;
  /** Null if the counters are a cache, which gives way to other data. */
  readonly #quota: CounterQuota | null;
  readonly #maxCounters: number | undefined;

  constructor(cluster: Cluster, options: RateLimiterOptions) {
    checkOptions(options, OPTIONS);
    super({ ...options, storeClient: cluster });
    // An explicit false also turns an existing cache into an ordinary map.
    const { evict = false } = options;
    this.#map = new StoreMap<number, Limits>(
      cluster,
      "rate-limiter-flexible",
      { ...options, evict },
      this,
      (users) => checkPrefix(this, options.keyPrefix !== undefined, users),
    );
    this.#quota = evict ? null : CounterQuota.of(cluster);
    this.#maxCounters = options.maxCounters;
    this.#isInsured = options.insuranceLimiter !== undefined;
  }

  ready(): Promise<void> {
    return this.#map.ready();
  }

  close(): Promise<void> {
    return this.#map.close();
  }

  /** Adds points to a key, or replaces them and the expiry time. A duration of 0 or Infinity means for ever. */
  async _upsert(name: Key, given: number | string, durationMs: number, replaces = false): Promise<Counter> {
    const points = numberOf(given);
    const ttlMs = durationMs > 0 && Number.isFinite(durationMs) ? durationMs : null;
    return await this.#available().request((map, limit) => {
      const key = storedKey(map, String(name));
      const write = async () => {
        if (!replaces) {
          const sum = await map.increment(key, points, { ...limit, ttlMs });
          return { points: sum, ttlMs: counterOf(map, key)?.ttlMs ?? 0 };
        }
        await map.set(key, points, { ...limit, ttlMs });
        return { points, ttlMs: ttlMs ?? -1 };
      };
      return this.#quota?.admit(map, key, this.#maxCounters, limit, write) ?? write();
    });
  }

  async _get(name: Key): Promise<Counter | null> {
    return await this.#available().read((map) => counterOf(map, storedKey(map, String(name))));
  }

  async _delete(name: Key): Promise<boolean> {
    return await this.#available().request((map, limit) => map.delete(storedKey(map, String(name)), limit));
  }

  /**
   * Keeps a full store from letting requests pass. The insurance limiter is not asked, because it does not know the
   * counts. A key without remaining points gets its usual refusal, even if the store has no room for the higher count.
   * The insurance limiter does not hide an invalid argument either.
   */
  override _handleError(...call: Parameters<Insured["_handleError"]>): void {
    const [error, method, , reject, [key]] = call;
    if (error instanceof TypeError) reject(error);
    else if (!(error instanceof StoreFullError)) super._handleError(...call);
    else if (method !== "consume") reject(error);
    else
      this.get(key).then(
        (result) => reject(result?.remainingPoints === 0 ? result : error),
        () => reject(error),
      );
  }

  _getRateLimiterRes(
    _key: string,
    changedPoints: number | string,
    { points, ttlMs }: Counter,
  ): RateLimiterRes {
    return new limiters.RateLimiterRes(
      Math.max(0, this.points - points),
      ttlMs,
      points,
      points === Number(changedPoints),
    );
  }

  /** During a long outage the insurance limiter answers at once, instead of after `waitMs` for every request. */
  #available(): StoreMap<number, Limits> {
    if (this.#isInsured && this.#map.isUnavailable)
      throw new NotAppliedError("rate limiter", "The store is unavailable, because it has no majority.");
    return this.#map;
  }
}

/**
 * Refuses a limiter that could use the counters of another open limiter. For example, the key "ip:1" with the prefix
 * "login" is the same counter as the key "1" with the prefix "login:ip". Two limiters may share their counters only if
 * the second repeats the prefix and the limits of the first.
 */
function checkPrefix(limiter: Limits, isExplicit: boolean, others: ReadonlySet<Limits>): void {
  const startOf = ({ keyPrefix }: Limits) => keyPrefix && `${keyPrefix}:`;
  const own = startOf(limiter);
  const other = others
    .values()
    .find((each) => own.startsWith(startOf(each)) || startOf(each).startsWith(own));
  if (other === undefined) return;
  const { keyPrefix, points, duration } = other;
  const isSame =
    limiter.keyPrefix === keyPrefix && limiter.points === points && limiter.duration === duration;
  if (!isSame || !isExplicit)
    throw new TypeError(
      `A rate limiter with the keyPrefix "${limiter.keyPrefix}" would share counters with this program's limiter that has the keyPrefix "${keyPrefix}". Give the new limiter a keyPrefix that does not overlap, or its own name. To share the counters, pass the same keyPrefix, points and duration.`,
    );
}

/** As in the Redis store, points may be the digits of a header or an environment variable. */
function numberOf(points: number | string): number {
  const number = typeof points === "string" && /^\d+$/.test(points) ? Number(points) : points;
  if (typeof number === "number" && Number.isFinite(number)) return number;
  throw new TypeError(`points must be a finite number or a string of digits, but is "${points}"`);
}

function counterOf(map: ReplicatedMap<number>, key: string): Counter | null {
  const entry = map.getEntry(key);
  if (entry === undefined) return null;
  const { value, expiresAtMs } = entry;
  return {
    points: value,
    ttlMs: expiresAtMs === null ? -1 : Math.max(0, expiresAtMs - map.replicated.timeMs),
  };
}

/**
 * Opens a rate-limiter-flexible limiter that keeps one exact count per key across all instances of the cluster.
 * Resolves without waiting for the other instances; each request waits for a majority instead. A counter is kept until
 * its time is up. A request that cannot be counted, because the store is full or `maxCounters` is reached, fails with a
 * `StoreFullError`.
 *
 * A key is a string or a number. A key of more than 64 characters, including its prefix, is stored as a hash. Points
 * may also be a string of digits; other points are a TypeError, even with an insurance limiter. Instances that add keys
 * at the same moment can exceed `maxCounters`, at worst reaching about twice that number.
 *
 * @throws TypeError, or an Error from rate-limiter-flexible, if an option is invalid, or if the `keyPrefix` overlaps
 *   that of another limiter of this program
 * @example
 * ```ts
 * import { rateLimiter } from "@corosync/adapters/rate-limiter-flexible";
 * import { openCluster } from "@corosync/embedded";
 *
 * const cluster = await openCluster({ stateDirectory: "/var/lib/web" });
 * const limiter = await rateLimiter(cluster, { keyPrefix: "login", points: 5, duration: 60 });
 * const result = await limiter.consume("ada"); // rejects from the sixth call within 60 seconds
 * console.log(result.remainingPoints); // 4
 * await cluster.close();
 * ```
 */
export async function rateLimiter(cluster: Cluster, options: RateLimiterOptions): Promise<RateLimiter> {
  return new ClusterRateLimiter(cluster, options);
}
