import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Database, joinFields, openSqlite, StoreState } from "../src/internal/engine.ts";
import { PAGE_BYTES } from "../src/storage/database.ts";
import { decodeKey, encodeKey, entryBytes } from "../src/store/entry.ts";
import { SnapshotLostError } from "../src/store/snapshot.ts";
import type { ClearResult, CommandHead, Operation } from "../src/store/store-state.ts";
import { checkTables, mapBytes } from "../src/store/tables.ts";

const NO_LIMIT = 2 ** 30;
const sizeOf = (key: string, value: string) => entryBytes(encodeKey(key), Buffer.from(value));

function stateWith(limitBytes = NO_LIMIT, database = new Database(openSqlite(null)), format = 2) {
  database.connection.exec(`PRAGMA store.page_size = ${PAGE_BYTES}`);
  const changes: string[] = [];
  const state = new StoreState(database, (change) =>
    changes.push(change === null ? "snapshot" : `${change.type} ${decodeKey(change.key)}`),
  );
  const apply = (head: CommandHead, values: string[] = [], timeMs = 0) =>
    state.apply(joinFields([JSON.stringify(head), ...values]), timeMs, limitBytes, format);
  const run = (name: string, operation: Operation, timeMs = 0) => apply([name, operation], [], timeMs);
  const set = (name: string, key: string, value = "v", ttlMs: number | null = null) =>
    apply([name, ["set", [key, ttlMs]]], [value]);
  const keysOf = (name: string) => state.entriesOf(name).map(({ key }) => key);
  const rows = () => database.connection.all("SELECT * FROM entries ORDER BY id");
  /** Commits, and checks the checksums and counts. */
  const commit = () => {
    state.tables.save();
    database.commit();
    checkTables(database);
  };
  const pages = (pragma: string) => database.connection.get<[number]>(`PRAGMA store.${pragma}`)![0];
  const usedBytes = () => PAGE_BYTES * (pages("page_count") - pages("freelist_count"));
  return { state, database, changes, apply, run, set, keysOf, rows, commit, usedBytes };
}

function take(state: StoreState, chunks: Iterable<Uint8Array>) {
  const snapshot = state.openSnapshot();
  for (const chunk of chunks) snapshot.add(Buffer.from(chunk));
  return snapshot;
}

it("behaves like a Map for any keys and lengths of values, counts its bytes, and is the same when it is read again", () => {
  const key = fc.oneof(fc.nat(40).map(String), fc.constantFrom("", "\ud800", "é\n\0", "k".repeat(200)));
  const length = fc.oneof({ arbitrary: fc.nat(200), weight: 30 }, { arbitrary: fc.nat(200_000), weight: 1 });
  const step = fc.tuple(fc.constantFrom("a", "b"), key, fc.option(length));
  const property = fc.property(fc.array(step, { size: "large" }), (steps) => {
    const { database, run, set, commit } = stateWith();
    const maps = { a: new Map<string, string>(), b: new Map<string, string>() };
    for (const name of ["a", "b"]) run(name, ["open", [null]]);
    for (const [at, [name, key, length]] of steps.entries()) {
      if (length === null) expect(run(name, ["delete", [key]])).toBe(maps[name].delete(key));
      else set(name, key, maps[name].set(key, "".padEnd(length, `${at}.`)).get(key));
    }
    commit();
    const { state } = stateWith(NO_LIMIT, database);
    let bytes = 2 * mapBytes("a");
    for (const [name, map] of Object.entries(maps)) {
      expect(state.entriesOf(name).map(({ key, value }) => [key, value])).toEqual([...map]);
      for (const entry of map) bytes += sizeOf(...entry);
    }
    expect(state.tables.bytes).toBe(bytes);
  });
  fc.assert(property, { numRuns: 10 });
});

it.each([
  ...[10, 300, 520, 2100, 4500, 8000, 100_000].map((length) => [0, length]),
  [200, 10],
  [505, 10],
  [3000, 10],
])("counts about the pages that keys of %i characters and values of %i bytes take", (keyLength, length) => {
  const { state, set, usedBytes } = stateWith();
  for (let i = 0; state.tables.bytes < 1_000_000; i++)
    set("m", `session:${(i * 7919) % 100_003}`.padEnd(keyLength), "x".repeat(length), 1e12);
  expect(Math.abs(usedBytes() / state.tables.bytes - 1)).toBeLessThan(0.2);
});

it.each([
  [1, false, ["b", "a"]],
  [2, false, ["a", "b"]],
  [2, true, ["b", "a"]],
])(
  "moves the row of an overwritten key only in format 1 or in a cache: format %i, cache %s",
  (format, isCache, order) => {
    const { run, set, keysOf } = stateWith(NO_LIMIT, undefined, format);
    run("m", ["open", [isCache]]);
    for (const key of "aba") set("m", key);
    expect(keysOf("m")).toEqual(order);
  },
);

it("goes on counting by the pages of format 1 in a store that was created in it", () => {
  const old = stateWith(NO_LIMIT, undefined, 1);
  old.set("m", "a", "x".repeat(2100));
  old.commit();
  const { state, set } = stateWith(NO_LIMIT, old.database);
  set("m", "b", "x".repeat(2100));
  expect(state.tables.maps.get("m")!.bytes).toBe(2 * 4147);
});

describe("a snapshot that follows the writes", () => {
  it("has the state at its last chunk, whatever happens between its chunks, and beside another", () => {
    const key = fc.nat(14).map(String);
    const step = fc.tuple(
      fc.constantFrom("set", "set", "delete", "touch", 0, 1),
      fc.constantFrom("m", "cache"),
      key,
    );
    const property = fc.property(fc.array(step, { minLength: 60, maxLength: 90 }), (steps) => {
      const { state, run, set } = stateWith();
      run("cache", ["open", [true]]);
      for (let i = 0; i < 20; i++) set(i % 2 ? "m" : "cache", `${i >> 1}`, "x".repeat(30_000));
      const summaryOf = ({ tables }: StoreState) => JSON.stringify([tables.totals, [...tables.maps]]);
      const transfers = [0, 1].map(() => ({
        source: state.snapshot("last")[Symbol.iterator](),
        chunks: [] as Uint8Array[],
        expected: "",
      }));
      const advance = (transfer: (typeof transfers)[number]) => {
        const { done, value } = transfer.source.next();
        if (done) return false;
        transfer.chunks.push(value);
        transfer.expected = summaryOf(state);
        return true;
      };
      for (const [verb, name, key] of steps) {
        if (verb === "set") set(name, key);
        else if (verb === "delete") run(name, [verb, [key]]);
        else if (verb === "touch") run(name, [verb, [key, 1000]]);
        else advance(transfers[Number(verb)]!);
      }
      for (const transfer of transfers) {
        while (advance(transfer));
        const copy = stateWith();
        take(copy.state, transfer.chunks).install();
        copy.commit();
        expect(summaryOf(copy.state)).toBe(transfer.expected);
      }
      expect(state.tables.observers.size).toBe(0);
    });
    fc.assert(property, { numRuns: 8 });
  });

  it("ends although more is overwritten between its steps than a usual chunk has", () => {
    const { state, set } = stateWith();
    let writes = 0;
    const write = () => set("m", `${writes++ % 20}`, "x".repeat(40_000));
    while (writes < 20) write();
    for (const chunk of state.snapshot("last")) {
      for (let i = 0; i < 5; i++) write();
      expect([writes < 150, chunk.length < 400_000]).toEqual([true, true]);
    }
  });

  it("ends with an error when its source takes a snapshot itself", () => {
    const { state } = stateWith();
    const snapshot = state.snapshot("last")[Symbol.iterator]();
    snapshot.next();
    take(state, stateWith().state.snapshot("last")).install();
    expect(() => snapshot.next()).toThrow(SnapshotLostError);
  });
});

describe("a snapshot", () => {
  it("has the state as it was when it began, and shows only when it is installed", () => {
    const { state, run, set, rows } = stateWith();
    run("cache", ["open", [true]]);
    run("", ["limit", [2 ** 29]]);
    for (let i = 2500; i > 0; i--) set("m", `key\n${i}`, `"${i}"`, i % 2 === 0 ? null : i);
    const [before, { bytes }] = [rows(), state.tables];
    const snapshot = state.snapshot("first")[Symbol.iterator]();
    const first = [snapshot.next().value, snapshot.next().value];
    run("m", ["touch", ["key\n1", 9]]);
    for (const key of ["key\n2", "key\n2", "key\n2500", "new"]) set("m", key, "later");
    run("m", ["clear", ["key\n1", null]]);
    const copy = stateWith();
    copy.set("old", "key");
    const taken = take(copy.state, [...first, ...{ [Symbol.iterator]: () => snapshot }]);
    expect([copy.keysOf("old"), copy.keysOf("m")]).toEqual([["key"], []]);
    taken.install();
    copy.commit();
    expect([copy.rows(), copy.changes]).toEqual([before, ["set key", "snapshot"]]);
    const again = stateWith(NO_LIMIT, copy.database);
    expect([again.state.tables.bytes, again.state.tables.totals.limitBytes]).toEqual([bytes, 2 ** 29]);
    expect([again.set("cache", "new"), again.state.cacheBytes]).toEqual([2501, sizeOf("new", "v")]);
  });

  it("leaves the replaced state, and one that was interrupted, to be deleted in slices", () => {
    const [source, copy] = [stateWith(), stateWith()];
    for (const { set } of [source, copy]) for (let i = 0; i < 3; i++) set("m", `${i}`, "x".repeat(600_000));
    take(copy.state, source.state.snapshot("first")).install();
    take(copy.state, source.state.snapshot("first"));
    copy.commit();
    const { tables } = stateWith(NO_LIMIT, copy.database).state;
    let steps = 0;
    for (; tables.hasObsolete; steps++) tables.deleteObsolete();
    expect([steps, copy.rows().length, copy.usedBytes() < 2_000_000]).toEqual([6, 3, true]);
  });

  it("is refused if a chunk is missing", () => {
    const { state, set } = stateWith();
    for (const key of "abc") set("m", key, "x".repeat(100_000));
    expect(take(stateWith().state, [...state.snapshot("first")].slice(0, -1)).install).toThrow(
      "wrong checksum",
    );
  });

  it("ends when too much has changed ahead of it, or at an entry that is damaged", () => {
    const { state, database, set } = stateWith();
    const fill = () => Array.from({ length: 9 }, (_, i) => set("m", `${i}`, "x".repeat(4_000_000)));
    fill();
    const snapshot = state.snapshot("first")[Symbol.iterator]();
    snapshot.next();
    fill();
    expect(() => snapshot.next()).toThrow(SnapshotLostError);
    database.write("UPDATE entries SET revision = 0 WHERE revision = 10");
    expect(() => [...state.snapshot("first")]).toThrow("has a wrong checksum");
  });
});

it("treats an expired key as absent before it is removed, and reports its expiry once", () => {
  const { state, changes, run, set, keysOf } = stateWith();
  for (const key of "abcd") set("m", key, "[5]", 10);
  expect([state.hasExpired(9), run("", ["expire", []], 9), state.hasExpired(10)]).toEqual([false, 9, true]);
  expect(run("m", ["increment", ["a", 1, "keep"]], 10)).toBe(1);
  expect([run("m", ["touch", ["b", 10]], 10), run("m", ["delete", ["c"]], 10)]).toEqual([false, false]);
  run("", ["expire", []], 10);
  expect(changes.slice(4)).toEqual(["expire a", "set a", "expire b", "expire c", "expire d"]);
  expect([keysOf("m"), state.hasExpired(1e15)]).toEqual([["a"], false]);
});

describe("in slices", () => {
  const filled = (count: number, value = "v") => {
    const member = stateWith();
    for (let i = 0; i < count; i++) member.set("m", `k${i}`, value, 10);
    return member;
  };

  it.each([
    [2500, 1, 3],
    [5, 600_000, 3],
  ])("expires %i keys of %i bytes", (count, length, expected) => {
    const { state, run } = filled(count, "x".repeat(length));
    let steps = 0;
    for (; state.hasExpired(10); steps++) run("", ["expire", []], 10);
    expect(steps).toBe(expected);
  });

  it("clears a prefix, but not the keys that are set meanwhile", () => {
    const { run, set, keysOf } = filled(2500);
    for (const key of ["j", "l"]) set("m", key);
    const counts: number[] = [];
    for (let next: ClearResult[1] = null; counts.length === 0 || next !== null; ) {
      const result = run("m", ["clear", ["k", next]]) as ClearResult;
      if (counts.push(result[0]) === 1) set("m", "k999");
      next = result[1];
    }
    expect([counts, keysOf("m")]).toEqual([
      [1000, 1000, 499],
      ["k999", "j", "l"],
    ]);
  });

  it("drops a map, which only a write that adds a key creates again", () => {
    const { state, apply, run, commit } = filled(1500);
    expect([run("m", ["drop", []]), run("m", ["drop", []]), run("m", ["delete", ["k"]])]).toEqual([
      false,
      true,
      false,
    ]);
    commit();
    expect([state.tables.bytes, state.tables.maps.size]).toEqual([0, 0]);
    apply(["m", ["set", ["k", null]], { isCache: true }], ["v"]);
    expect(state.cacheBytes).toBe(sizeOf("k", "v"));
  });

  it("evicts down to a lower limit, and as much as a command asks for", () => {
    const { state, run, keysOf } = filled(3500, "x".repeat(900));
    run("m", ["open", [true]]);
    run("", ["limit", [2 ** 20]]);
    expect(keysOf("m")).toHaveLength(2500);
    for (const _ of [1, 2]) run("", ["expire", []]);
    const { length } = keysOf("m");
    expect([state.tables.bytes <= 2 ** 20, length > 900]).toEqual([true, true]);
    run("", ["evict", [2000]]);
    expect(keysOf("m")).toHaveLength(length - 2);
  });
});

it("refuses the writes of a lock's holder once a later one has written, or when that may have been forgotten", () => {
  const { apply, keysOf, run } = stateWith();
  const write = (lock: string, token: string, minute = 0, heldMinute = minute) =>
    apply(
      ["m", ["set", ["k", null]], { lock: [lock, token, heldMinute * 60_000] }],
      ["v"],
      minute * 60_000,
    ) !== "lockLost";
  expect([write("a", "9"), write("a", "10"), write("a", "9"), write("b", "9")]).toEqual([
    true,
    true,
    false,
    true,
  ]);
  expect([write("a", "10", 9), write("a", "9", 18, 9), write("a", "9", 30, 9)]).toEqual([true, false, false]);
  run("", ["expire", []], 30 * 60_000);
  expect(keysOf("locks")).toEqual([]);
});

it("changes nothing for a command that is malformed", () => {
  const { state } = stateWith();
  const heads = [
    '[1,["delete",["k"]]]',
    '["m",["delete"]]',
    '["m",[1,[]]]',
    '["locks",["drop",[]]]',
    "7",
    "{",
  ];
  const commands = [...heads.map((head) => joinFields([head])), Buffer.from([9, 0, 0, 0]), Buffer.alloc(1)];
  for (const command of commands) expect(state.apply(command, 0, NO_LIMIT, 2)).toBe("malformed");
  expect(state.tables.bytes).toBe(0);
});

describe("at the limit", () => {
  const [SIZE, MAP] = [sizeOf("k", "v"), mapBytes("m")];

  it("refuses whatever would add data, but takes deletes and writes of the same size", () => {
    const { state, apply, run, set, keysOf } = stateWith(MAP + 3 * SIZE);
    expect(["a", "b", "c", "d"].map((key) => set("m", key))).toEqual([1, 2, 3, "full"]);
    expect([set("m", "a", "w"), set("m", "a", "w".repeat(100))]).toEqual([4, "full"]);
    expect(run("m", ["increment", ["n", 1, null]])).toBe("full");
    const update = (deleted: string[], keys: string[]) =>
      apply(["m", ["update", [[], deleted, keys, null]]], keys);
    expect([update(["a", "a"], ["d", "e"]), update(["a"], ["d"])]).toEqual(["full", true]);
    expect([run("m", ["delete", ["b"]]), set("m", "e")]).toEqual([true, 6]);
    expect([keysOf("m"), state.tables.bytes]).toEqual([["c", "d", "e"], MAP + 3 * SIZE]);
  });

  it("does not grow by new maps, except that of the nodes", () => {
    const { run, set } = stateWith(2 * MAP);
    expect(["a", "b", "c", "a"].map((name) => run(name, ["open", [null]]))).toEqual([
      true,
      true,
      "full",
      true,
    ]);
    expect([set("c", "key"), set("", "key")]).toEqual(["full", 1]);
  });

  it("evicts what was written or touched longest ago from the largest cache, and never from another map", () => {
    const { state, changes, run, set, keysOf } = stateWith(3 * MAP + 6 * SIZE);
    for (const name of ["m", "s"]) run(name, ["open", [true]]);
    set("p", "0");
    set("s", "0");
    for (const key of "abcd") set("m", key);
    set("m", "a");
    run("m", ["touch", ["b", null]]);
    set("m", "e");
    set("p", "1");
    expect(changes.filter((change) => change.startsWith("evict"))).toEqual(["evict c", "evict d"]);
    expect([keysOf("m"), keysOf("s")]).toEqual([["a", "b", "e"], ["0"]]);
    expect(set("m", "too large", "x".repeat(1000))).toBe("full");
    expect([..."23456"].map((key) => set("p", key) === "full")).toEqual([false, false, false, false, true]);
    expect([keysOf("p").length, state.tables.bytes]).toEqual([6, 3 * MAP + 6 * SIZE]);
  });

  it("evicts more than a slice of small entries for one large write", () => {
    const { state, run, set } = stateWith(300_000);
    run("m", ["open", [true]]);
    for (let i = 0; i < 3000; i++) set("m", `${i}`);
    set("m", "large", "x".repeat(250_000));
    expect(state.tables.bytes).toBeLessThanOrEqual(300_000);
  });

  it("evicts the same on a member that has joined by a snapshot", () => {
    const [first, second] = [stateWith(50 * SIZE), stateWith(50 * SIZE)];
    for (const name of ["m", "n"]) first.run(name, ["open", [true]]);
    for (let i = 0; i < 300; i++) {
      if (i === 150) take(second.state, first.state.snapshot("last")).install();
      for (const { set } of i < 150 ? [first] : [first, second]) set(i % 3 ? "m" : "n", `${(i * i) % 211}`);
    }
    expect(second.rows()).toEqual(first.rows());
    expect(first.rows().length).toBeLessThan(50);
  });
});
