import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { DamageError } from "../../src/storage/database.ts";
import { decodeKey, type Entry, entryBytes } from "../../src/store/entry.ts";
import { SnapshotLostError, scanEntries } from "../../src/store/snapshot.ts";
import { decodeChunk } from "../../src/store/snapshot-chunk.ts";
import type { StoreState } from "../../src/store/store-state.ts";
import { checkTables, mapBytes } from "../../src/store/tables.ts";
import { NO_LIMIT, sizeOf, stateWith, take } from "./test-state.ts";

/** A value that fills a chunk by itself. */
const LARGE = "x".repeat(70_000);
const MIB = 2 ** 20;

/** A committed state whose map "m" has a key for each letter. */
function stateOf(letters: string, value = "v") {
  const member = stateWith();
  for (const key of letters) member.set("m", key, value);
  member.commit();
  return { ...member, tables: member.state.tables };
}

/** A state with a large entry before and after a gap of ids, whose changes `announce` makes up without writing rows. */
function stateWithGap() {
  const member = stateOf("a", LARGE);
  const { tables } = member;
  const first = member.entry("m", "a")!;
  tables.totals.lastId += 100_000;
  member.set("m", "b", LARGE);
  let { id } = first;
  const announce = (change: "update" | "remove", valueBytes = 1) => {
    const entry: Entry = { ...first, id: ++id, value: Buffer.alloc(valueBytes) };
    for (const observe of tables.observers) observe(entry, change);
    return entryBytes(entry.key, entry.value);
  };
  return { ...member, announce };
}

describe("the tables", () => {
  it("save the sum of the checksums of their entries, as the format says", () => {
    const { database, entry } = stateOf("ab");
    const checksum = entry("m", "a")!.checksum + entry("m", "b")!.checksum;
    expect(database.record("totals")).toMatchObject({ checksum });
  });

  it("write nothing when nothing has changed", () => {
    const { tables, database } = stateOf("a");
    tables.save();
    expect(database.hasChanges).toBe(false);
  });

  it("write only the entry and the totals for a value of the same size", () => {
    const { database, set, commit } = stateOf("a");
    const changedRows = () => database.connection.get<[number]>("SELECT total_changes()")![0];
    const before = changedRows();
    set("m", "a", "w");
    commit();
    expect(changedRows() - before).toBe(2);
  });

  it("remember that a map has become a cache", () => {
    const { database, run, commit } = stateOf("a");
    run("m", ["open", [true]]);
    commit();
    expect(stateWith(NO_LIMIT, database).state.cacheBytes).toBe(sizeOf("a", "v"));
  });

  it("keep nothing of a map that was dropped", () => {
    const { tables, database, run, commit } = stateOf("a");
    run("m", ["drop", []]);
    commit();
    expect(tables.bytes).toBe(0);
    expect(stateWith(NO_LIMIT, database).state.tables.maps.size).toBe(0);
  });

  it("count the name of a map twice, for its row and its index", () => {
    expect(mapBytes("long") - mapBytes("")).toBe(2 * Buffer.byteLength("long", "utf16le"));
  });

  it.each([{ count: 1 }, { bytes: 1 }])("refuse to delete a map that has %j", (content) => {
    const { tables } = stateOf("");
    expect(() => tables.deleteMap({ ...tables.createMap("m", false), ...content })).toThrow(
      "is deleted with",
    );
  });

  it.each([{ count: 0 }, { bytes: 0 }])("refuse to remove an entry from a map that has %j", (content) => {
    const { tables, entry } = stateOf("a");
    Object.assign(tables.maps.get("m")!, content);
    expect(() => tables.remove([entry("m", "a")!])).toThrow("map 1 has");
  });
});

describe("the check of the tables", () => {
  it.each(["UPDATE maps SET is_cache = 1", "DELETE FROM maps WHERE id = 1", "DELETE FROM records"])(
    "finds damage after %s",
    (sql) => {
      const { database, set, commit } = stateOf("a");
      set("other", "a");
      commit();
      database.write(sql);
      expect(() => checkTables(database)).toThrow(DamageError);
    },
  );

  it("finds a row that is valid, but of another moment than the totals", () => {
    const { database, set } = stateOf("a");
    set("m", "a", "w");
    expect(() => checkTables(database)).toThrow(DamageError);
  });
});

describe("a snapshot that arrives", () => {
  it("shows how much of it is there", () => {
    const { state, tables } = stateOf("");
    take(state, [...stateOf("abc", LARGE).state.snapshot()].slice(0, 2));
    const size = sizeOf("a", LARGE);
    expect(tables.incoming).toMatchObject({ receivedBytes: size, expectedBytes: 3 * size });
  });

  it("can follow others whose tables are not deleted yet", () => {
    const { state, keysOf } = stateOf("");
    for (const key of "abc") take(state, stateOf(key).state.snapshot()).install();
    expect(keysOf("m")).toEqual(["c"]);
  });

  it("cannot be installed after another has begun", () => {
    const { state } = stateOf("");
    const first = take(state, stateOf("a").state.snapshot());
    state.openSnapshot();
    expect(first.install).toThrow("given up");
  });

  it("is deleted in one slice if it is small and was given up", () => {
    const { state, tables } = stateOf("");
    take(state, stateOf("abc").state.snapshot());
    tables.abandonSnapshot();
    const hasObsolete = ["rows", "table", "nothing"].map(() => {
      tables.deleteObsolete();
      return tables.hasObsolete;
    });
    expect(hasObsolete).toEqual([true, false, false]);
  });
});

describe("a scan of one map", () => {
  it("yields each of its entries once, as it was at the start", () => {
    const { tables, set, run } = stateOf("abc", LARGE);
    set("other", "x");
    set("m", "d", LARGE);
    const scan = scanEntries(tables, tables.maps.get("m")!.id);
    const entries = [...scan.next().value!, ...scan.next().value!];
    for (const key of ["a", "b", "b", "d", "new", "new"]) set("m", key, "later");
    set("other", "x", "later");
    run("m", ["delete", ["c"]]);
    entries.push(...[...scan].flat());
    expect(entries.map(({ key }) => decodeKey(key)).sort()).toEqual([..."abcd"]);
    expect(entries.every(({ value }) => `${value}` === LARGE)).toBe(true);
  });

  it("reads about one chunk in a step", () => {
    const steps = [...scanEntries(stateOf("ab", LARGE).tables, 1)];
    expect(steps.map((entries) => entries.length)).toEqual([0, 1, 1]);
  });

  it("no longer counts an old value towards its 32 MiB once it has yielded it", () => {
    const { tables, announce } = stateWithGap();
    const scan = scanEntries(tables, 1);
    scan.next();
    for (const _ of [1, 2]) {
      announce("remove", 20 * MIB);
      expect(scan.next().done).toBe(false);
    }
  });

  it.each([
    { change: "remove", goesOn: true },
    { change: "update", goesOn: false },
  ] as const)("also counts the ids of the rows that it must skip: %j", ({ change, goesOn }) => {
    const { tables, announce } = stateWithGap();
    scanEntries(tables, 1).next();
    let keptBytes = announce(change, 31 * MIB);
    while (keptBytes < 32 * MIB - 1000) keptBytes += announce(change);
    expect(tables.observers.size > 0).toBe(goesOn);
  });

  it("stops observing the tables when it is given up", () => {
    const { tables } = stateOf("a");
    const scan = scanEntries(tables, 1);
    scan.next();
    scan.return();
    expect(tables.observers.size).toBe(0);
  });
});

describe("the chunks of a snapshot", () => {
  /** Begins a snapshot. `next` reads and summarizes a chunk. */
  function sending(state: StoreState) {
    const chunks = state.snapshot()[Symbol.iterator]();
    chunks.next();
    const next = () => {
      const { head, removedIds, entries } = decodeChunk(chunks.next().value, false);
      const keys = entries.map(({ key }) => decodeKey(key)).join("");
      return { keys, removed: removedIds.length, isLast: head !== undefined };
    };
    return { next, giveUp: () => chunks.return!() };
  }

  it("have an entry again only if it has changed after its turn", () => {
    const { state, set } = stateOf("ab", LARGE);
    const { next } = sending(state);
    expect(next()).toEqual({ keys: "a", removed: 0, isLast: false });
    for (const key of "ab") set("m", key);
    expect(next()).toEqual({ keys: "ba", removed: 1, isLast: true });
  });

  it("leave no ids behind once another snapshot follows one that was given up", () => {
    const { state, database, set } = stateOf("ab", LARGE);
    const { next, giveUp } = sending(state);
    next();
    set("m", "a");
    giveUp();
    sending(state);
    expect(database.connection.all("SELECT * FROM outdated")).toEqual([]);
  });

  it("have a change that was made before a second snapshot began", () => {
    const { state, set } = stateOf("a", LARGE);
    const { next } = sending(state);
    next();
    set("m", "a");
    sending(state).next();
    expect(next().keys).toBe("a");
  });

  it("have a change for each of three receivers", () => {
    const { state, set } = stateOf("a", LARGE);
    const snapshots = [sending(state), sending(state), sending(state)];
    for (const { next } of snapshots) next();
    set("m", "a");
    expect(snapshots.map(({ next }) => next().keys)).toEqual(["a", "a", "a"]);
  });

  it.each(["remove", "update"] as const)(
    "have a limited number of ids of rows that are gone: %s",
    (change) => {
      const { state, announce } = stateWithGap();
      const { next } = sending(state);
      expect(next().keys + next().keys).toBe("ab");
      for (let i = 0; i < 2100; i++) announce(change);
      expect(next().removed).toBeLessThan(2100);
    },
  );

  it("have no entries, and do not end, while removals are due", () => {
    const { state, set, announce } = stateWithGap();
    set("m", "c");
    const { next } = sending(state);
    expect(next().keys + next().keys).toBe("ab");
    for (let i = 0; i < 2100; i++) announce("remove");
    expect(next()).toMatchObject({ keys: "", isLast: false });
  });
});

it("behaves like a Map for any keys and lengths of values, counts its bytes, and is the same when it is read again", {
  tags: "slow",
}, async () => {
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
  await fc.assert(property, { numRuns: 10 });
});

describe("a snapshot that follows the writes", () => {
  it("has the state at its last chunk, whatever happens between its chunks, and beside another", {
    tags: "slow",
  }, async () => {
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
        source: state.snapshot()[Symbol.iterator](),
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
    await fc.assert(property, { numRuns: 8 });
  });

  it("ends although more is overwritten between its steps than a usual chunk has", () => {
    const { state, set } = stateWith();
    let writes = 0;
    const write = () => set("m", `${writes++ % 20}`, "x".repeat(40_000));
    while (writes < 20) write();
    for (const chunk of state.snapshot()) {
      for (let i = 0; i < 5; i++) write();
      expect(writes).toBeLessThan(150);
      expect(chunk.length).toBeLessThan(400_000);
    }
  });

  it("ends with an error when its source takes a snapshot itself", () => {
    const { state } = stateWith();
    const snapshot = state.snapshot()[Symbol.iterator]();
    snapshot.next();
    take(state, stateWith().state.snapshot()).install();
    expect(() => snapshot.next()).toThrow(SnapshotLostError);
  });
});

describe("a snapshot", () => {
  it("has all rows and totals, and shows only when it is installed", { tags: "slow" }, () => {
    const { state, run, set, rows } = stateWith();
    run("cache", ["open", [true]]);
    run("", ["limit", [2 ** 29]]);
    for (let i = 2500; i > 0; i--) set("m", `key\n${i}`, `"${i}"`, i % 2 === 0 ? null : i);
    const [before, { bytes }] = [rows(), state.tables];
    const copy = stateWith();
    copy.set("old", "key");
    const taken = take(copy.state, state.snapshot());
    expect(copy.keysOf("old")).toEqual(["key"]);
    expect(copy.keysOf("m")).toEqual([]);
    taken.install();
    copy.commit();
    expect(copy.rows()).toEqual(before);
    expect(copy.changes).toEqual(["set key", "snapshot"]);
    const again = stateWith(NO_LIMIT, copy.database);
    expect(again.state.tables.bytes).toEqual(bytes);
    expect(again.state.tables.totals.limitBytes).toEqual(2 ** 29);
    expect(again.set("cache", "new")).toBe(2501);
    expect(again.state.cacheBytes).toEqual(sizeOf("new", "v"));
  });

  it("leaves the replaced state, and one that was interrupted, to be deleted in slices", () => {
    const [source, copy] = [stateWith(), stateWith()];
    for (const { set } of [source, copy]) for (let i = 0; i < 3; i++) set("m", `${i}`, "x".repeat(600_000));
    take(copy.state, source.state.snapshot()).install();
    take(copy.state, source.state.snapshot());
    copy.commit();
    const { tables } = stateWith(NO_LIMIT, copy.database).state;
    let steps = 0;
    for (; tables.hasObsolete; steps++) tables.deleteObsolete();
    expect(steps).toBe(6);
    expect(copy.rows()).toHaveLength(3);
    expect(copy.usedBytes()).toBeLessThan(2_000_000);
  });

  it("is refused if a chunk is missing", () => {
    const { state, set } = stateWith();
    for (const key of "abc") set("m", key, "x".repeat(100_000));
    expect(take(stateWith().state, [...state.snapshot()].toSpliced(1, 1)).install).toThrow("wrong checksum");
  });

  it("ends at an entry that is damaged", () => {
    const { state, database } = stateOf("a");
    database.write("UPDATE entries SET revision = 0");
    expect(() => [...state.snapshot()]).toThrow("has a wrong checksum");
  });
});
