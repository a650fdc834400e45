import type { Cluster } from "@corosync/client";
import type { CsError } from "@corosync/engine";
import { CLUSTER, EventStream } from "@corosync/engine/internal";
import { VALUES } from "@corosync/service/internal";
import { BOOLEAN, checkArgument, checkOptions, type OptionSchemas, SIGNAL, STRING } from "@corosync/support";
import * as v from "valibot";
import { decodeKey, dumpLines, type Entry, encodeKey, hasExpired } from "../store/entry.ts";
import { type Gap, type MapChange, sizeOfChange, WATCHERS } from "../store/store-messages.ts";
import { STORE_OPTIONS, type StoreOptions } from "../store/store-settings.ts";
import type { ClearResult, Operation, Ttl } from "../store/store-state.ts";
import { CheckedDump, type RestoreOptions } from "./checked-dump.ts";
import { DUMP_START, DumpChecksum, TTL_MS } from "./dump-format.ts";
import { Namespace, type Replication, type WriteOptions } from "./namespace.ts";
import { StoreClient } from "./store-client.ts";
import { ChangesLostError, OutcomeUnknownError, TooLargeError } from "./store-errors.ts";
import { serialize } from "./value-text.ts";
import { WAIT_OPTIONS, type WaitOptions } from "./wait-limit.ts";

/** The most keys that one update may name. Every member applies it in one step. */
const UPDATE_KEYS = 10_000;
/** How much may wait for a reader of changes. */
const UNREAD_BYTES = 16 * 1024 * 1024;

/** A value in a replicated map, together with its revision and expiry time. */
export interface MapEntry<Value> {
  readonly value: Value;
  /**
   * The revision of the value. Revisions come from one counter that increases whenever any value in the store is set,
   * so a key never has the same revision twice.
   */
  readonly revision: number;
  /**
   * The time at which the entry expires, in milliseconds since 1970 on the store's shared clock (`Replication.timeMs`).
   * Null if the entry never expires.
   */
  readonly expiresAtMs: number | null;
}

/**
 * The argument of `ReplicatedMap.update`: conditions, and the changes to make if all conditions hold. Either all
 * changes are made, or none.
 */
export interface MapUpdate<Value> {
  /**
   * The value that each listed key must have for the update to be applied. Values are compared in their serialized
   * form. Undefined means that the key must be absent.
   */
  readonly expect?: Readonly<Record<string, Value | undefined>>;
  /**
   * The revision that each listed key must have for the update to be applied. A revision of 0 means that the key must
   * be absent.
   */
  readonly expectRevision?: Readonly<Record<string, number>>;
  readonly set?: Readonly<Record<string, Value>>;
  readonly delete?: readonly string[];
  /**
   * The time to live of the keys in `set`, in milliseconds, or null if they should never expire. By default, each key
   * keeps its current expiry time.
   */
  readonly ttlMs?: number | null;
}

/** The options of `replicatedMap`. The `waitMs` given here is also the default for all later calls on the map. */
export interface MapOptions extends StoreOptions, WaitOptions {
  /**
   * If true, the map becomes a cache: when the store is full, a write evicts the cache entries that were least recently
   * set or touched. All members evict the same entries. The map remains a cache until a program opens it with
   * `evict: false`.
   */
  readonly evict?: boolean;
  /**
   * Whether to create the map if it does not exist. If false, opening a missing map fails with CS_ERR_NOT_EXIST.
   * Defaults to true.
   */
  readonly create?: boolean;
}

/** The options of `ReplicatedMap.changes`. */
export interface ChangesOptions {
  /** Reports only changes to keys that begin with this prefix. */
  readonly prefix?: string;
  /** Aborts the iteration, which then throws the signal's reason. */
  readonly signal?: AbortSignal;
}

/** The options of the `ReplicatedMap` methods that set the value of a key. */
export interface SetOptions extends WriteOptions {
  /**
   * The entry's time to live, in milliseconds, or null if the entry should never expire. The default depends on the
   * method.
   */
  readonly ttlMs?: number | null;
}

const FINITE = v.message(v.pipe(v.number(), v.finite()), "a finite number");
/** A Map or an array would pass for an object without keys. */
const BY_KEY = v.custom((value) => Object.prototype.toString.call(value) === "[object Object]", "an object");
const WRITE_OPTIONS: OptionSchemas<WriteOptions> = {
  ...WAIT_OPTIONS,
  lock: v.message(
    v.object({ name: v.string(), token: v.pipe(v.bigint(), v.minValue(0n)), held: v.boolean() }),
    "a lock",
  ),
};
const SET_OPTIONS: OptionSchemas<SetOptions> = { ...WRITE_OPTIONS, ttlMs: TTL_MS };
export const MAP_OPTIONS: OptionSchemas<MapOptions> = {
  ...STORE_OPTIONS,
  ...WAIT_OPTIONS,
  evict: BOOLEAN,
  create: BOOLEAN,
};
const UPDATE_FIELDS: OptionSchemas<MapUpdate<unknown>> = {
  expect: BY_KEY,
  expectRevision: BY_KEY,
  set: BY_KEY,
  delete: v.message(v.array(v.string()), "a list of keys"),
  ttlMs: TTL_MS,
};

type Watch = EventStream<MapChange<string>>;

/**
 * A key-value map that is replicated to every program that opens its store. Open a map with `replicatedMap`. Keys are
 * strings. Each read returns a new copy of the value, and no read returns an expired entry.
 *
 * Methods that write can throw `NotAppliedError`, `OutcomeUnknownError`, `StoreFullError`, `TooLargeError`,
 * `LockLostError` or `ClosedError`. They throw the signal's reason if the signal aborts before the write is sent. All
 * methods throw a TypeError for an unknown option or an argument of the wrong type.
 */
export class ReplicatedMap<Value> implements AsyncDisposable {
  /**
   * The replication status and events of the store that contains this map, such as whether the map is currently
   * writable.
   */
  readonly replicated: Replication;
  readonly #namespace: Namespace;
  readonly #name: string;
  readonly #watches = new Map<Watch, string>();
  readonly #counters: Int32Array;
  #error: CsError | null = null;

  private constructor(namespace: Namespace) {
    this.replicated = this.#namespace = namespace;
    this.#name = namespace.name;
    this.#counters = namespace.watch((change) => {
      for (const [watch, prefix] of this.#watches)
        if (typeof change === "string") this.#end(watch, this.#gapError(change));
        else if (change.key.startsWith(prefix)) watch.push(change);
    });
    void namespace.ended.then((error) => {
      this.#error = error;
      for (const watch of this.#watches.keys()) this.#end(watch, error);
    });
  }

  /** Opens a map. This is the implementation of `replicatedMap`, which programs should call instead. */
  static async open<Value>(
    cluster: Cluster,
    name: string,
    options: MapOptions,
  ): Promise<ReplicatedMap<Value>> {
    checkArgument("cluster", cluster, CLUSTER);
    checkArgument("name", name, STRING);
    checkOptions(options, MAP_OPTIONS);
    const { waitMs: _waitMs, signal: _signal, evict = null, create = true, ...storeOptions } = options;
    const namespace = new Namespace(StoreClient.of(cluster, storeOptions), `map:${name}`, options);
    const map = new ReplicatedMap<Value>(namespace);
    await namespace.open(options, evict, create);
    return map;
  }

  /** The number of entries in this program's local copy of the map, not counting expired entries. */
  get size(): number {
    return this.#namespace.query((reader, map) => reader.size(map, this.replicated.timeMs));
  }

  /**
   * Returns a key's value from the local copy, or undefined if the key does not exist.
   *
   * This method does not use the network, so the value may be stale: it may lack a write that another member has
   * already acknowledged. While this node is cut off, there is no limit on how stale the value is. Use `read` to get
   * the latest value. Another thread updates the local copy, so even two consecutive calls can return different values.
   */
  get(key: string): Value | undefined {
    return this.getEntry(key)?.value;
  }

  /**
   * Returns a key's value with its revision and expiry time, or undefined if the key does not exist. Like `get`, this
   * method reads the local copy, which may be stale.
   */
  getEntry(key: string): MapEntry<Value> | undefined {
    const entry = this.#live(key);
    return (
      entry && { value: parse(`${entry.value}`)!, revision: entry.revision, expiresAtMs: entry.expiresAtMs }
    );
  }

  /** Returns true if the key exists. Like `get`, this method reads the local copy, which may be stale. */
  has(key: string): boolean {
    return this.#live(key) !== undefined;
  }

  /**
   * Returns the latest value of a key, or undefined if the key does not exist. The read is linearizable: it sees every
   * write that any member had acknowledged before the call. Unlike `get`, this method needs a majority of the nodes.
   * @throws NotAppliedError if `waitMs` elapses; the signal's reason if the signal aborts
   */
  async read(key: string, options?: WaitOptions): Promise<Value | undefined> {
    checkArgument("key", key, STRING);
    const namespace = this.#namespace;
    await namespace.sync(options);
    const remaining = namespace.deadline(options);
    // A `touch` that is on its way could still prolong an entry that has expired by the clock. Once a command with a later
    // time has been applied, none can.
    for (let appliedMs = 0; ; appliedMs = await namespace.repeat(["expire", []], remaining())) {
      const entry = namespace.query((reader, map) => reader.entry(map, key));
      if (entry === undefined || hasExpired(entry, appliedMs)) return undefined;
      if (!hasExpired(entry, namespace.timeMs)) return parse(`${entry.value}`);
    }
  }

  /**
   * Brings the local copy up to date, so that `get` and iteration see every write that any member had acknowledged
   * before this call. Needs a majority of the nodes.
   * @throws NotAppliedError if `waitMs` elapses; the signal's reason if the signal aborts
   */
  sync(options?: WaitOptions): Promise<void> {
    return this.replicated.sync(options);
  }

  /**
   * Iterates over the keys in the local copy that begin with `prefix`, in sorted order. The keys are read in batches,
   * as with `entries`.
   */
  *keys(prefix = ""): Generator<string, void, undefined> {
    checkArgument("prefix", prefix, STRING);
    const namespace = this.#namespace;
    const start = encodeKey(prefix);
    for (let from: Buffer | null = start; from !== null;) {
      const first: Buffer = from;
      const [rows, next] = namespace.query((reader, map) => reader.keys(map, start, first));
      const { timeMs } = namespace;
      from = next;
      for (const [key, expiresAtMs] of rows) if (!hasExpired({ expiresAtMs }, timeMs)) yield decodeKey(key);
    }
  }

  /**
   * Iterates over the entries in the local copy whose keys begin with `prefix`. The keys are in the order that
   * `Array.sort` gives. Entries are read in batches of up to 1,000 entries or 16 MiB. Each batch is consistent, but the
   * map may change between batches.
   */
  *entries(prefix = ""): Generator<[string, Value], void, undefined> {
    checkArgument("prefix", prefix, STRING);
    for (const { key, value } of this.#entries(prefix)) yield [decodeKey(key), parse(`${value}`)!];
  }

  /** Iterates over all entries in the local copy, like `entries()`. */
  [Symbol.iterator](): Generator<[string, Value], void, undefined> {
    return this.entries();
  }

  /**
   * Sets the value of a key, and resolves when a majority of the nodes has the write. Without `ttlMs`, the entry never
   * expires, even if the previous value had a time to live.
   * @returns the entry's new revision
   * @throws TypeError if the value would not survive serialization, such as undefined or an instance of your own
   *   class, or if it is nested more than 1,000 levels deep
   */
  async set(key: string, value: Value, options?: SetOptions): Promise<number> {
    checkArgument("key", key, STRING);
    checkOptions(options, SET_OPTIONS);
    const values = [serialize(key, value)];
    return await this.#namespace.write(["set", [key, options?.ttlMs ?? null]], values, "grows", options);
  }

  /**
   * Deletes a key.
   * @returns true if the key existed
   */
  async delete(key: string, options?: WriteOptions): Promise<boolean> {
    checkArgument("key", key, STRING);
    checkOptions(options, WRITE_OPTIONS);
    return await this.#namespace.write(["delete", [key]], [], "shrinks", options);
  }

  /**
   * Deletes all keys, or only the keys that begin with `prefix`.
   *
   * The operation is not atomic. It deletes batches of up to 1,000 keys or 1 MiB, and other writes can run between the
   * batches. Keys that those writes set are kept. If any batch after the first fails, the error is an
   * `OutcomeUnknownError`.
   * @returns the number of deleted keys
   */
  async clear(options?: WriteOptions & { readonly prefix?: string }): Promise<number> {
    checkOptions(options, { ...WRITE_OPTIONS, prefix: STRING });
    const step = this.#steps(options);
    let count = 0;
    let next: ClearResult[1] = null;
    do {
      const [deleted, rest]: ClearResult = await step(["clear", [options?.prefix ?? "", next]]);
      count += deleted;
      next = rest;
    } while (next !== null);
    return count;
  }

  /**
   * Deletes all keys in batches, as `clear` does, then removes the map from the store and closes it. Other programs
   * that still have the map open see an empty map, and their next write creates the map again.
   */
  async drop(options?: WriteOptions): Promise<void> {
    checkOptions(options, WRITE_OPTIONS);
    const step = this.#steps(options);
    for (let isGone = false; !isGone;) isGone = await step(["drop", []]);
    await this.close();
  }

  /**
   * Atomically adds `by` to the number stored under a key. A missing key counts as 0. `ttlMs` applies only if the key
   * was missing; an existing key keeps its expiry time.
   * @returns the new value
   * @throws TypeError if `by` or the key's current value is not a number
   */
  async increment(key: string, by = 1, options?: SetOptions): Promise<number> {
    checkArgument("key", key, STRING);
    checkArgument("by", by, FINITE);
    checkOptions(options, SET_OPTIONS);
    return await this.#namespace.write(["increment", [key, by, ttlOf(options?.ttlMs)]], [], "grows", options);
  }

  /**
   * Changes the time to live of a key, without changing its value or revision.
   * @param ttlMs the new time to live in milliseconds, or null if the key should never expire
   * @returns true if the key existed
   */
  async touch(key: string, ttlMs: number | null, options?: WriteOptions): Promise<boolean> {
    checkArgument("key", key, STRING);
    checkArgument("ttlMs", ttlMs, TTL_MS);
    checkOptions(options, WRITE_OPTIONS);
    return await this.#namespace.write(["touch", [key, ttlMs]], [], "shrinks", options);
  }

  /**
   * Atomically sets a key to `value` if its current value equals `expected`. Pass undefined as `expected` to require
   * that the key is absent. Values are compared in their serialized form, so the order of an object's properties
   * matters. Without `ttlMs`, the entry keeps its expiry time.
   * @returns true if the key was set
   */
  async compareAndSet(
    key: string,
    expected: Value | undefined,
    value: Value,
    options: SetOptions = {},
  ): Promise<boolean> {
    checkArgument("key", key, STRING);
    checkOptions(options, SET_OPTIONS);
    const { ttlMs, ...rest } = options;
    const ttl = ttlMs === undefined ? {} : { ttlMs };
    return await this.update({ expect: { [key]: expected }, set: { [key]: value }, ...ttl }, rest);
  }

  /**
   * Atomically sets and deletes several keys. If any condition in `expect` or `expectRevision` does not hold, nothing
   * changes. One update may name up to 10,000 different keys, including the keys in its conditions.
   * @returns true if the update was applied
   */
  async update(update: MapUpdate<Value>, options?: WriteOptions): Promise<boolean> {
    checkOptions(update ?? null, UPDATE_FIELDS);
    checkOptions(options, WRITE_OPTIONS);
    const expected = Object.entries(update.expect ?? {});
    const revisions = Object.entries(update.expectRevision ?? {});
    for (const [key, revision] of revisions)
      if (!Number.isSafeInteger(revision))
        throw new TypeError(`expectRevision "${key}": ${revision} is not a valid revision`);
    const set = Object.entries(update.set ?? {});
    const conditions = expected.map(([key, value]): [string, number | null] => [
      key,
      value === undefined ? 0 : null,
    ]);
    const values = [...expected.filter(([, value]) => value !== undefined), ...set].map((pair) =>
      serialize(...pair),
    );
    const deleted = [...(update.delete ?? [])];
    const keys = set.map(([key]) => key);
    const count = new Set([...conditions, ...revisions, ...set].map(([key]) => key).concat(deleted)).size;
    if (count > UPDATE_KEYS)
      throw new TooLargeError(
        `write to ${this.#name}`,
        `The update names ${count} keys, but the limit is ${UPDATE_KEYS}.`,
      );
    return await this.#namespace.write(
      ["update", [[...conditions, ...revisions], deleted, keys, ttlOf(update.ttlMs)]],
      values,
      keys.length === 0 ? "shrinks" : "grows",
      options,
    );
  }

  /**
   * Yields a consistent backup of the map, as lines of text without line endings, which `restore` accepts. The backup
   * shows the map at a single moment after the iteration has begun. Entries are read on demand, so the map may be
   * larger than the available memory.
   * @throws the errors of `sync`; NotAppliedError if 32 MiB of entries change before the dump has read them, or if this
   *   member's copy is replaced by a snapshot during the dump
   */
  async *dump(options?: WaitOptions): AsyncGenerator<string, void, undefined> {
    await this.replicated.sync(options);
    const checksum = new DumpChecksum();
    yield DUMP_START;
    for await (const line of this.#namespace.dump()) yield checksum.add(line);
    yield checksum.endLine();
  }

  /**
   * Yields a backup of the local copy, in the same format as `dump`. This method needs no majority, and works even
   * after this member has stopped. The local copy may be stale, and is read in batches, as with `entries`.
   */
  *dumpLocal(): Iterable<string> {
    const checksum = new DumpChecksum();
    yield DUMP_START;
    for (const line of dumpLines(this.#entries(""), this.replicated.timeMs)) yield checksum.add(line);
    yield checksum.endLine();
  }

  /**
   * Sets the entries of a dump. Each entry keeps its expiry time, and an entry that has expired since the dump is
   * skipped. All other keys of the map are kept. A dump of format 1 has no expiry times, so its entries get the time to
   * live that they had left when they were dumped.
   *
   * The whole dump is checked before the first write; meanwhile, a dump of more than 1 MiB is kept in a private
   * temporary file. The writes are not atomic: if a write fails after other writes have succeeded, the error is an
   * `OutcomeUnknownError`.
   * @param dump the lines of the dump as strings, or a stream of its bytes, such as `createReadStream(file)`. For a
   *   file, prefer the stream, because only bytes can be checked for a wrong encoding.
   * @returns the number of entries in the dump, including those that have expired
   * @throws SyntaxError if the dump is incomplete, changed, malformed or not UTF-8, or has an unknown format;
   *   TooLargeError if an entry is too large for this store. In these cases, nothing has been written.
   */
  async restore(
    dump: Iterable<string | Uint8Array> | AsyncIterable<string | Uint8Array>,
    options: RestoreOptions = {},
  ): Promise<number> {
    checkOptions(options, { ...WRITE_OPTIONS, edited: BOOLEAN });
    const { edited: _edited, ...writeOptions } = options;
    await using checked = await CheckedDump.read(dump, options);
    return await checked.writeTo(this.#namespace, writeOptions);
  }

  /**
   * Iterates over all changes to the map from this call onwards. Every member sees the changes in the same order. A
   * `touch` is normally not reported. But if a key is touched so late that this member may already have treated it as
   * expired, the key is reported as set again.
   * @throws ChangesLostError if more than 16 MiB of changes are left unread, or if this member fell so far behind that
   *   its copy was replaced by a snapshot; ClosedError if the map is closed or has stopped
   */
  changes(options: ChangesOptions = {}): AsyncGenerator<MapChange<Value>, void, undefined> {
    checkOptions(options, { prefix: STRING, signal: SIGNAL });
    const { prefix = "", signal } = options;
    const watch: Watch = new EventStream({
      maxBytes: UNREAD_BYTES,
      sizeOf: sizeOfChange,
      drainsWhenFull: true,
    });
    // A member that catches up applies many commands at once, so the reader first gets a chance to take the changes.
    let overflow: NodeJS.Immediate | undefined;
    watch.flow = {
      pause: () => {
        overflow = setImmediate(() => this.#end(watch, this.#gapError("overflow")));
      },
      resume: () => clearImmediate(overflow),
    };
    if (this.#error === null) this.#watches.set(watch, prefix);
    else watch.end(this.#error);
    Atomics.store(this.#counters, WATCHERS, this.#watches.size);
    return this.#iterate(watch, signal);
  }

  /**
   * Closes the map. The map's data stays in the store. See `Replication.close` for what happens when a program closes
   * its last map.
   */
  close(options?: WaitOptions): Promise<void> {
    return this.replicated.close(options);
  }

  /** Closes the map at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Returns a function that sends the next step of a large delete. */
  #steps(options: WriteOptions | undefined): <Result>(operation: Operation) => Promise<Result> {
    let steps = 0;
    return async (operation) => {
      steps++;
      try {
        return await this.#namespace.write(operation, [], "shrinks", options);
      } catch (cause) {
        if (steps === 1) throw cause;
        const advice = `Only some of the keys were deleted: ${(cause as Error).message}`;
        throw new OutcomeUnknownError(`${operation[0]} of ${this.#name}`, advice, { cause });
      }
    };
  }

  #live(key: string): Entry | undefined {
    checkArgument("key", key, STRING);
    const namespace = this.#namespace;
    const entry = namespace.query((reader, map) => reader.entry(map, key));
    return entry === undefined || hasExpired(entry, namespace.timeMs) ? undefined : entry;
  }

  *#entries(prefix: string): Generator<Entry, void, undefined> {
    const namespace = this.#namespace;
    const start = encodeKey(prefix);
    for (let from: Buffer | null = start; from !== null;) {
      const first: Buffer = from;
      const [entries, next] = namespace.query((reader, map) => reader.entries(map, start, first));
      const { timeMs } = namespace;
      from = next;
      yield* entries.filter((entry) => !hasExpired(entry, timeMs));
    }
  }

  #gapError(gap: Gap): ChangesLostError {
    const why =
      gap === "snapshot"
        ? "this member fell so far behind that its copy was replaced by a snapshot"
        : "too many changes were left unread";
    const advice = `Changes were missed, because ${why}. Call changes() again, and then read the map again.`;
    return new ChangesLostError(`changes of ${this.#name}`, advice);
  }

  async *#iterate(
    watch: Watch,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<MapChange<Value>, void, undefined> {
    try {
      for await (const change of watch.events(signal === undefined ? {} : { signal }))
        yield change.type === "set"
          ? { ...change, value: parse(change.value)!, was: parse(change.was) }
          : { ...change, was: parse(change.was)! };
    } finally {
      this.#end(watch, null);
    }
  }

  #end(watch: Watch, error: CsError | null): void {
    this.#watches.delete(watch);
    Atomics.store(this.#counters, WATCHERS, this.#watches.size);
    if (error !== null) watch.end(error);
  }
}

/**
 * Opens a key-value map that is shared by all programs in the cluster that open the same name. By default, the map is
 * created if it does not exist. Resolves when this program's copy is up to date, which needs a majority of the nodes.
 * A new store with `storage` needs all voting nodes, because an absent node may have the data.
 *
 * If the store cannot be opened, the call throws a `ClosedError` with one of these codes:
 *
 * - CS_ERR_NOT_EXIST: the store was lost while the call was waiting.
 * - CS_ERR_EXIST: the `storage` directory holds writes that the other members lack.
 * - CS_ERR_INVALID_PARAM: this member uses a `storage` directory and the other members do not, or the reverse; or the
 *   directory does not belong to this member.
 * - CS_ERR_BUSY: the directory is in use.
 * - CS_ERR_FAILED_OPERATION: the directory is damaged.
 * @throws ClosedError as listed above; NotAppliedError if `waitMs` elapses; StoreFullError if the map is new and the
 *   store is full; TypeError if an option is invalid, or if `storage` is needed and missing; the signal's reason if the
 *   signal aborts
 * @example
 * ```ts
 * import { openCluster } from "@corosync/embedded";
 * import { replicatedMap } from "@corosync/replica";
 *
 * // With a daemon, use connect(), and give the map the option storage.
 * const cluster = await openCluster({ stateDirectory: "/var/lib/web" });
 * const orders = await replicatedMap<{ paid: boolean }>(cluster, "orders");
 * await orders.set("42", { paid: true }); // resolves when a majority of the nodes has the write
 * console.log(await orders.read("42")); // { paid: true }
 * await cluster.close();
 * ```
 */
export function replicatedMap<Value>(
  cluster: Cluster,
  name: string,
  options: MapOptions = {},
): Promise<ReplicatedMap<Value>> {
  return ReplicatedMap.open(cluster, name, options);
}

function parse<Value>(text: string | undefined): Value | undefined {
  return text === undefined ? undefined : (VALUES.parse(text) as Value);
}

function ttlOf(ttlMs: number | null | undefined): Ttl {
  return ttlMs === undefined ? "keep" : ttlMs;
}
