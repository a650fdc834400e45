import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type CommandHead, joinFields, StoreState } from "../src/internal/engine.ts";
import type { MapChange } from "../src/store/store-state.ts";
import { entryBytes, Table } from "../src/store/table.ts";

const NO_LIMIT = 2 ** 30;

function stateWith(limitBytes = NO_LIMIT, seed = 1) {
  const state = new StoreState(seed);
  const changes: MapChange<string>[] = [];
  state.observers.add({ isWatched: (name) => name === "m", changed: (_, change) => changes.push(change) });
  const run = (head: CommandHead, values: string[] = [], timeMs = 0) =>
    state.apply(joinFields([JSON.stringify(head), ...values]), timeMs, limitBytes);
  const set = (name: string, key: string, value = "v", ttlMs: number | null = null) =>
    run(["set", name, [key, ttlMs]], [value]);
  return { state, changes, run, set };
}

/** Reads as another thread does, through a table of its own. */
function entriesOf({ table: { memory } }: StoreState, name: string) {
  const table = new Table(memory);
  return Array.from(table.slotsOf(table.find(0, name)), (slot) => ({
    key: table.key(slot),
    value: `${table.value(slot)}`,
    revision: table.revision(slot),
    expiresAtMs: table.expiresAtMs(slot),
  }));
}

const keysOf = (state: StoreState, name: string) => entriesOf(state, name).map(({ key }) => key);

function install(state: StoreState, chunks: Iterable<Uint8Array>): StoreState {
  const snapshot = state.openSnapshot();
  for (const chunk of chunks) snapshot.add(Buffer.from(chunk));
  snapshot.install();
  return state;
}

it("behaves like a Map for any keys and lengths of values, and counts its bytes", () => {
  const key = fc.oneof(fc.nat(40).map(String), fc.constantFrom("", "\ud800", "é\n", "k".repeat(200)));
  const length = fc.oneof({ arbitrary: fc.nat(200), weight: 30 }, { arbitrary: fc.nat(200_000), weight: 1 });
  const step = fc.tuple(fc.constantFrom("a", "b"), key, fc.option(length));
  const property = fc.property(fc.array(step, { size: "large" }), fc.nat(), (steps, seed) => {
    const { state, run, set } = stateWith(NO_LIMIT, seed);
    const maps = { a: new Map<string, string>(), b: new Map<string, string>() };
    for (const name of ["a", "b"]) run(["open", name, [null]]);
    for (const [at, [name, key, length]] of steps.entries()) {
      if (length === null) expect(run(["delete", name, [key]])).toBe(maps[name].delete(key));
      else set(name, key, maps[name].set(key, "".padEnd(length, `${at}.`)).get(key));
    }
    let bytes = 2 * entryBytes("a", 0);
    for (const [name, map] of Object.entries(maps)) {
      expect(entriesOf(state, name).map(({ key, value }) => [key, value])).toEqual([...map]);
      for (const [key, { length }] of map) bytes += entryBytes(key, length);
    }
    expect(state.bytes).toBe(bytes);
  });
  fc.assert(property, { numRuns: 20 });
});

it("finds every key through a table that was made before the memory grew, and reuses what is freed", () => {
  const { state, run, set } = stateWith();
  const reader = new Table(state.table.memory);
  const keys = Array.from({ length: 6000 }, (_, i) => `key ${i}`);
  const sizes = [0, 1].map(() => {
    for (const key of keys) set("m", key, key);
    const read = (key: string) => `${reader.value(reader.find(reader.find(0, "m"), key))}`;
    expect(reader.locked(() => keys.map(read))).toEqual(keys);
    expect([run(["clear", "m", ["key 1"]]), run(["clear", "m", [""]])]).toEqual([1111, 4889]);
    return [reader.memory.slots.byteLength, reader.memory.blocks.byteLength];
  });
  expect(sizes[1]).toEqual(sizes[0]);
});

it("hands over the state as it was when the snapshot began, with order, revisions and expiry times", () => {
  const { state, run, set } = stateWith();
  run(["open", "cache", [true]]);
  for (let i = 2500; i > 0; i--) set("m", `key\n${i}`, `"${i}"`, i % 2 === 0 ? null : i);
  const [before, { bytes }] = [entriesOf(state, "m"), state];
  const snapshot = state.snapshot()[Symbol.iterator]();
  const first = snapshot.next().value;
  run(["touch", "m", ["key\n1", 9]]);
  set("m", "key\n2", "later");
  run(["clear", "m", ["key\n1"]]);
  for (let i = 0; i < 100; i++) set("m", `in a freed slot ${i}`);
  const copy = stateWith();
  install(copy.state, [first, ...{ [Symbol.iterator]: () => snapshot }]);
  expect([entriesOf(copy.state, "m"), copy.state.bytes]).toEqual([before, bytes]);
  expect(copy.set("cache", "new")).toBe(2501);
  expect(copy.state.permanentBytes).toBe(bytes);
});

it("reports only the differences when a snapshot replaces the state", () => {
  const [behind, ahead] = [stateWith(), stateWith()];
  for (const { set } of [behind, ahead]) for (const key of ["same", "changed", "gone"]) set("m", key, "old");
  ahead.set("m", "changed", "new");
  ahead.set("m", "added", "new");
  ahead.set("unwatched", "key");
  ahead.run(["delete", "m", ["gone"]]);
  install(behind.state, ahead.state.snapshot());
  expect(behind.changes.slice(3)).toEqual([
    { type: "delete", key: "gone", was: "old" },
    { type: "set", key: "changed", value: "new", revision: 4, was: "old" },
    { type: "set", key: "added", value: "new", revision: 5, was: undefined },
  ]);
});

it("treats an expired key as absent before it is removed, and reports its expiry once", () => {
  const { state, changes, run, set } = stateWith();
  for (const key of ["a", "b", "c", "d"]) set("m", key, "[5]", 10);
  expect(state.expiryCommands(9, 100)).toEqual([]);
  expect(run(["increment", "m", ["a", 1, "keep"]], [], 10)).toBe(1);
  expect([run(["touch", "m", ["b", 10]], [], 10), run(["delete", "m", ["c"]], [], 10)]).toEqual([
    false,
    false,
  ]);
  const commands = state.expiryCommands(10, 100);
  expect(commands).toEqual([["expire", "m", [["d"]]]]);
  run(["expire", "m", [["a", "d"]]], [], 10);
  expect(changes.slice(4).map(({ type }) => type)).toEqual(["expire", "set", "expire", "expire", "expire"]);
  expect([keysOf(state, "m"), state.expiryCommands(1e15, 100)]).toEqual([["a"], []]);
});

it("removes keys that expire together a few at a time", () => {
  const { state, run, set } = stateWith();
  for (let i = 0; i < 5000; i++) set("m", `${i}`, "v", 10);
  const counts: number[] = [];
  for (let [head] = state.expiryCommands(10, 1000); head; [head] = state.expiryCommands(10, 1000)) {
    counts.push((head[2][0] as string[]).length);
    run(head, [], 10);
  }
  expect([counts.length, keysOf(state, "m")]).toEqual([5, []]);
});

it("changes nothing for a command that is malformed", () => {
  const { state } = stateWith();
  const heads = [
    '["set","m",["k",null]]',
    '["toString","m",[]]',
    '["delete",1,["k"]]',
    '["delete","m",[1]]',
    "7",
    "{",
  ];
  const commands = [...heads.map((head) => joinFields([head])), Buffer.from([9, 0, 0, 0]), Buffer.alloc(1)];
  for (const command of commands) expect(state.apply(command, 0, NO_LIMIT)).toBe("malformed");
  expect(state.bytes).toBe(0);
});

describe("at the limit", () => {
  const SIZE = entryBytes("k", 1);

  it("refuses whatever would add data, but takes deletes and writes of the same size", () => {
    const { state, run, set } = stateWith(4 * SIZE);
    expect(["a", "b", "c", "d"].map((key) => set("m", key))).toEqual([1, 2, 3, "full"]);
    expect([set("m", "a", "w"), set("m", "a", "w".repeat(100))]).toEqual([4, "full"]);
    expect(run(["increment", "m", ["n", 1, null]])).toBe("full");
    const update = (deleted: string[], keys: string[]) =>
      run(["update", "m", [[], deleted, keys, null, false]], keys);
    expect([update(["a", "a"], ["d", "e"]), update(["a"], ["d"])]).toEqual(["full", true]);
    expect([run(["delete", "m", ["b"]]), set("m", "e")]).toEqual([true, 6]);
    expect([keysOf(state, "m"), state.bytes]).toEqual([["c", "d", "e"], 4 * SIZE]);
  });

  it("does not grow by new namespaces, except that of the members", () => {
    const { run } = stateWith(2 * SIZE);
    const opened = ["a", "b", "c", "d", ""].map((name) => run(["open", name, [null]]));
    expect(opened).toEqual([true, true, true, "full", true]);
  });

  it("evicts what was written or touched longest ago from the largest cache, and never from another map", () => {
    const { state, changes, run, set } = stateWith(9 * SIZE);
    for (const name of ["m", "s"]) run(["open", name, [true]]);
    set("p", "0");
    set("s", "0");
    for (const key of "abcd") set("m", key);
    set("m", "a");
    run(["touch", "m", ["b", null]]);
    set("m", "e");
    set("p", "1");
    expect(changes.filter(({ type }) => type === "evict").map(({ key }) => key)).toEqual(["c", "d"]);
    expect([keysOf(state, "m"), keysOf(state, "s")]).toEqual([["a", "b", "e"], ["0"]]);
    expect(set("m", "too large", "x".repeat(1000))).toBe("full");
    expect([..."23456"].map((key) => set("p", key) === "full")).toEqual([false, false, false, false, true]);
    expect([keysOf(state, "p").length, state.bytes]).toEqual([6, 9 * SIZE]);
  });

  it("evicts the same on a member that has joined by a snapshot", () => {
    const [first, second] = [stateWith(50 * SIZE, 1), stateWith(50 * SIZE, 2)];
    first.run(["open", "m", [true]]);
    for (let i = 0; i < 300; i++) {
      if (i === 150) install(second.state, first.state.snapshot());
      for (const { set } of i < 150 ? [first] : [first, second]) set("m", `${(i * i) % 211}`);
    }
    expect(entriesOf(second.state, "m")).toEqual(entriesOf(first.state, "m"));
    expect(keysOf(first.state, "m")).toHaveLength(49);
  });
});
