import { describe, expect, it, vi } from "vitest";
import { joinFields } from "../../src/protocol/fields.ts";
import { encodeKey } from "../../src/store/entry.ts";
import { type ClearResult, isValidCommand, type Ttl } from "../../src/store/store-state.ts";
import { mapBytes, SLICE_BYTES } from "../../src/store/tables.ts";
import { NO_LIMIT, sizeOf, stateWith, take } from "./test-state.ts";

const MINUTE_MS = 60_000;

describe("open", () => {
  it.each([
    { flags: [null], isCache: false },
    { flags: [true, null], isCache: true },
    { flags: [false, true], isCache: true },
    { flags: [true, false], isCache: false },
  ])("changes whether a map is a cache only if it says so: %j", ({ flags, isCache }) => {
    const { state, run } = stateWith();
    for (const flag of flags) run("m", ["open", [flag]]);
    expect(state.tables.maps.get("m")).toMatchObject({ isCache });
  });
});

describe("the time to live", () => {
  it.each<{ ttl: Ttl; expiresAtMs: number | null }>([
    { ttl: 20, expiresAtMs: 25 },
    { ttl: null, expiresAtMs: null },
    { ttl: "keep", expiresAtMs: 10 },
  ])("of a write replaces the old one, unless that is kept: %j", ({ ttl, expiresAtMs }) => {
    const { apply, set, entry } = stateWith();
    set("m", "k", "v", 10);
    apply(["m", ["set", ["k", ttl]]], ["w"], 5);
    expect(entry("m", "k")).toMatchObject({ expiresAtMs });
  });

  it("of a counter begins with its first increment", () => {
    const { run, entry } = stateWith();
    for (const timeMs of [0, 5]) run("m", ["increment", ["k", 1, 10]], timeMs);
    expect(entry("m", "k")).toMatchObject({ expiresAtMs: 10 });
  });

  it("is all that a touch changes", () => {
    const { run, set, entry } = stateWith();
    set("m", "k", "v");
    expect(run("m", ["touch", ["k", 10]], 5)).toBe(true);
    expect(entry("m", "k")).toMatchObject({ expiresAtMs: 15, revision: 1, value: Buffer.from("v") });
  });

  it("is reported as touched only if there was one before", () => {
    const { run, set, changes } = stateWith();
    set("m", "lasting");
    set("m", "expiring", "v", 10);
    for (const key of ["lasting", "expiring"]) run("m", ["touch", [key, 20]]);
    expect(changes.slice(2)).toEqual(["touch expiring"]);
  });
});

describe("increment", () => {
  it("adds to the stored number", () => {
    const { run } = stateWith();
    expect([5, 2, -1].map((by) => run("m", ["increment", ["k", by, null]]))).toEqual([5, 7, 6]);
  });

  it.each(['["text"]', "{"])("leaves the value %s as it is", (value) => {
    const { state, run, set } = stateWith();
    set("m", "k", value);
    expect(run("m", ["increment", ["k", 1, null]])).toBe("notNumber");
    expect(state.entriesOf("m")).toEqual([{ key: "k", value }]);
  });
});

describe("update", () => {
  it.each<{ expected: Record<string, number | string>; isApplied: boolean }>([
    { expected: { a: 1, absent: 0 }, isApplied: true },
    { expected: { a: "A", b: "B" }, isApplied: true },
    { expected: { a: 2 }, isApplied: false },
    { expected: { a: 0 }, isApplied: false },
    { expected: { a: "A", b: "A" }, isApplied: false },
    { expected: { absent: "A" }, isApplied: false },
  ])("is applied whole if all revisions and values match, or not at all: %j", ({ expected, isApplied }) => {
    const { state, apply, set } = stateWith();
    for (const key of "ab") set("m", key, key.toUpperCase());
    const conditions = Object.entries(expected).map(([key, wanted]): [string, number | null] => [
      key,
      typeof wanted === "number" ? wanted : null,
    ]);
    const values = [...Object.values(expected).filter((wanted) => typeof wanted === "string"), "X", "Y"];
    expect(apply(["m", ["update", [conditions, ["a"], ["b", "c"], null]]], values)).toBe(isApplied);
    const content = Object.fromEntries(state.entriesOf("m").map(({ key, value }) => [key, value]));
    expect(content).toEqual(isApplied ? { b: "X", c: "Y" } : { a: "A", b: "B" });
  });
});

describe("a map that does not exist", () => {
  it("has no entries", () => {
    const { set, keysOf } = stateWith();
    set("other", "k");
    expect(keysOf("m")).toEqual([]);
  });

  it("is cleared at once", () => {
    expect(stateWith().run("m", ["clear", ["", null]])).toEqual([0, null]);
  });

  it("is dropped at once", () => {
    expect(stateWith().run("m", ["drop", []])).toBe(true);
  });
});

it("reports a write with its revision and the old value", () => {
  const { state, set } = stateWith();
  set("m", "k", "old");
  const changed = vi.spyOn(state, "changed");
  set("m", "k", "new");
  const values = { value: Buffer.from("new"), was: Buffer.from("old") };
  expect(changed).toHaveBeenCalledWith({
    type: "set",
    map: "m",
    key: encodeKey("k"),
    revision: 2,
    ...values,
  });
});

it("counts the keys that clear deletes, up to the last one written, but not those that had expired", () => {
  const { run, set } = stateWith();
  set("m", "expired", "v", 10);
  set("m", "live");
  expect(run("m", ["clear", ["", null]], 10)).toEqual([1, null]);
});

it("ends a slice when its keys and values have reached the size of one", () => {
  const { run, set } = stateWith();
  set("m", "a", "x".repeat(SLICE_BYTES - encodeKey("a").length));
  set("m", "b");
  expect(run("m", ["clear", ["", null]])).toEqual([1, ["b", 2]]);
});

it("goes on with a clear at the key that its last slice has named", () => {
  const { run, set, keysOf } = stateWith();
  for (const key of "abc") set("m", key);
  run("m", ["clear", ["", ["b", 3]]]);
  expect(keysOf("m")).toEqual(["a"]);
});

it("evicts no more than it is asked to", () => {
  const { run, set, keysOf } = stateWith();
  run("m", ["open", [true]]);
  for (const key of "ab") set("m", key);
  run("", ["evict", [sizeOf("a", "v")]]);
  expect(keysOf("m")).toEqual(["b"]);
});

describe("a command of a later release", () => {
  it.each([
    ['["m",["rename",[]]]'],
    ['["m",["drop",[1]]]'],
    ['["m",["drop",[],1]]'],
    ['["m",["drop",[]],{},1]'],
    ['["m",["drop",[]],{"later":1}]'],
    ['["m",["drop",[]]]', "value"],
    ['["m",["set",["k",null]]]'],
  ])("stops the member, and is not skipped: %s", (...command) => {
    const apply = () => stateWith().state.apply(joinFields(command), 0, NO_LIMIT, 2);
    expect(apply).toThrow(/CS_ERR_VERSION.*Upgrade/);
  });

  it("is named by the beginning of its verb only", () => {
    const command = joinFields([JSON.stringify(["m", ["x".repeat(1000), []]])]);
    expect(() => stateWith().state.apply(command, 0, NO_LIMIT, 2)).toThrow(/"x{1,100}"/);
  });

  it("can be told from a valid one before it is proposed", () => {
    expect(isValidCommand(['["m",["set",["k",null]]]', "v"])).toBe(true);
    expect(isValidCommand(['["m",["rename",[]]]'])).toBe(false);
  });
});

describe("the token of a lock", () => {
  function locked(limitBytes?: number) {
    const member = stateWith(limitBytes);
    const write = (token: string, { minute = 0, heldMinute = 0, value = "v" } = {}) =>
      member.apply(
        ["m", ["set", ["k", null]], { isCache: true, lock: ["lock", token, heldMinute * MINUTE_MS] }],
        [value],
        minute * MINUTE_MS,
      );
    return { ...member, write };
  }

  it("is not evicted, although the first write with it has created a cache", () => {
    const { run, write } = locked();
    write("2");
    run("", ["evict", [NO_LIMIT]]);
    expect(write("1")).toBe("lockLost");
  });

  it("is not written again for each write", () => {
    const { changes, write } = locked();
    for (const minute of [0, 1]) write("1", { minute });
    expect(changes).toEqual(["set k", "set lock", "set k"]);
  });

  it("takes no room for a write that does not fit", () => {
    const { state, write } = locked(1000);
    expect(write("1", { value: "x".repeat(1000) })).toBe("full");
    expect(state.tables.bytes).toBe(0);
  });

  it("is refused ten minutes after the lock was seen to be held", () => {
    expect(locked().write("1", { minute: 10, heldMinute: 0 })).toBe("lockLost");
  });
});

describe("above the limit", () => {
  function overfull() {
    const before = stateWith();
    before.run("m", ["increment", ["k", 1, null]]);
    before.commit();
    return stateWith(1, before.database);
  }

  it("takes a write that adds nothing", () => {
    expect(overfull().run("m", ["increment", ["k", 1, null]])).toBe(2);
  });

  it("takes an update that only deletes, even in a map that does not exist", () => {
    expect(overfull().run("other", ["update", [[], ["k"], [], null]])).toBe(true);
  });
});

it.each([false, true])("lets a value grow to the limit, and no further: cache %s", (isCache) => {
  const { run, set } = stateWith(mapBytes("m") + sizeOf("k", "x".repeat(200)));
  run("m", ["open", [isCache]]);
  expect([100, 200, 250].map((length) => set("m", "k", "x".repeat(length)))).toEqual([1, 2, "full"]);
});

it("evicts from the older of two caches of the same size", () => {
  const { run, set, keysOf } = stateWith();
  for (const name of ["older", "newer"]) {
    run(name, ["open", [true]]);
    set(name, "k");
  }
  expect(run("", ["evict", [1]])).toBe(true);
  expect({ older: keysOf("older"), newer: keysOf("newer") }).toEqual({ older: [], newer: ["k"] });
});

it("counts and evicts a map only while it is a cache", () => {
  const { state, run, set, keysOf } = stateWith();
  for (const name of ["was", "becomes"]) {
    run(name, ["open", [name === "was"]]);
    set(name, "k", name);
    run(name, ["open", [name !== "was"]]);
  }
  expect(state.cacheBytes).toBe(sizeOf("k", "becomes"));
  run("", ["evict", [1000]]);
  expect([keysOf("was"), keysOf("becomes"), state.cacheBytes]).toEqual([["k"], [], 0]);
});

it("clears no key before the prefix, wherever it is told to continue", () => {
  const { run, set, keysOf } = stateWith();
  for (const key of ["a", "b1", "c"]) set("m", key);
  run("m", ["clear", ["b", ["a", 99]]]);
  expect(keysOf("m")).toEqual(["a", "c"]);
});

it("follows the limit that a command has set", () => {
  const { run, set } = stateWith(1);
  expect(run("", ["limit", [2 ** 20]])).toBe(true);
  expect(set("m", "k")).toBe(1);
});

it.each([
  { isCache: false, order: ["a", "b"] },
  { isCache: true, order: ["b", "a"] },
])("moves the row of an overwritten key only in a cache: %j", ({ isCache, order }) => {
  const { run, set, keysOf } = stateWith();
  run("m", ["open", [isCache]]);
  for (const key of "aba") set("m", key);
  expect(keysOf("m")).toEqual(order);
});

it("treats an expired key as absent before it is removed, and reports its expiry once", () => {
  const { state, changes, run, set, keysOf } = stateWith();
  for (const key of "abcd") set("m", key, "[5]", 10);
  expect(state.hasExpired(9)).toBe(false);
  expect(run("", ["expire", []], 9)).toBe(9);
  expect(state.hasExpired(10)).toBe(true);
  expect(run("m", ["increment", ["a", 1, "keep"]], 10)).toBe(1);
  expect(run("m", ["touch", ["b", 10]], 10)).toBe(false);
  expect(run("m", ["delete", ["c"]], 10)).toBe(false);
  run("", ["expire", []], 10);
  expect(changes.slice(4)).toEqual(["expire a", "set a", "expire b", "expire c", "expire d"]);
  expect(keysOf("m")).toEqual(["a"]);
  expect(state.hasExpired(1e15)).toBe(false);
});

it("refuses the writes of a lock's holder once a later one has written, or when that may have been forgotten", () => {
  const { apply, keysOf, run } = stateWith();
  const write = (lock: string, token: string, minute = 0, heldMinute = minute) =>
    apply(
      ["m", ["set", ["k", null]], { lock: [lock, token, heldMinute * 60_000] }],
      ["v"],
      minute * 60_000,
    ) !== "lockLost";
  expect(write("a", "9")).toBe(true);
  expect(write("a", "10")).toBe(true);
  expect(write("a", "9")).toBe(false);
  expect(write("b", "9")).toBe(true);
  expect(write("a", "10", 9)).toBe(true);
  expect(write("a", "9", 18, 9)).toBe(false);
  expect(write("a", "9", 30, 9)).toBe(false);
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
    expect(set("m", "a", "w")).toBe(4);
    expect(set("m", "a", "w".repeat(100))).toBe("full");
    expect(run("m", ["increment", ["n", 1, null]])).toBe("full");
    const update = (deleted: string[], keys: string[]) =>
      apply(["m", ["update", [[], deleted, keys, null]]], keys);
    expect(update(["a", "a"], ["d", "e"])).toBe("full");
    expect(update(["a"], ["d"])).toBe(true);
    expect(run("m", ["delete", ["b"]])).toBe(true);
    expect(set("m", "e")).toBe(6);
    expect(keysOf("m")).toEqual(["c", "d", "e"]);
    expect(state.tables.bytes).toEqual(MAP + 3 * SIZE);
  });

  it("does not grow by new maps, except that of the nodes", () => {
    const { run, set } = stateWith(2 * MAP);
    expect(["a", "b", "c", "a"].map((name) => run(name, ["open", [null]]))).toEqual([
      true,
      true,
      "full",
      true,
    ]);
    expect(set("c", "key")).toBe("full");
    expect(set("", "key")).toBe(1);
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
    expect(keysOf("m")).toEqual(["a", "b", "e"]);
    expect(keysOf("s")).toEqual(["0"]);
    expect(set("m", "too large", "x".repeat(1000))).toBe("full");
    expect([..."23456"].map((key) => set("p", key) === "full")).toEqual([false, false, false, false, true]);
    expect(keysOf("p")).toHaveLength(6);
    expect(state.tables.bytes).toEqual(3 * MAP + 6 * SIZE);
  });

  it("evicts more than a slice of small entries for one large write", { tags: "slow" }, () => {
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
      if (i === 150) take(second.state, first.state.snapshot()).install();
      for (const { set } of i < 150 ? [first] : [first, second]) set(i % 3 ? "m" : "n", `${(i * i) % 211}`);
    }
    expect(second.rows()).toEqual(first.rows());
    expect(first.rows().length).toBeLessThan(50);
  });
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

  it("clears a prefix, but not the keys that are set meanwhile", { tags: "slow" }, () => {
    const { run, set, keysOf } = filled(2500);
    for (const key of ["j", "l"]) set("m", key);
    const counts: number[] = [];
    for (let next: ClearResult[1] = null; counts.length === 0 || next !== null;) {
      const result = run("m", ["clear", ["k", next]]) as ClearResult;
      if (counts.push(result[0]) === 1) set("m", "k999");
      next = result[1];
    }
    expect(counts).toEqual([1000, 1000, 499]);
    expect(keysOf("m")).toEqual(["k999", "j", "l"]);
  });

  it("drops a map, which only a write that adds a key creates again", () => {
    const { state, apply, run, commit } = filled(1500);
    expect(run("m", ["drop", []])).toBe(false);
    expect(run("m", ["drop", []])).toBe(true);
    expect(run("m", ["delete", ["k"]])).toBe(false);
    commit();
    expect(state.tables.bytes).toBe(0);
    expect(state.tables.maps.size).toBe(0);
    apply(["m", ["set", ["k", null]], { isCache: true }], ["v"]);
    expect(state.cacheBytes).toBe(sizeOf("k", "v"));
  });

  it("evicts down to a lower limit, and as much as a command asks for", { tags: "slow" }, () => {
    const { state, run, keysOf } = filled(3500, "x".repeat(900));
    run("m", ["open", [true]]);
    run("", ["limit", [2 ** 20]]);
    expect(keysOf("m")).toHaveLength(2500);
    for (const _ of [1, 2]) run("", ["expire", []]);
    const { length } = keysOf("m");
    expect(state.tables.bytes).toBeLessThanOrEqual(2 ** 20);
    expect(length).toBeGreaterThan(900);
    run("", ["evict", [2000]]);
    expect(keysOf("m")).toHaveLength(length - 2);
  });
});
