import type { Cluster } from "@corosync/client";
import type { CsError } from "@corosync/service";
import { CLUSTER, EventStream, VALUES } from "@corosync/service/internal";
import { BOOLEAN, checkArgument, checkOptions, type OptionSchemas, SIGNAL, STRING } from "@corosync/support";
import * as v from "valibot";
import { decodeKey, dumpLines, type Entry, encodeKey, hasExpired } from "../store/entry.ts";
import { type Gap, type MapChange, sizeOfChange, WATCHERS } from "../store/store-messages.ts";
import { STORE_OPTIONS, type StoreOptions } from "../store/store-settings.ts";
import type { ClearResult, Operation, Ttl } from "../store/store-state.ts";
import { DUMP_END, DUMP_START, entryLines } from "./dump-frame.ts";
import { Namespace, type Replication, type WriteOptions } from "./namespace.ts";
import { StoreClient } from "./store-client.ts";
import { ChangesLostError, OutcomeUnknownError, TooLargeError } from "./store-errors.ts";
import { WAIT_OPTIONS, type WaitOptions } from "./wait-limit.ts";

/** The most keys that one update may name. Every member applies it in one step. */
const UPDATE_KEYS = 10_000;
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
  /** With `false`, a map that the store does not have is not created: the call fails with CS_ERR_NOT_EXIST. */
  readonly create?: boolean;
}

/** The options of `ReplicatedMap.changes`. */
export interface ChangesOptions {
  /** Reports only changes to keys that begin with this prefix. */
  readonly prefix?: string;
  /** Aborts the iteration, which then throws the signal's reason. */
  readonly signal?: AbortSignal;
}

/** The options of calls that set a key. */
export interface SetOptions extends WriteOptions {
  /** The entry expires after this many milliseconds; null for never. */
  readonly ttlMs?: number | null;
}

const TTL = v.message(
  v.nullable(v.pipe(v.number(), v.finite(), v.minValue(0))),
  "a finite number that is not negative, or null",
);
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
const SET_OPTIONS: OptionSchemas<SetOptions> = { ...WRITE_OPTIONS, ttlMs: TTL };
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
  ttlMs: TTL,
};

type DumpEntry = [key: string, value: string, ttl: Ttl];
type Watch = EventStream<MapChange<string>>;

/**
 * A map that every member has a copy of. Create one with `replicatedMap`. Each read returns a new copy of the value, and
 * none returns an expired entry. Keys are strings.
 *
 * Methods that write throw `NotAppliedError`, `OutcomeUnknownError`, `StoreFullError`, `TooLargeError`, `LockLostError` or
 * `ClosedError`, or the signal's reason when it aborts before the write is sent. All throw a TypeError for an unknown
 * option or a wrong type.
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
        if (typeof change === "string") this.#end(watch, this.#gapError(change));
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
    checkArgument("cluster", cluster, CLUSTER);
    checkArgument("name", name, STRING);
    checkOptions(options, MAP_OPTIONS);
    const { waitMs: _waitMs, signal: _signal, evict = null, create = true, ...storeOptions } = options;
    const namespace = new Namespace(StoreClient.of(cluster, storeOptions), `map:${name}`, options);
    const map = new ReplicatedMap<Value>(namespace);
    await namespace.open(options, evict, create);
    return map;
  }

  /** The number of entries in the local copy. */
  get size(): number {
    return this.#namespace.query((reader, map) => reader.size(map, this.replicated.timeMs));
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
    const entry = this.#live(key);
    return (
      entry && { value: parse(`${entry.value}`)!, revision: entry.revision, expiresAtMs: entry.expiresAtMs }
    );
  }

  /** Whether the local copy has the key. It may be behind, as with `get`. */
  has(key: string): boolean {
    return this.#live(key) !== undefined;
  }

  /** Returns the latest acknowledged value of a key, whoever wrote it. @throws the errors of `Replication.sync` */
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

  /** Brings the local copy up to date, as `read` does. @throws the errors of `Replication.sync` */
  sync(options?: WaitOptions): Promise<void> {
    return this.replicated.sync(options);
  }

  /** Iterates over the local copy's keys that begin with `prefix`, as `entries` does. */
  *keys(prefix = ""): Generator<string, void, undefined> {
    checkArgument("prefix", prefix, STRING);
    const namespace = this.#namespace;
    const start = encodeKey(prefix);
    for (let from: Buffer | null = start; from !== null; ) {
      const first: Buffer = from;
      const [rows, next] = namespace.query((reader, map) => reader.keys(map, start, first));
      const { timeMs } = namespace;
      from = next;
      for (const [, key, expiresAtMs] of rows) if (!hasExpired({ expiresAtMs }, timeMs)) yield decodeKey(key);
    }
  }

  /**
   * Iterates over the local copy's entries whose keys begin with `prefix`, in the order of their keys, which is that of
   * `Array.sort`. Up to 1,000 entries or 16 MiB are read at one moment, and more in parts of that size.
   */
  *entries(prefix = ""): Generator<[string, Value], void, undefined> {
    checkArgument("prefix", prefix, STRING);
    for (const { key, value } of this.#entries(prefix)) yield [decodeKey(key), parse(`${value}`)!];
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
    checkArgument("key", key, STRING);
    checkOptions(options, SET_OPTIONS);
    return await this.#set(key, serialize(key, value), options?.ttlMs ?? null, options);
  }

  /** Deletes a key. @returns whether it was there */
  async delete(key: string, options?: WriteOptions): Promise<boolean> {
    checkArgument("key", key, STRING);
    checkOptions(options, WRITE_OPTIONS);
    return await this.#namespace.write(["delete", [key]], [], "shrinks", options);
  }

  /**
   * Deletes all keys, or those that begin with `prefix`. It proceeds in steps of 1,000 keys or 1 MiB, between which other
   * writes go on; keys that they set stay. If a step other than the first fails, the error is an `OutcomeUnknownError`.
   * @returns how many there were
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
   * Deletes all keys, in steps as `clear` does, removes the map from the store, and closes it. Programs that still have it
   * open see an empty map, which their next write creates again.
   */
  async drop(options?: WriteOptions): Promise<void> {
    checkOptions(options, WRITE_OPTIONS);
    const step = this.#steps(options);
    for (let isGone = false; !isGone; ) isGone = await step(["drop", []]);
    await this.close();
  }

  /**
   * Adds to a number atomically. An absent key counts as 0, and only then does `ttlMs` apply.
   * @returns the sum
   * @throws TypeError when the key's value or `by` is not a number
   */
  async increment(key: string, by = 1, options?: SetOptions): Promise<number> {
    checkArgument("key", key, STRING);
    checkArgument("by", by, FINITE);
    checkOptions(options, SET_OPTIONS);
    return await this.#namespace.write(["increment", [key, by, ttlOf(options?.ttlMs)]], [], "grows", options);
  }

  /** Gives a key a new time to live, or none with null. Its value and revision stay. @returns whether it was there */
  async touch(key: string, ttlMs: number | null, options?: WriteOptions): Promise<boolean> {
    checkArgument("key", key, STRING);
    checkArgument("ttlMs", ttlMs, TTL);
    checkOptions(options, WRITE_OPTIONS);
    return await this.#namespace.write(["touch", [key, ttlMs]], [], "shrinks", options);
  }

  /**
   * Sets a key if it has the value `expected`, or is absent for undefined. Values are compared in their serialized form,
   * in which the order of properties matters. Without `ttlMs` the entry keeps its expiry time.
   * @returns whether the key was set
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
   * Changes up to 10,000 keys atomically. If any expectation is not met, nothing changes.
   * @returns whether the update was made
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
   * Yields all entries as they are at one moment after its start, as lines for `restore`, without line ends. It reads
   * them as they are needed, so the map may be larger than the memory.
   * @throws the errors of `Replication.sync`; NotAppliedError when 32 MiB of entries have changed before it could read
   *   them, or the member has taken a snapshot
   */
  async *dump(options?: WaitOptions): AsyncGenerator<string, void, undefined> {
    await this.replicated.sync(options);
    yield DUMP_START;
    yield* this.#namespace.dump();
    yield DUMP_END;
  }

  /** Like `dump`, but from the local copy, which it reads as `entries` does. It needs no majority, and works after this member has stopped. */
  *dumpLocal(): Iterable<string> {
    yield DUMP_START;
    yield* dumpLines(this.#entries(""), this.replicated.timeMs);
    yield DUMP_END;
  }

  /**
   * Sets the entries of a dump, each with the time to live that it had left. Other keys stay. This is not atomic: if a
   * write fails after others have succeeded, the error is an `OutcomeUnknownError`.
   * @returns the number of entries
   * @throws SyntaxError for a line that is not from a dump, an unknown format, or a dump that was cut short. Earlier
   *   entries may have been set.
   */
  async restore(lines: Iterable<string> | AsyncIterable<string>, options?: WriteOptions): Promise<number> {
    checkOptions(options, WRITE_OPTIONS);
    const batch: DumpEntry[] = [];
    let hasSet = false;
    const send = async () => {
      const results = await Promise.allSettled(batch.splice(0).map((entry) => this.#set(...entry, options)));
      const errors = results.flatMap((result) => (result.status === "rejected" ? [result.reason] : []));
      hasSet ||=
        errors.length < results.length || errors.some((error) => error instanceof OutcomeUnknownError);
      if (errors.length === 0) return;
      const advice = `Only some of the entries were set: ${errors[0]?.message}`;
      throw hasSet
        ? new OutcomeUnknownError(`restore of ${this.#name}`, advice, { cause: errors[0] })
        : errors[0];
    };
    let count = 0;
    let characters = 0;
    for await (const line of entryLines(lines)) {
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
   * Iterates over all changes from this call on, in the same order at every member. A key that is touched so late that
   * this member may have taken it for expired is reported as set again.
   * @throws ChangesLostError when more than 16 MiB of changes stay unread, or this member was so far behind that it has
   *   taken a snapshot; ClosedError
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

  /** Closes the map, as `Replication.close` does. */
  close(options?: WaitOptions): Promise<void> {
    return this.replicated.close(options);
  }

  /** Closes the map at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #set(key: string, value: string, ttl: Ttl, options: WriteOptions | undefined): Promise<number> {
    return this.#namespace.write(["set", [key, ttl]], [value], "grows", options);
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
    for (let from: Buffer | null = start; from !== null; ) {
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
 * Shares a map with all programs of the cluster that call this with the same name.
 * @throws NotAppliedError when `waitMs` is over; ClosedError with CS_ERR_NOT_EXIST when the store was lost meanwhile,
 *   CS_ERR_EXIST when `storage` holds writes that the others lack, CS_ERR_INVALID_PARAM when the others differ in
 *   `storage` or the directory is not this member's, CS_ERR_BUSY when it is in use, CS_ERR_FAILED_OPERATION when it is
 *   damaged; StoreFullError when the map is new and the store is full; TypeError for an invalid option; the signal's
 *   reason when it aborts
 */
export function replicatedMap<Value>(
  cluster: Cluster,
  name: string,
  options: MapOptions = {},
): Promise<ReplicatedMap<Value>> {
  return ReplicatedMap.open(cluster, name, options);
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
  return ttlMs === undefined ? "keep" : ttlMs;
}

function parseDumpLine(line: string, number: number): DumpEntry {
  try {
    const { key, value, ttlMs = null } = JSON.parse(line);
    if (typeof key !== "string") throw new TypeError("the entry has no key");
    checkArgument("ttlMs", ttlMs, TTL);
    return [key, serialize(key, VALUES.parse(value)), ttlMs];
  } catch (cause) {
    throw new SyntaxError(`entry ${number} of the dump is not valid: ${(cause as Error).message}`, { cause });
  }
}
