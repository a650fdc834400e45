import { EventEmitter } from "node:events";
import type { Cluster } from "@corosync/client";
import { checkOptions } from "@corosync/support";
import { emitWarning } from "@corosync/support/system";
import { STORE_OPTIONS, type Store, StoreMap, type StoreOptions } from "./store-map.ts";

/** The namespace of a Keyv object that was given none: "keyv" in Keyv 5, and none in Keyv 6. */
const DEFAULT_NAMESPACES: readonly string[] = ["keyv", ""];

/** A key and its value, as passed to `KeyvStore.setMany`. */
export interface KeyvEntry {
  readonly key: string;
  readonly value: unknown;
  /** The time to live in milliseconds. By default the entry does not expire. */
  readonly ttl?: number | undefined;
}

/**
 * A storage adapter for Keyv 5 and 6 whose entries are replicated to all instances of the cluster. Every read sees the
 * writes that any instance has completed. Keyv sets its namespace on the store, so each Keyv object needs a separate
 * store. A second Keyv object is refused with a TypeError.
 *
 * Keyv 5 prefixes each key with the namespace, and Keyv 6 does not. This store supports both versions by leaving the
 * keys as they are and adding its own namespace prefix. The methods are declared `async`, because Keyv 6 otherwise does
 * not leave the handling of namespaces to the store.
 */
export class KeyvStore extends EventEmitter implements Store {
  /**
   * Options that Keyv 5 reads. Keyv 5 provides `iterator` only if the store's dialect is on a built-in list, so this
   * store claims to be "etcd". The dialect has no other effect.
   */
  readonly opts = { dialect: "etcd", url: "" };
  readonly #map: StoreMap<unknown, KeyvStore>;
  readonly #hasName: boolean;
  #namespace: string | undefined;
  #hasKeyv = false;
  /** The number of listeners for `error` that do not come from a new Keyv object. */
  #knownListeners = 0;
  /** The default namespace in which this store has made a request. No other store may then use that namespace. */
  #claimed: string | undefined;
  #hasWarned = false;

  /** Creates the store synchronously, for code that cannot use `await`. Equivalent to calling `keyvStore`. */
  constructor(cluster: Cluster, options: StoreOptions = {}) {
    super();
    checkOptions(options, STORE_OPTIONS);
    const evict = options.evict ?? true;
    this.#map = new StoreMap<unknown, KeyvStore>(cluster, "keyv", { ...options, evict }, this);
    this.#hasName = options.name !== undefined;
  }

  /** The namespace of this store's keys. Keyv sets this property. */
  get namespace(): string | undefined {
    return this.#namespace;
  }

  set namespace(namespace: string | undefined) {
    // A new object of Keyv 5 adds a listener first. An object that only changes its namespace does not.
    const isNewKeyv = this.listenerCount("error") > this.#knownListeners;
    this.#knownListeners = this.listenerCount("error");
    if (isNewKeyv) this.#attachKeyv();
    this.#namespace = namespace;
  }

  /**
   * For Keyv 6 only, which reads this property once when it is given the store. An object of Keyv 6 without a namespace
   * never sets `namespace`, so only this read reveals a second object.
   */
  get capabilities(): undefined {
    this.#attachKeyv();
    this.#knownListeners = this.listenerCount("error") + 1;
    return undefined;
  }

  /** Returns the value of a key, or undefined if the key does not exist or has expired. */
  async get<Value>(key: string): Promise<Value | undefined> {
    return (await this.getMany<Value>([key]))[0];
  }

  /** Returns the values of several keys in the same order, with undefined for each key that does not exist. */
  async getMany<Value>(keys: readonly string[]): Promise<(Value | undefined)[]> {
    const prefix = this.#prefix;
    return await this.#map.read((map) => keys.map((key) => map.get(prefix + key) as Value | undefined));
  }

  /** Returns true if the key exists. */
  async has(key: string): Promise<boolean> {
    return (await this.hasMany([key]))[0]!;
  }

  /** Returns one boolean for each key, which is true if that key exists. */
  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    const prefix = this.#prefix;
    return await this.#map.read((map) => keys.map((key) => map.has(prefix + key)));
  }

  /**
   * Sets the value of a key.
   * @param ttl the time to live, in milliseconds. By default the entry does not expire.
   * @returns always true; a failure rejects the promise
   */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    const stored = this.#prefix + key;
    const ttlMs = typeof ttl === "number" && ttl !== Number.POSITIVE_INFINITY ? Math.max(0, ttl) : null;
    await this.#map.request((map, limit) => map.set(stored, value, { ...limit, ttlMs }));
    return true;
  }

  /**
   * Sets several keys. The operation is not atomic.
   * @returns true for each entry; a failure rejects the promise
   */
  async setMany(entries: readonly KeyvEntry[]): Promise<boolean[]> {
    return await Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)));
  }

  /**
   * Deletes a key.
   * @returns true if the key existed
   */
  async delete(key: string): Promise<boolean> {
    const stored = this.#prefix + key;
    return await this.#map.request((map, limit) => map.delete(stored, limit));
  }

  /**
   * Deletes several keys. The operation is not atomic.
   * @returns true if all keys existed, or false if none did, as Keyv 5 expects. If only some keys existed, an array
   *   with one boolean for each key. Keyv 6 accepts both forms.
   */
  async deleteMany(keys: readonly string[]): Promise<boolean | boolean[]> {
    const existed = await Promise.all(keys.map((key) => this.delete(key)));
    return existed.includes(true) && existed.includes(false) ? existed : !existed.includes(false);
  }

  /** Deletes all keys in this store's namespace. */
  async clear(): Promise<void> {
    const prefix = this.#prefix;
    await this.#map.request((map, limit) => map.clear({ ...limit, prefix }));
  }

  /** Iterates over the keys and values of this namespace, in the order of the keys. */
  async *iterator<Value>(): AsyncGenerator<[string, Value], void, undefined> {
    const prefix = this.#prefix;
    for (const [key, value] of await this.#map.read((map) => map.entries(prefix)))
      yield [key.slice(prefix.length), value as Value];
  }

  /** Closes this store. This is Keyv's name for `close`. */
  async disconnect(): Promise<void> {
    await this.close();
  }

  /**
   * Resolves when this instance's copy of the entries is up to date and a majority of the nodes is responding. Calling
   * this method is optional, because every request waits for the same condition.
   * @throws NotAppliedError if `waitMs` elapses first; ClosedError if the store has stopped
   */
  ready(): Promise<void> {
    return this.#map.ready();
  }

  /**
   * Closes this Keyv store. The entries are not deleted: they remain on the other instances, and in this instance's
   * storage directory if it has one.
   */
  close(): Promise<void> {
    return this.#map.close();
  }

  #attachKeyv(): void {
    if (this.#hasKeyv)
      throw new TypeError(
        "This store already belongs to a Keyv object, and a second object would share its namespace. Call keyvStore once for each Keyv object.",
      );
    this.#hasKeyv = true;
  }

  /** In quotes, no namespace is the beginning of another. */
  get #prefix(): string {
    const namespace = this.#namespace ?? "";
    if (this.#hasKeyv && !this.#hasName && DEFAULT_NAMESPACES.includes(namespace))
      this.#checkSharing(namespace);
    return JSON.stringify(namespace);
  }

  /**
   * Refuses a request if another store has already made a request in the same default namespace. This cannot be checked
   * sooner, because libraries such as Cacheable set the namespace after they have created the Keyv object.
   */
  #checkSharing(namespace: string): void {
    if (this.#claimed === namespace || !this.#map.users.has(this)) return;
    if (!this.#map.users.values().some((store) => store.#claimed === namespace)) {
      this.#claimed = namespace;
      return;
    }
    const message =
      'This program has two Keyv objects without a namespace, which would share their entries. Give the second object its own namespace, or pass name: "default" to its keyvStore to share them.';
    // By default, Keyv 5 hides the errors of a store.
    if (!this.#hasWarned) emitWarning(message, "ReplicaWarning");
    this.#hasWarned = true;
    throw new TypeError(message);
  }
}

/**
 * Opens a storage adapter for Keyv whose entries are replicated to all instances of the cluster. Resolves without
 * waiting for the other instances; each request waits for a majority instead. When the cluster's store is full, the
 * least recently written entries are evicted, unless the option `evict` is false.
 *
 * Keyv 5 and 6 name their keys differently, and do not see each other's entries. Keyv also writes the expiry time into
 * each value, and checks it with the reader's wall clock. So, as with any store, an instance whose clock is ahead
 * deletes entries early.
 *
 * @throws TypeError if an option is invalid
 * @example
 * ```ts
 * import { keyvStore } from "@corosync/adapters/keyv";
 * import { openCluster } from "@corosync/embedded";
 * import Keyv from "keyv";
 *
 * const cluster = await openCluster({ stateDirectory: "/var/lib/web" });
 * const cache = new Keyv({ store: await keyvStore(cluster), namespace: "users" });
 * await cache.set("ada", { admin: true }, 60_000);
 * console.log(await cache.get("ada")); // { admin: true }
 * await cluster.close();
 * ```
 */
export async function keyvStore(cluster: Cluster, options?: StoreOptions): Promise<KeyvStore> {
  return new KeyvStore(cluster, options);
}
