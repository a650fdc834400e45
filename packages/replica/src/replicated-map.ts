import type { Cluster } from "@corosync/client";
import { CsError, EventStream } from "@corosync/service";
import { type MapChange, type MapCommand, type MapState, type MapUpdate, mapMachine } from "./map-state.ts";
import { type Replicated, type ReplicateOptions, replicate } from "./replicate.ts";

/** How often the first member checks for expired entries. */
const EXPIRY_MS = 200;

/** The options of `ReplicatedMap.changes`. */
export interface ChangesOptions {
  /** Reports only changes to keys that begin with this prefix. */
  readonly prefix?: string;
  /** Aborts the iteration, which then throws the signal's reason. */
  readonly signal?: AbortSignal;
}

/** A map that every member has a copy of. Create one with `replicatedMap`. Each read parses a new copy of the value. */
export class ReplicatedMap<Value> implements AsyncDisposable {
  /** The underlying replicated state, which has the events and tells whether the map is writable. */
  readonly replicated: Replicated<MapState, MapCommand, boolean>;
  readonly #watches: Map<EventStream<MapChange<string>>, string>;
  #error: CsError | null = null;

  private constructor(
    replicated: Replicated<MapState, MapCommand, boolean>,
    watches: Map<EventStream<MapChange<string>>, string>,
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
    const watches = new Map<EventStream<MapChange<string>>, string>();
    const machine = mapMachine((change) => {
      for (const [watch, prefix] of watches) if (change.key.startsWith(prefix)) watch.push(change);
    });
    return new ReplicatedMap(await replicate(cluster, name, machine, options), watches);
  }

  get size(): number {
    return this.#values.size;
  }

  /** Returns a key's value from the local copy, without using the network, or undefined if there is none. */
  get(key: string): Value | undefined {
    return fromJson(this.#values.get(key));
  }

  /** Whether the key has a value, in this program's memory. */
  has(key: string): boolean {
    return this.#values.has(key);
  }

  /** Iterates over the entries whose keys begin with `prefix`, in insertion order. */
  *entries(prefix = ""): Generator<[string, Value], void, undefined> {
    for (const [key, text] of this.#values) if (key.startsWith(prefix)) yield [key, JSON.parse(text)];
  }

  /** The same as `entries()`. */
  [Symbol.iterator](): Generator<[string, Value], void, undefined> {
    return this.entries();
  }

  /**
   * Sets a key, and resolves when a majority has it.
   * @param options `ttlMs`: the entry expires after this many milliseconds, unless it is set again
   * @throws TypeError for the value undefined, or a `ttlMs` that is not finite; otherwise the same errors as `propose`
   */
  async set(key: string, value: Value, options?: { readonly ttlMs?: number }): Promise<void> {
    if (options === undefined) await this.replicated.propose([`${key}`, toJson(key, value)]);
    else await this.update({ set: { [key]: value }, ...options });
  }

  /** Deletes a key, if it is there. @throws the same errors as `propose` */
  async delete(key: string): Promise<void> {
    await this.update({ delete: [key] });
  }

  /**
   * Sets a key if its value equals `expected`, compared as JSON text. Null or undefined means that it is absent.
   * @returns whether the key was set
   * @throws the same errors as `propose`
   */
  compareAndSet(key: string, expected: Value | null | undefined, value: Value): Promise<boolean> {
    return this.update({ expect: { [key]: expected }, set: { [key]: value } });
  }

  /**
   * Changes several keys atomically. If any expectation is not met, nothing changes.
   * @returns whether the update was made
   * @throws the same errors as `set`
   */
  async update(update: MapUpdate<Value>): Promise<boolean> {
    const set = Object.entries(update.set ?? {}).map(([key, value]) => [key, toJson(key, value)]);
    if (update.ttlMs !== undefined && !Number.isFinite(update.ttlMs))
      throw new TypeError(`ttlMs is ${update.ttlMs}; leave it out for an entry that does not expire`);
    const expect = Object.entries(update.expect ?? {}).map(([key, value]) => [
      key,
      toJson(key, value ?? null),
    ]);
    return await this.replicated.propose({
      ...update,
      set: Object.fromEntries(set),
      expect: Object.fromEntries(expect),
    });
  }

  /**
   * Iterates over all changes from this call on, in the same order at every member.
   * @throws CsError CS_ERR_NO_SPACE when more than 32,768 changes stay unread; CS_ERR_BAD_HANDLE when the map is
   *   closed; the error with which the member stopped
   */
  changes({ prefix = "", signal }: ChangesOptions = {}): AsyncGenerator<MapChange<Value>, void, undefined> {
    const watch = new EventStream<MapChange<string>>();
    // A member that catches up applies many commands at once, so the reader first gets a chance to take the changes.
    let overflow: NodeJS.Immediate | undefined;
    watch.flow = {
      pause: () => {
        overflow = setImmediate(() =>
          this.#end(watch, new CsError("CS_ERR_NO_SPACE", "changes of a map that nobody takes")),
        );
      },
      resume: () => clearImmediate(overflow),
    };
    if (this.#error === null) this.#watches.set(watch, prefix);
    else watch.end(this.#error);
    return this.#iterate(watch, signal);
  }

  /** Leaves the group. */
  close(): Promise<void> {
    return this.replicated.close();
  }

  /** Leaves the group at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #values(): ReadonlyMap<string, string> {
    return this.replicated.state.values;
  }

  async *#iterate(
    watch: EventStream<MapChange<string>>,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<MapChange<Value>, void, undefined> {
    try {
      for await (const change of watch.events(signal === undefined ? {} : { signal }))
        yield change.type === "set"
          ? { ...change, value: JSON.parse(change.value), was: fromJson(change.was) }
          : { ...change, was: JSON.parse(change.was) };
    } finally {
      this.#watches.delete(watch);
    }
  }

  #end(watch: EventStream<MapChange<string>>, error: CsError): void {
    this.#watches.delete(watch);
    watch.end(error);
  }

  /** Only commands advance the state's clock, so one member sends an empty update when an entry is due to expire. */
  #expire(): void {
    const { isFirst, state } = this.replicated;
    if (isFirst && Date.now() >= state.nextEndMs) this.update({}).catch(() => undefined);
  }
}

/**
 * Shares a map with all programs of the cluster that call this with the same name. Values must be JSON values.
 * @throws the same errors as `replicate`
 */
export function replicatedMap<Value>(
  cluster: Cluster,
  name: string,
  options: ReplicateOptions = {},
): Promise<ReplicatedMap<Value>> {
  return ReplicatedMap.join(cluster, `map:${name}`, options);
}

function toJson(key: string, value: unknown): string {
  const text = JSON.stringify(value);
  if (text === undefined) throw new TypeError(`set "${key}": JSON has no ${typeof value}; use delete`);
  return text;
}

function fromJson<Value>(text: string | undefined): Value | undefined {
  return text === undefined ? undefined : JSON.parse(text);
}
