import type { Cluster } from "@corosync/client";
import { CsError, EventStream } from "@corosync/service";
import { type MapChange, type MapCommand, type MapState, type MapUpdate, mapMachine } from "./map-state.ts";
import { type Replicated, type ReplicateOptions, replicate } from "./replicate.ts";

/** How often the member that does it looks whether entries have ended. */
const EXPIRY_MS = 200;

/** Which changes are wanted. */
export interface ChangesOptions {
  /** Only of keys that begin with this. */
  readonly prefix?: string;
  /** Ends the iteration with its reason. */
  readonly signal?: AbortSignal;
}

/** A map that all members have a copy of. `replicatedMap` makes it. Do not change the values that it gives. */
export class ReplicatedMap<Value> implements AsyncDisposable {
  /** The state beneath: whether it is writable, and its events. */
  readonly replicated: Replicated<MapState<Value>, MapCommand<Value>, boolean>;
  readonly #watches: Map<EventStream<MapChange<Value>>, string>;
  readonly #expiry: NodeJS.Timeout;

  private constructor(
    replicated: Replicated<MapState<Value>, MapCommand<Value>, boolean>,
    watches: Map<EventStream<MapChange<Value>>, string>,
  ) {
    this.replicated = replicated;
    this.#watches = watches;
    this.#expiry = setInterval(() => this.#expire(), EXPIRY_MS);
  }

  /** Joins the group; called by `replicatedMap`. */
  static async join<Value>(
    cluster: Cluster,
    name: string,
    options: ReplicateOptions,
  ): Promise<ReplicatedMap<Value>> {
    const watches = new Map<EventStream<MapChange<Value>>, string>();
    const machine = mapMachine<Value>((change) => {
      for (const [watch, prefix] of watches) if (change.key.startsWith(prefix)) watch.push(change);
    });
    return new ReplicatedMap(await replicate(cluster, name, machine, options), watches);
  }

  get size(): number {
    return this.#values.size;
  }

  /** The value here and now, without the network; undefined when there is none. */
  get(key: string): Value | undefined {
    return this.#values.get(key);
  }

  /** Whether the key has a value, in this program's memory. */
  has(key: string): boolean {
    return this.#values.has(key);
  }

  /** Keys and values that begin with `prefix`, in the order in which the keys came. */
  *entries(prefix = ""): Generator<[string, Value], void, undefined> {
    for (const entry of this.#values) if (entry[0].startsWith(prefix)) yield entry;
  }

  /** The same as `entries()`. */
  [Symbol.iterator](): Generator<[string, Value], void, undefined> {
    return this.entries();
  }

  /**
   * Sets a key, and resolves when a majority has it.
   * @param options `ttlMs`: the entry ends after so many milliseconds, unless it is set again
   * @throws TypeError for the value undefined; otherwise like `propose`
   */
  async set(key: string, value: Value, options?: { readonly ttlMs?: number }): Promise<void> {
    if (value === undefined) throw new TypeError(`set "${key}": JSON has no undefined; use delete`);
    await this.replicated.propose(
      options === undefined ? [`${key}`, value] : { set: { [key]: value }, ...options },
    );
  }

  /** Deletes a key, if it is there. @throws like `propose` */
  async delete(key: string): Promise<void> {
    await this.update({ delete: [key] });
  }

  /**
   * Sets a key if it has the expected value, as JSON writes it; null: if it is absent.
   * @returns whether it had, and so was set
   * @throws like `propose`
   */
  compareAndSet(key: string, expected: Value | null, value: Value): Promise<boolean> {
    return this.update({ expect: { [key]: expected }, set: { [key]: value } });
  }

  /**
   * Changes many keys at once, at one place of the order: all of them, or none when an expectation is not met.
   * @returns whether it happened
   * @throws like `propose`
   */
  update(update: MapUpdate<Value>): Promise<boolean> {
    return this.replicated.propose(update);
  }

  /**
   * All changes from this call on, in the one order.
   * @throws CsError CS_ERR_NO_SPACE when more than 4 MiB of them wait to be taken; CS_ERR_BAD_HANDLE when the map
   *   is closed
   */
  changes({ prefix = "", signal }: ChangesOptions = {}): AsyncGenerator<MapChange<Value>, void, undefined> {
    const watch = new EventStream<MapChange<Value>>();
    watch.flow = {
      pause: () => this.#end(watch, new CsError("CS_ERR_NO_SPACE", "changes of a map that nobody takes")),
      resume: () => undefined,
    };
    this.#watches.set(watch, prefix);
    return this.#iterate(watch, signal);
  }

  /** Leaves the group. */
  async close(): Promise<void> {
    clearInterval(this.#expiry);
    for (const watch of this.#watches.keys())
      this.#end(watch, new CsError("CS_ERR_BAD_HANDLE", "changes of a map that was closed"));
    await this.replicated.close();
  }

  /** Leaves the group at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #values(): ReadonlyMap<string, Value> {
    return this.replicated.state.values;
  }

  async *#iterate(
    watch: EventStream<MapChange<Value>>,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<MapChange<Value>, void, undefined> {
    try {
      yield* watch.events(signal === undefined ? {} : { signal });
    } finally {
      this.#watches.delete(watch);
    }
  }

  #end(watch: EventStream<MapChange<Value>>, error: CsError): void {
    this.#watches.delete(watch);
    watch.end(error);
  }

  /** Time passes in the order only with commands, so one member sends an empty one when an entry has ended. */
  #expire(): void {
    const { isFirst, state } = this.replicated;
    if (isFirst && Date.now() >= state.nextEndMs) this.update({}).catch(() => undefined);
  }
}

/**
 * Shares a map with all programs of the cluster that call this with the same name. Values are what JSON can say.
 * @throws like `replicate`
 */
export function replicatedMap<Value>(
  cluster: Cluster,
  name: string,
  options: ReplicateOptions = {},
): Promise<ReplicatedMap<Value>> {
  return ReplicatedMap.join(cluster, `map:${name}`, options);
}
