import { EventEmitter } from "node:events";
import type { Cluster } from "@corosync/client";
import { checkOptions } from "@corosync/support";
import { STORE_OPTIONS, type Store, StoreMap, type StoreOptions } from "./store-map.ts";

/** An entry of `KeyvStore.setMany`. */
export interface KeyvEntry {
  readonly key: string;
  readonly value: unknown;
  /** The time to live in milliseconds. By default the entry does not expire. */
  readonly ttl?: number | undefined;
}

/**
 * A store for Keyv 5 and 6. Every read sees the writes that any instance has completed. Keyv sets the store's
 * namespace, so each Keyv object needs a store of its own.
 *
 * Keyv 5 puts the namespace before each key and Keyv 6 does not. The store keeps keys as it gets them, under a prefix
 * of its own, which is right for both. Keyv 6 leaves namespaces to a store only if it has all these methods as `async`.
 */
export class KeyvStore extends EventEmitter implements Store {
  /** Set by Keyv. */
  namespace?: string;
  /** Keyv 5 offers `iterator` only for the dialects on a list of its own, and does nothing else with this one. */
  readonly opts = { dialect: "etcd", url: "" };
  readonly #map: StoreMap<unknown>;

  /** The same as `keyvStore`, for code that cannot await. */
  constructor(cluster: Cluster, options: StoreOptions = {}) {
    super();
    checkOptions(options, STORE_OPTIONS);
    this.#map = new StoreMap(cluster, "keyv", { ...options, evict: options.evict ?? true });
  }

  /** Returns a key's value, or undefined. */
  async get<Value>(key: string): Promise<Value | undefined> {
    return (await this.getMany<Value>([key]))[0];
  }

  /** Returns the values of several keys. */
  async getMany<Value>(keys: readonly string[]): Promise<(Value | undefined)[]> {
    const prefix = this.#prefix;
    return await this.#map.read((map) => keys.map((key) => map.get(prefix + key) as Value | undefined));
  }

  /** Whether a key exists. */
  async has(key: string): Promise<boolean> {
    return (await this.hasMany([key]))[0]!;
  }

  /** Whether each of the keys exists. */
  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    const prefix = this.#prefix;
    return await this.#map.read((map) => keys.map((key) => map.has(prefix + key)));
  }

  /** Sets a key. @param ttl the time to live in milliseconds @returns true */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    const stored = this.#prefix + key;
    const ttlMs = typeof ttl === "number" && ttl !== Number.POSITIVE_INFINITY ? Math.max(0, ttl) : null;
    await this.#map.request((map, limit) => map.set(stored, value, { ...limit, ttlMs }));
    return true;
  }

  /** Sets several keys, not atomically. @returns true for each */
  async setMany(entries: readonly KeyvEntry[]): Promise<boolean[]> {
    return await Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)));
  }

  /** Deletes a key. @returns whether it existed */
  async delete(key: string): Promise<boolean> {
    const stored = this.#prefix + key;
    return await this.#map.request((map, limit) => map.delete(stored, limit));
  }

  /**
   * Deletes several keys, not atomically.
   * @returns whether they existed: one answer if it is the same for all, as Keyv 5 expects, and otherwise one for each.
   *   Keyv 6 understands both.
   */
  async deleteMany(keys: readonly string[]): Promise<boolean | boolean[]> {
    const existed = await Promise.all(keys.map((key) => this.delete(key)));
    return existed.includes(true) && existed.includes(false) ? existed : !existed.includes(false);
  }

  /** Deletes the keys of this namespace. */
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

  /** The same as `close`, under Keyv's name. */
  async disconnect(): Promise<void> {
    await this.close();
  }

  /** Resolves when the store has its data and a majority answers. @throws the errors of a request */
  ready(): Promise<void> {
    return this.#map.ready();
  }

  /** Closes this store. Its data stays with the other instances and on disk. */
  close(): Promise<void> {
    return this.#map.close();
  }

  /** In quotes, no namespace is the beginning of another. */
  get #prefix(): string {
    return JSON.stringify(this.namespace ?? "");
  }
}

/**
 * Opens a store for Keyv. It does not wait for other instances.
 * @throws TypeError for an invalid option
 */
export async function keyvStore(cluster: Cluster, options?: StoreOptions): Promise<KeyvStore> {
  return new KeyvStore(cluster, options);
}
