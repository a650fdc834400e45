import type { Cluster } from "@corosync/client";
import { CsError, EventStream } from "@corosync/service";
import { EVENT_BYTES } from "@corosync/service/internal";
import { VALUES } from "../protocol/serializer.ts";
import {
  isExpired,
  type MapChange,
  type MapCommand,
  type MapEntry,
  type MapState,
  type MapUpdate,
  mapMachine,
  type Ttl,
} from "./map-state.ts";
import { type Replicated, type ReplicateOptions, replicate } from "./replicate.ts";
import type { WaitOptions } from "./wait-limit.ts";

/** How often members check for expired entries, and how much later than the one before it each member removes them. */
const EXPIRY_MS = 200;
/** How much may wait for a reader of changes. */
const UNREAD_BYTES = 16 * 1024 * 1024;
/** `restore` waits for its writes after this many characters. */
const RESTORE_CHARACTERS = 1024 * 1024;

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

type Watch = EventStream<MapChange<string>>;

/**
 * A map that every member has a copy of. Create one with `replicatedMap`. Each read returns a new copy of the value, and
 * none returns an expired entry. Methods that write throw the errors of `Replicated.propose`.
 */
export class ReplicatedMap<Value> implements AsyncDisposable {
  /** The underlying replicated state, which emits the events and reports whether the map is writable. */
  readonly replicated: Replicated<MapState, MapCommand, number | boolean>;
  readonly #watches: Map<Watch, string>;
  #error: CsError | null = null;
  #isExpiring = false;

  private constructor(
    replicated: Replicated<MapState, MapCommand, number | boolean>,
    watches: Map<Watch, string>,
  ) {
    this.replicated = replicated;
    this.#watches = watches;
    const expiry = setInterval(() => this.#expire(), EXPIRY_MS);
    void replicated.ended.then((error) => {
      clearInterval(expiry);
      this.#error = error;
      for (const watch of watches.keys()) this.#end(watch, error);
    });
  }

  /** Joins the group; called by `replicatedMap`. */
  static async join<Value>(
    cluster: Cluster,
    name: string,
    options: ReplicateOptions,
  ): Promise<ReplicatedMap<Value>> {
    const watches = new Map<Watch, string>();
    const machine = mapMachine((change) => {
      for (const [watch, prefix] of watches) if (change.key.startsWith(prefix)) watch.push(change);
    });
    return new ReplicatedMap(await replicate(cluster, name, machine, options), watches);
  }

  /** The number of entries in the local copy. */
  get size(): number {
    const { state, timeMs } = this.replicated;
    return state.entries.size - state.expiredKeys(timeMs).length;
  }

  /**
   * Returns a key's value from the local copy, or undefined if there is none. It does not use the network, so it may be
   * behind a write that another member has acknowledged, by any time while this node is cut off. `read` never is.
   */
  get(key: string): Value | undefined {
    return parse(this.replicated.state.get(key, this.replicated.timeMs)?.value);
  }

  /** Like `get`, with the revision and the expiry time. */
  getEntry(key: string): MapEntry<Value> | undefined {
    const entry = this.replicated.state.get(key, this.replicated.timeMs);
    return entry && { ...entry, value: parse(entry.value)! };
  }

  /** Whether the local copy has the key. It may be behind, as with `get`. */
  has(key: string): boolean {
    return this.replicated.state.get(key, this.replicated.timeMs) !== undefined;
  }

  /** Returns the latest acknowledged value of a key, whoever wrote it. @throws the errors of `Replicated.sync` */
  async read(key: string, options?: WaitOptions): Promise<Value | undefined> {
    await this.replicated.sync(options);
    return this.get(key);
  }

  /** Brings the local copy up to date, as `read` does. @throws the errors of `Replicated.sync` */
  sync(options?: WaitOptions): Promise<void> {
    return this.replicated.sync(options);
  }

  /** Iterates over the local copy's keys that begin with `prefix`, in insertion order. */
  *keys(prefix = ""): Generator<string, void, undefined> {
    for (const [key] of this.#live(prefix)) yield key;
  }

  /** Iterates over the local copy's entries whose keys begin with `prefix`, in insertion order. */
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
    return await this.#propose(
      ["set", `${key}`, serialize(key, value), ttlOf(options?.ttlMs ?? null)],
      options,
    );
  }

  /** Deletes a key. @returns whether it was there */
  delete(key: string, options?: WaitOptions): Promise<boolean> {
    return this.#propose(["delete", `${key}`], options);
  }

  /** Deletes all keys, or those that begin with `prefix`. @returns how many there were */
  clear(options?: WaitOptions & { readonly prefix?: string }): Promise<number> {
    return this.#propose(["clear", options?.prefix ?? ""], options);
  }

  /**
   * Adds to a number atomically. An absent key counts as 0, and only then does `ttlMs` apply.
   * @returns the sum
   * @throws TypeError when the key's value or `by` is not a number
   */
  async increment(key: string, by = 1, options?: SetOptions): Promise<number> {
    if (!Number.isFinite(by)) throw new TypeError(`increment "${key}": ${by} is not a finite number`);
    return await this.#propose(["increment", `${key}`, by, ttlOf(options?.ttlMs)], options);
  }

  /** Gives a key a new time to live, or none with null. Its value and revision stay. @returns whether it was there */
  async touch(key: string, ttlMs: number | null, options?: WaitOptions): Promise<boolean> {
    return await this.#propose(["touch", `${key}`, ttlOf(ttlMs)], options);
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
    const values = Object.entries(update.expect ?? {}).map(
      ([key, value]) => [key, value === undefined ? null : serialize(key, value)] as const,
    );
    const revisions = Object.entries(update.expectRevision ?? {});
    for (const [key, revision] of revisions)
      if (!Number.isSafeInteger(revision))
        throw new TypeError(`expectRevision "${key}": ${revision} is not a valid revision`);
    const set = Object.entries(update.set ?? {}).map(([key, value]) => [key, serialize(key, value)] as const);
    const deleted = (update.delete ?? []).map(String);
    return await this.#propose(
      ["update", [...values, ...revisions], deleted, set, ttlOf(update.ttlMs)],
      options,
    );
  }

  /**
   * Returns all entries as they are at one moment after this call, as lines for `restore`, without line ends.
   * @throws the errors of `Replicated.sync`
   */
  async dump(options?: WaitOptions): Promise<Iterable<string>> {
    await this.replicated.sync(options);
    return this.dumpLocal();
  }

  /** Like `dump`, but from the local copy. It needs no majority, and works after this member has stopped. */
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
    const batch: MapCommand[] = [];
    const send = () => Promise.all(batch.splice(0).map((command) => this.#propose(command, options)));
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
    const watch: Watch = new EventStream({ maxBytes: UNREAD_BYTES, sizeOf });
    // A member that catches up applies many commands at once, so the reader first gets a chance to take the changes.
    let overflow: NodeJS.Immediate | undefined;
    watch.flow = {
      pause: () => {
        overflow = setImmediate(() =>
          this.#end(watch, new CsError("CS_ERR_NO_SPACE", "too many unread changes of a map")),
        );
      },
      resume: () => clearImmediate(overflow),
    };
    if (this.#error === null) this.#watches.set(watch, prefix);
    else watch.end(this.#error);
    return this.#iterate(watch, signal);
  }

  /** Leaves the group, as `Replicated.close` does. */
  close(options?: WaitOptions): Promise<void> {
    return this.replicated.close(options);
  }

  /** Leaves the group at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #propose<Result>(command: MapCommand, options: WaitOptions | undefined): Promise<Result> {
    return this.replicated.propose(command, options) as Promise<Result>;
  }

  *#live(prefix: string): Generator<[string, MapEntry<string>], void, undefined> {
    for (const pair of this.replicated.state.entries) {
      const isLive = pair[1].expiresAtMs === null || !isExpired(pair[1], this.replicated.timeMs);
      if (isLive && pair[0].startsWith(prefix)) yield pair;
    }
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
      this.#watches.delete(watch);
    }
  }

  #end(watch: Watch, error: CsError): void {
    this.#watches.delete(watch);
    watch.end(error);
  }

  /** Reads hide expired entries at once, but only a command removes them. Each member steps in if those before it hang. */
  #expire(): void {
    const { state, timeMs, writable, members, id } = this.replicated;
    if (!writable || this.#isExpiring || timeMs < state.nextExpiryMs + 2 * EXPIRY_MS * members.indexOf(id))
      return;
    this.#isExpiring = true;
    const done = () => {
      this.#isExpiring = false;
    };
    this.replicated.propose(["expire"]).then(done, done);
  }
}

/**
 * Shares a map with all programs of the cluster that call this with the same name.
 * @throws the same errors as `replicate`
 */
export function replicatedMap<Value>(
  cluster: Cluster,
  name: string,
  options: ReplicateOptions = {},
): Promise<ReplicatedMap<Value>> {
  return ReplicatedMap.join(cluster, `map:${name}`, options);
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

/** Counts two bytes for a character, which is what a string takes at most. */
function sizeOf(change: MapChange<string>): number {
  const value = change.type === "set" ? change.value : "";
  return EVENT_BYTES + 2 * (change.key.length + value.length + (change.was?.length ?? 0));
}

function* dumpLines(
  entries: readonly [string, MapEntry<string>][],
  nowMs: number,
): Generator<string, void, undefined> {
  for (const [key, { value, expiresAtMs }] of entries)
    yield JSON.stringify({
      key,
      value,
      ttlMs: expiresAtMs === null ? null : Math.max(0, expiresAtMs - nowMs),
    });
}

function parseDumpLine(line: string, number: number): MapCommand {
  try {
    const { key, value, ttlMs = null } = JSON.parse(line);
    if (typeof key !== "string") throw new TypeError("it has no key");
    return ["set", key, serialize(key, VALUES.parse(value)), ttlOf(ttlMs)];
  } catch (cause) {
    throw new SyntaxError(`entry ${number} of the dump is not valid: ${(cause as Error).message}`, { cause });
  }
}
