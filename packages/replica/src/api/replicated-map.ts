import type { Cluster } from "@corosync/client";
import { CsError, EventStream } from "@corosync/service";
import { VALUES } from "@corosync/service/internal";
import { readChunk } from "../store/snapshot-chunk.ts";
import { sizeOfChange, WATCHERS } from "../store/store-messages.ts";
import type { StoreOptions } from "../store/store-settings.ts";
import type { MapChange, Ttl } from "../store/store-state.ts";
import type { Table } from "../store/table.ts";
import { Namespace, type Replication } from "./namespace.ts";
import { StoreClient } from "./store-client.ts";
import type { WaitOptions } from "./wait-limit.ts";

/** An iteration reads this many entries at one moment. The store's thread cannot apply a command meanwhile. */
const BATCH_ENTRIES = 1000;
/** How much may wait for a reader of changes. */
const UNREAD_BYTES = 16 * 1024 * 1024;
/** `restore` waits for its writes after this many characters. */
const RESTORE_CHARACTERS = 1024 * 1024;

/** A value with what the map knows about it. */
export interface MapEntry<Value> {
  readonly value: Value;
  /** Grows with every value that is set in the store, so it is never the same again for a key. */
  readonly revision: number;
  /** The shared time at which the entry expires, in milliseconds since 1970, or null if it never does. */
  readonly expiresAtMs: number | null;
}

/** An atomic update: either all of its changes are made, or none. */
export interface MapUpdate<Value> {
  /** The values that keys must have, compared in their serialized form. Undefined means that the key must be absent. */
  readonly expect?: Readonly<Record<string, Value | undefined>>;
  /** The revisions that keys must have. 0 means that the key must be absent. */
  readonly expectRevision?: Readonly<Record<string, number>>;
  readonly set?: Readonly<Record<string, Value>>;
  readonly delete?: readonly string[];
  /** The time to live of the keys in `set`, in milliseconds; null for no limit. By default each keeps its own. */
  readonly ttlMs?: number | null;
}

/** The options of `replicatedMap`. Its `waitMs` is also the default for all later calls. */
export interface MapOptions extends StoreOptions, WaitOptions {
  /**
   * Makes the map a cache: when the store is full, a write evicts the entries that were set or touched longest ago, the
   * same on all members. The map stays a cache until it is opened with `false`.
   */
  readonly evict?: boolean;
}

/** The options of `ReplicatedMap.changes`. */
export interface ChangesOptions {
  /** Reports only changes to keys that begin with this prefix. */
  readonly prefix?: string;
  /** Aborts the iteration, which then throws the signal's reason. */
  readonly signal?: AbortSignal;
}

/** The options of calls that set a key. */
export interface SetOptions extends WaitOptions {
  /** The entry expires after this many milliseconds; null for never. */
  readonly ttlMs?: number | null;
}

type DumpEntry = [key: string, value: string, ttl: Ttl];
type Watch = EventStream<MapChange<string>>;

/**
 * A map that every member has a copy of. Create one with `replicatedMap`. Each read returns a new copy of the value, and
 * none returns an expired entry. Methods that write throw CsError CS_ERR_NO_SPACE when the store or its disk is full,
 * CS_ERR_TRY_AGAIN when `waitMs` is over and the write will not be applied, and CS_ERR_LIBRARY when it was sent and its
 * outcome is unknown; or the signal's reason when it aborts before the write is sent.
 */
export class ReplicatedMap<Value> implements AsyncDisposable {
  /** The map's member of the store, which emits the events and reports whether the map is writable. */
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
        if (change === null) this.#end(watch, overflowError());
        else if (change.key.startsWith(prefix)) watch.push(change);
    });
    void namespace.ended.then((error) => {
      this.#error = error;
      for (const watch of this.#watches.keys()) this.#end(watch, error);
    });
  }

  /** Opens the map; called by `replicatedMap`. */
  static async open<Value>(
    cluster: Cluster,
    name: string,
    options: MapOptions,
  ): Promise<ReplicatedMap<Value>> {
    const namespace = new Namespace(StoreClient.of(cluster, options), name, options);
    const map = new ReplicatedMap<Value>(namespace);
    await namespace.open(options, options.evict ?? null);
    return map;
  }

  /** The number of entries in the local copy. */
  get size(): number {
    return this.#namespace.locked((table, namespace) => {
      const expired = table
        .expired(this.replicated.timeMs)
        .filter((slot) => table.namespaceOf(slot) === namespace);
      return namespace < 0 ? 0 : table.count(namespace) - expired.length;
    });
  }

  /**
   * Returns a key's value from the local copy, or undefined if there is none. It does not use the network, so it may be
   * behind a write that another member has acknowledged, by any time while this node is cut off. `read` never is. The
   * copy is updated by another thread, so it can change between two calls.
   */
  get(key: string): Value | undefined {
    return this.getEntry(key)?.value;
  }

  /** Like `get`, with the revision and the expiry time. */
  getEntry(key: string): MapEntry<Value> | undefined {
    const entry = this.#namespace.locked((table, namespace) =>
      this.#entry(table, table.find(namespace, `${key}`)),
    );
    return entry && { ...entry, value: parse(entry.value)! };
  }

  /** Whether the local copy has the key. It may be behind, as with `get`. */
  has(key: string): boolean {
    return this.#namespace.locked((table, namespace) => this.#isLive(table, table.find(namespace, `${key}`)));
  }

  /** Returns the latest acknowledged value of a key, whoever wrote it. @throws the errors of `Replication.sync` */
  async read(key: string, options?: WaitOptions): Promise<Value | undefined> {
    await this.replicated.sync(options);
    return this.get(key);
  }

  /** Brings the local copy up to date, as `read` does. @throws the errors of `Replication.sync` */
  sync(options?: WaitOptions): Promise<void> {
    return this.replicated.sync(options);
  }

  /** Iterates over the local copy's keys that begin with `prefix`, in insertion order. */
  *keys(prefix = ""): Generator<string, void, undefined> {
    for (const [key] of this.#live(prefix)) yield key;
  }

  /**
   * Iterates over the local copy's entries whose keys begin with `prefix`, in insertion order; a cache moves each key that
   * is written to the end. A map of up to 1,000 entries is read at one moment, and a larger one in parts of that size.
   */
  *entries(prefix = ""): Generator<[string, Value], void, undefined> {
    for (const [key, { value }] of this.#live(prefix)) yield [key, parse(value)!];
  }

  /** The same as `entries()`. */
  [Symbol.iterator](): Generator<[string, Value], void, undefined> {
    return this.entries();
  }

  /**
   * Sets a key. Without `ttlMs` the entry does not expire, even if the one before it did.
   * @returns the entry's revision, when a majority of the nodes has it
   * @throws TypeError for a value that would not survive serialization, such as undefined or an instance of your own class
   */
  async set(key: string, value: Value, options?: SetOptions): Promise<number> {
    return await this.#set(`${key}`, serialize(key, value), ttlOf(options?.ttlMs ?? null), options);
  }

  /** Deletes a key. @returns whether it was there */
  delete(key: string, options?: WaitOptions): Promise<boolean> {
    return this.#namespace.write(["delete", this.#name, [`${key}`]], [], "shrinks", options);
  }

  /** Deletes all keys, or those that begin with `prefix`. @returns how many there were */
  clear(options?: WaitOptions & { readonly prefix?: string }): Promise<number> {
    return this.#namespace.write(["clear", this.#name, [`${options?.prefix ?? ""}`]], [], "shrinks", options);
  }

  /**
   * Adds to a number atomically. An absent key counts as 0, and only then does `ttlMs` apply.
   * @returns the sum
   * @throws TypeError when the key's value or `by` is not a number
   */
  async increment(key: string, by = 1, options?: SetOptions): Promise<number> {
    if (!Number.isFinite(by)) throw new TypeError(`increment "${key}": ${by} is not a finite number`);
    return await this.#namespace.write(
      ["increment", this.#name, [`${key}`, by, ttlOf(options?.ttlMs)]],
      [],
      "grows",
      options,
    );
  }

  /** Gives a key a new time to live, or none with null. Its value and revision stay. @returns whether it was there */
  async touch(key: string, ttlMs: number | null, options?: WaitOptions): Promise<boolean> {
    return await this.#namespace.write(
      ["touch", this.#name, [`${key}`, ttlOf(ttlMs)]],
      [],
      "shrinks",
      options,
    );
  }

  /**
   * Sets a key if it has the value `expected`, or is absent for undefined. Values are compared in their serialized form,
   * in which the order of properties matters. Without `ttlMs` the entry keeps its expiry time.
   * @returns whether the key was set
   */
  compareAndSet(
    key: string,
    expected: Value | undefined,
    value: Value,
    options: SetOptions = {},
  ): Promise<boolean> {
    const ttl = options.ttlMs === undefined ? {} : { ttlMs: options.ttlMs };
    return this.update({ expect: { [key]: expected }, set: { [key]: value }, ...ttl }, options);
  }

  /**
   * Changes several keys atomically. If any expectation is not met, nothing changes.
   * @returns whether the update was made
   */
  async update(update: MapUpdate<Value>, options?: WaitOptions): Promise<boolean> {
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
    const deleted = (update.delete ?? []).map(String);
    const keys = set.map(([key]) => key);
    return await this.#namespace.write(
      ["update", this.#name, [[...conditions, ...revisions], deleted, keys, ttlOf(update.ttlMs), false]],
      values,
      keys.length === 0 ? "shrinks" : "grows",
      options,
    );
  }

  /**
   * Returns all entries as they are at one moment after this call, as lines for `restore`, without line ends.
   * @throws the errors of `Replication.sync`
   */
  async dump(options?: WaitOptions): Promise<Iterable<string>> {
    await this.replicated.sync(options);
    return dumpLines(entriesOf(await this.#namespace.dump()), this.replicated.timeMs);
  }

  /** Like `dump`, but from the local copy, which it reads as `entries` does. It needs no majority, and works after this member has stopped. */
  dumpLocal(): Iterable<string> {
    return dumpLines([...this.#live("")], this.replicated.timeMs);
  }

  /**
   * Sets the entries of a dump, each with the time to live that it had left. Other keys stay. This is not atomic: after
   * an error some entries may be set.
   * @returns the number of entries
   * @throws SyntaxError for a line that is not from a dump
   */
  async restore(lines: Iterable<string> | AsyncIterable<string>, options?: WaitOptions): Promise<number> {
    const batch: DumpEntry[] = [];
    const send = () => Promise.all(batch.splice(0).map((entry) => this.#set(...entry, options)));
    let count = 0;
    let characters = 0;
    for await (const line of lines) {
      if (line === "") continue;
      batch.push(parseDumpLine(line, ++count));
      characters += line.length;
      if (characters < RESTORE_CHARACTERS) continue;
      characters = 0;
      await send();
    }
    await send();
    return count;
  }

  /**
   * Iterates over all changes from this call on, in the same order at every member.
   * @throws CsError CS_ERR_NO_SPACE when more than 16 MiB of changes stay unread; CS_ERR_BAD_HANDLE when the map is
   *   closed; the error with which the member stopped
   */
  changes({ prefix = "", signal }: ChangesOptions = {}): AsyncGenerator<MapChange<Value>, void, undefined> {
    const watch: Watch = new EventStream({ maxBytes: UNREAD_BYTES, sizeOf: sizeOfChange });
    // A member that catches up applies many commands at once, so the reader first gets a chance to take the changes.
    let overflow: NodeJS.Immediate | undefined;
    watch.flow = {
      pause: () => {
        overflow = setImmediate(() => this.#end(watch, overflowError()));
      },
      resume: () => clearImmediate(overflow),
    };
    if (this.#error === null) this.#watches.set(watch, prefix);
    else watch.end(this.#error);
    Atomics.store(this.#counters, WATCHERS, this.#watches.size);
    return this.#iterate(watch, signal);
  }

  /** Closes the map, as `Replication.close` does. */
  close(options?: WaitOptions): Promise<void> {
    return this.replicated.close(options);
  }

  /** Closes the map at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #set(key: string, value: string, ttl: Ttl, options: WaitOptions | undefined): Promise<number> {
    return this.#namespace.write(["set", this.#name, [key, ttl]], [value], "grows", options);
  }

  #isLive(table: Table, slot: number): boolean {
    return slot !== 0 && table.expiresAtMs(slot) > this.replicated.timeMs;
  }

  #entry(table: Table, slot: number): MapEntry<string> | undefined {
    if (!this.#isLive(table, slot)) return undefined;
    const expiresAtMs = Number.isFinite(table.expiresAtMs(slot)) ? table.expiresAtMs(slot) : null;
    return { value: table.value(slot).toString(), revision: table.revision(slot), expiresAtMs };
  }

  *#live(prefix: string): Generator<[string, MapEntry<string>], void, undefined> {
    let remaining: Int32Array = new Int32Array(0);
    // Slots belong to one table, so the iteration stays with it even if a snapshot replaces it.
    const [table, namespace] = this.#namespace.locked((...found) => found);
    let isFirst = true;
    do {
      yield* table.locked(() => {
        if (isFirst && namespace > 0) remaining = table.slotsOf(namespace);
        const slots = [...remaining.subarray(0, BATCH_ENTRIES)].filter(
          (slot) => table.namespaceOf(slot) === namespace,
        );
        remaining = remaining.subarray(BATCH_ENTRIES);
        isFirst = false;
        return slots.flatMap((slot): [string, MapEntry<string>][] => {
          const key = table.key(slot);
          const entry = key.startsWith(prefix) && this.#entry(table, slot);
          return entry ? [[key, entry]] : [];
        });
      });
    } while (remaining.length > 0);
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
 * Shares a map with all programs of the cluster that call this with the same name.
 * @throws CsError CS_ERR_TRY_AGAIN when `waitMs` is over, CS_ERR_NOT_EXIST when the store was lost meanwhile,
 *   CS_ERR_EXIST when `storage` holds writes that the others lack, CS_ERR_INVALID_PARAM when the others differ in
 *   `storage` or the directory is not this member's, CS_ERR_BUSY when it is in use, CS_ERR_FAILED_OPERATION when it is
 *   damaged, CS_ERR_NO_SPACE when the map is new and the store is full; TypeError for an invalid option; the signal's
 *   reason when it aborts
 */
export function replicatedMap<Value>(
  cluster: Cluster,
  name: string,
  options: MapOptions = {},
): Promise<ReplicatedMap<Value>> {
  return ReplicatedMap.open(cluster, `map:${name}`, options);
}

function serialize(key: string, value: unknown): string {
  if (value === undefined)
    throw new TypeError(`set "${key}": the value must not be undefined; use delete to remove a key`);
  return VALUES.stringify(value);
}

function parse<Value>(text: string | undefined): Value | undefined {
  return text === undefined ? undefined : (VALUES.parse(text) as Value);
}

function ttlOf(ttlMs: number | null | undefined): Ttl {
  if (ttlMs === undefined) return "keep";
  if (ttlMs === null || (Number.isFinite(ttlMs) && ttlMs >= 0)) return ttlMs;
  throw new TypeError(`ttlMs must be a finite, non-negative number or null, but is ${ttlMs}`);
}

function overflowError(): CsError {
  return new CsError("CS_ERR_NO_SPACE", "too many unread changes of a map");
}

function* entriesOf(chunks: readonly Uint8Array[]): Generator<[string, MapEntry<string>], void, undefined> {
  for (const chunk of chunks) {
    const [[, , entries], values] = readChunk(Buffer.from(chunk.buffer));
    for (const [i, [key, revision, expiresAtMs]] of entries.entries())
      yield [key, { value: `${values[i]}`, revision, expiresAtMs }];
  }
}

function* dumpLines(
  entries: Iterable<[string, MapEntry<string>]>,
  nowMs: number,
): Generator<string, void, undefined> {
  for (const [key, { value, expiresAtMs }] of entries) {
    const ttlMs = expiresAtMs === null ? null : expiresAtMs - nowMs;
    if (ttlMs === null || ttlMs > 0) yield JSON.stringify({ key, value, ttlMs });
  }
}

function parseDumpLine(line: string, number: number): DumpEntry {
  try {
    const { key, value, ttlMs = null } = JSON.parse(line);
    if (typeof key !== "string") throw new TypeError("it has no key");
    return [key, serialize(key, VALUES.parse(value)), ttlOf(ttlMs)];
  } catch (cause) {
    throw new SyntaxError(`entry ${number} of the dump is not valid: ${(cause as Error).message}`, { cause });
  }
}
