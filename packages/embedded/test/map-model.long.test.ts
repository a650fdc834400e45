/** Compares the public maps of three nodes with plain ones, through random writes, restarts and snapshots. */

import { deepStrictEqual } from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { ChangesLostError, type MapChange, type ReplicatedMap, replicatedMap } from "@corosync/replica";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import type { EmbeddedCluster } from "../src/index.ts";
import { openTestCluster } from "../src/testing.ts";
import { Instances } from "./instances.ts";

/** The names of the maps. One is a prefix of the other, to catch entries that leak between maps. */
const NAMES = ["a", "ab"] as const;
const KEYS = ["", "a", "ab", "a\0", "a%", "b", "é", "\ud800", "😀", "\uffff"];
const PREFIXES = ["", "a", "a%", "b", "\ud83d", "\uffff"];
/** Enough keys that an iteration and `clear` each need more than one batch. */
const MANY_KEYS = Array.from({ length: 1100 }, (_, i) => `b${i}`);
const HOUR_MS = 3_600_000;
/** An entry with this time to live is gone by the next step. */
const BRIEF_MS = 1;
const STORE = { maxStoreBytes: 4 * 2 ** 20 };
const NODES = [0, 1, 2];
const NO_ENTRY_REVISION = 0;
/** No step writes this value. */
const NEVER_WRITTEN = -1;

type Change = Omit<MapChange<number>, "revision"> & { readonly value?: number };
type Ttl = number | null;

/** What a map should hold, and the changes that have led to it. */
class Model {
  readonly entries = new Map<string, { value: number; ttlMs: Ttl }>();
  readonly changes: Change[] = [];

  get(key: string): number | undefined {
    return this.entries.get(key)?.value;
  }

  keys(prefix: string): string[] {
    return [...this.entries.keys()].filter((key) => key.startsWith(prefix)).sort();
  }

  set(key: string, value: number, ttlMs = this.entries.get(key)?.ttlMs ?? null): void {
    this.changes.push({ type: "set", key, value, was: this.get(key) });
    this.entries.set(key, { value, ttlMs });
    this.touch(key, ttlMs);
  }

  touch(key: string, ttlMs: Ttl): boolean {
    if (ttlMs === BRIEF_MS) return this.delete(key, "expire");
    const entry = this.entries.get(key);
    if (entry === undefined) return false;
    entry.ttlMs = ttlMs;
    return true;
  }

  delete(key: string, type: "delete" | "expire" = "delete"): boolean {
    if (this.entries.has(key)) this.changes.push({ type, key, was: this.get(key) });
    return this.entries.delete(key);
  }
}

/** Each makes one write to a map and to its model, and compares the results. */
const WRITES = {
  set: async (map, model, { key, value, ttlMs }) => {
    const before = map.getEntry(key)?.revision ?? NO_ENTRY_REVISION;
    const options = ttlMs === undefined ? {} : { ttlMs };
    expect(await map.set(key, value, options)).toBeGreaterThan(before);
    model.set(key, value, ttlMs ?? null);
  },
  delete: async (map, model, { key }) => expect(await map.delete(key)).toBe(model.delete(key)),
  touch: async (map, model, { key, ttlMs = null }) =>
    expect(await map.touch(key, ttlMs)).toBe(model.touch(key, ttlMs)),
  increment: async (map, model, { key, value, ttlMs = null }) => {
    const was = model.get(key);
    const sum = (was ?? 0) + value;
    expect(await map.increment(key, value, { ttlMs })).toBe(sum);
    // An existing entry keeps its time to live.
    if (was === undefined) model.set(key, sum, ttlMs);
    else model.set(key, sum);
  },
  compareAndSet: async (map, model, { key, value, isMet }) => {
    const wronglyExpectsNoEntry = value === 0 && model.entries.has(key);
    const wrong = wronglyExpectsNoEntry ? undefined : NEVER_WRITTEN;
    const expected = isMet ? model.get(key) : wrong;
    expect(await map.compareAndSet(key, expected, value)).toBe(isMet);
    if (isMet) model.set(key, value);
  },
  update: async (map, model, { key, other, value, ttlMs, isMet }) => {
    await map.sync();
    const revision = map.getEntry(other)?.revision ?? NO_ENTRY_REVISION;
    const expectRevision = { [other]: isMet ? revision : revision + 1 };
    const update = {
      expectRevision,
      delete: [other],
      set: { [key]: value },
      ...(ttlMs !== undefined && { ttlMs }),
    };
    expect(await map.update(update)).toBe(isMet);
    if (!isMet) return;
    model.delete(other);
    model.set(key, value, ttlMs);
  },
  setMany: async (map, model, { value }) => {
    await map.update({ set: Object.fromEntries(MANY_KEYS.map((key) => [key, value])) });
    for (const key of MANY_KEYS) model.set(key, value);
  },
  clear: async (map, model, { prefix }) => {
    const keys = model.keys(prefix);
    expect(await map.clear({ prefix })).toBe(keys.length);
    for (const key of keys) model.delete(key);
  },
} satisfies Record<string, (map: ReplicatedMap<number>, model: Model, step: Step) => Promise<void>>;

interface Step {
  readonly call: string;
  readonly node: number;
  readonly map: number;
  readonly key: string;
  readonly other: string;
  readonly prefix: string;
  readonly value: number;
  readonly ttlMs: Ttl | undefined;
  /** Whether the condition of a conditional write holds. */
  readonly isMet: boolean;
}

const STEP: fc.Arbitrary<Step> = fc.record({
  call: fc.constantFrom("set", "set", "set", "increment", ...Object.keys(WRITES)),
  node: fc.constantFrom(...NODES),
  map: fc.nat(NAMES.length - 1),
  key: fc.constantFrom(...KEYS),
  other: fc.constantFrom(...KEYS),
  prefix: fc.constantFrom(...PREFIXES),
  value: fc.nat(3),
  ttlMs: fc.constantFrom(undefined, null, BRIEF_MS, HOUR_MS, 2 * HOUR_MS),
  isMet: fc.boolean(),
});

function compareKeys(a: Change, b: Change): number {
  if (a.key === b.key) return 0;
  return a.key < b.key ? -1 : 1;
}

/** Collects the changes of a map from a moment at which it equals its model. */
class Watcher {
  readonly #seen: Change[] = [];
  readonly #from: number;
  error: unknown = null;

  constructor(
    map: ReplicatedMap<number>,
    readonly model: Model,
    readonly prefix: string,
  ) {
    this.#from = model.changes.length;
    const collect = async () => {
      for await (const change of map.changes({ prefix })) this.#seen.push(change);
    };
    collect().catch((error) => {
      this.error = error;
    });
  }

  /** Waits for all changes, unless the watcher fails. An expiry may come after later changes to other keys. */
  async check(): Promise<void> {
    const expected = this.model.changes.slice(this.#from).filter(({ key }) => key.startsWith(this.prefix));
    const lines = (changes: Change[]) =>
      changes.map(({ type, key, value, was }) => `${type} ${key} ${value} ${was}`);
    const byKey = (changes: Change[]) => lines(changes.toSorted(compareKeys));
    const sets = (changes: Change[]) => lines(changes.filter(({ type }) => type === "set"));
    await waitFor(() => this.error !== null || this.#seen.length >= expected.length);
    if (this.error === null) {
      expect(byKey(this.#seen)).toEqual(byKey(expected));
      expect(sets(this.#seen)).toEqual(sets(expected));
    }
  }
}

function expectEqual(map: ReplicatedMap<number>, model: Model, prefix: string): void {
  expect(map.size).toBe(model.entries.size);
  // With so many keys, `deepStrictEqual` takes a fraction of the time of `expect`.
  const keys = model.keys(prefix);
  deepStrictEqual([...map.keys(prefix)], keys);
  deepStrictEqual(
    [...map.entries(prefix)],
    keys.map((key) => [key, model.get(key)]),
  );
  const hoursOf = (ms: Ttl | undefined, fromMs: number) =>
    typeof ms === "number" ? Math.round((ms - fromMs) / HOUR_MS) : ms;
  const { timeMs } = map.replicated;
  const actual = KEYS.map((key) => ({
    key,
    exists: map.has(key),
    value: map.get(key),
    ttlHours: hoursOf(map.getEntry(key)?.expiresAtMs, timeMs),
  }));
  const expected = KEYS.map((key) => ({
    key,
    exists: model.entries.has(key),
    value: model.get(key),
    ttlHours: hoursOf(model.entries.get(key)?.ttlMs, 0),
  }));
  expect(actual).toEqual(expected);
}

/** The maps of all nodes, each with a watcher, and their models. */
class Comparison {
  readonly #models = NAMES.map(() => new Model());
  readonly #maps: ReplicatedMap<number>[][] = [];
  readonly #watchers: Watcher[][] = [];

  constructor(readonly nodes: readonly EmbeddedCluster[]) {}

  #mapsOf(node: number): ReplicatedMap<number>[] {
    return this.#maps[node] ?? expect.unreachable(`the maps of node ${node} are not open`);
  }

  async #openMaps(node: number): Promise<void> {
    const opening = NAMES.map((name) => replicatedMap<number>(this.nodes[node]!, name, STORE));
    this.#maps[node] = await Promise.all(opening);
  }

  /** Opens the maps of nodes that have started, or watches them anew. */
  async open(numbers: readonly number[]): Promise<void> {
    await Promise.all(numbers.map((node) => this.#openMaps(node)));
    // Expired entries are removed now, or the new watchers would be told of expiries from before their start.
    for (const [at, map] of this.#mapsOf(numbers[0]!).entries()) {
      const { entries } = this.#models[at]!;
      for (const key of KEYS) if (!entries.has(key)) await map.delete(key);
    }
    for (const node of numbers) {
      const maps = this.#mapsOf(node);
      const prefix = node % 2 === 0 ? "" : "a";
      await maps[0]!.sync();
      this.#watchers[node] = maps.map((map, at) => new Watcher(map, this.#models[at]!, prefix));
    }
  }

  /** `away` is a node that cannot write. */
  async run(steps: readonly Step[], { away }: { readonly away?: number } = {}): Promise<void> {
    const present = NODES.filter((node) => node !== away);
    for (const step of steps) {
      const writingNode = present[step.node % present.length]!;
      const readingNode = present[(step.node + 1) % present.length]!;
      const map = this.#mapsOf(writingNode)[step.map]!;
      const reader = this.#mapsOf(readingNode)[step.map]!;
      const model = this.#models[step.map]!;
      await WRITES[step.call as keyof typeof WRITES](map, model, step);
      // biome-ignore lint/plugin: entries expire by the clock of the store's thread
      if (step.ttlMs === BRIEF_MS) await sleep(5 * BRIEF_MS);
      // An expired entry must be hidden at once, even before the store removes it.
      expectEqual(map, model, step.key.slice(0, 1));
      expect(await reader.read(step.key)).toBe(model.get(step.key));
      expectEqual(reader, model, step.prefix);
    }
  }

  /** Writes more than the log keeps, so that a node which is away needs a snapshot. */
  async outrunLog(node: number): Promise<void> {
    await using filler = await replicatedMap(this.nodes[node]!, "filler");
    for (let i = 0; i < 15; i++) await filler.set("key", "x".repeat(300_000));
  }

  /** Compares all nodes. @returns the errors of each node's watchers */
  async check(): Promise<unknown[][]> {
    for (const node of NODES)
      for (const [at, map] of this.#mapsOf(node).entries()) {
        await map.sync();
        for (const prefix of PREFIXES) expectEqual(map, this.#models[at]!, prefix);
        const watcher = this.#watchers[node]?.[at] ?? expect.unreachable(`node ${node} is not watched`);
        await watcher.check();
      }
    return this.#watchers.map((watchers) => watchers.flatMap(({ error }) => error ?? []));
  }

  async expectComplete(): Promise<void> {
    expect(await this.check()).toEqual([[], [], []]);
  }
}

/** A run takes seconds, so it is not shrunk. */
function forRandomSteps(run: (next: () => Step[]) => Promise<void>): Promise<void> {
  const phases = fc.array(fc.array(STEP, { minLength: 60, maxLength: 60 }), { minLength: 4, maxLength: 4 });
  return fc.assert(
    fc.property(fc.noBias(phases), (lists) => {
      const remaining = lists.values();
      return run(() => remaining.next().value ?? expect.unreachable("a test has at most four phases"));
    }),
    { numRuns: 1, endOnFailure: true },
  );
}

it(
  "equals its model after a partition, a snapshot and a crash of all nodes",
  () =>
    forRandomSteps(async (next) => {
      await using instances = new Instances(0);
      await using cluster = await openTestCluster(3, { stateDirectory: instances.directory });
      const comparison = new Comparison(cluster.nodes);
      await comparison.open(NODES);
      await comparison.run(next());
      await comparison.expectComplete();

      await cluster.cut(cluster.nodes[2]!);
      await comparison.run(next(), { away: 2 });
      await comparison.outrunLog(0);
      await cluster.heal();
      expect(await comparison.check()).toEqual([[], [], NAMES.map(() => expect.any(ChangesLostError))]);
      await comparison.open([2]);
      await comparison.run(next());
      await comparison.expectComplete();

      await Promise.all(cluster.nodes.map((node) => cluster.kill(node)));
      for (const node of [...cluster.nodes]) await cluster.restart(node);
      await comparison.open(NODES);
      await comparison.run(next());
      await comparison.expectComplete();
    }),
  120_000,
);

it(
  "equals its model on instances with peers, after restarts of one and of all",
  () =>
    forRandomSteps(async (next) => {
      await using instances = new Instances(3);
      await instances.startAll(STORE);
      const comparison = new Comparison(instances.nodes);
      await comparison.open(NODES);
      await comparison.run(next());

      await instances.nodes[0]!.close();
      await comparison.run(next(), { away: 0 });
      await comparison.outrunLog(1);
      await instances.start(0, STORE);
      await comparison.open([0]);
      await comparison.run(next());
      await comparison.expectComplete();

      await Promise.all(instances.nodes.map((node) => node.close()));
      await instances.startAll(STORE);
      await comparison.open(NODES);
      await comparison.run(next());
      await comparison.expectComplete();
    }),
  120_000,
);
