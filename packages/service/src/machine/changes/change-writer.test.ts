import { describe, expect, it } from "vitest";
import { failAfter, guarded, run } from "../../../test/guarded-state.ts";
import { JournaledMachine, type Lines, Machine, type Work } from "../../../test/list-machine.ts";
import { ORIGINALS } from "../../values/guards/built-ins.ts";
import { serialize } from "../../values/state-slices.ts";

// biome-ignore lint/suspicious/noExplicitAny: the commands change the state's shape
type Change = (state: any) => unknown;

const put = Reflect.set;
const sample = () => ({
  a: { x: 1, y: 2 },
  b: { x: 1 },
  list: [1, 2, 3],
  map: new Map<unknown, unknown>([
    ["p", 1],
    ["q", 2],
  ]),
  set: new Set(["p", "q"]),
  date: new Date(5),
  bytes: Buffer.alloc(300),
  url: new URL("https://example.org/"),
  pattern: /a/g,
});

/** Returns the hash of a change, and that of a later change which names the objects that the first one has added. */
function hashesOf(change: Change): number[] {
  const holder = guarded(sample());
  const touchNew: Change = ({ a, b, map }) =>
    [a.n, a.m, b.n, a.n?.one, map.get("p")].map(
      (object) => typeof object === "object" && put(object, "seen", true),
    );
  return [run(holder, change).hash, ...[0, 1, 2, 3, 4].map(() => run(holder, touchNew).hash)];
}

describe("the hash of a command's changes", () => {
  it.each<[string, Change, Change]>([
    [
      "the order of objects",
      (s) => [put(s.a, "n", {}), put(s.b, "n", [])],
      (s) => [put(s.b, "n", []), put(s.a, "n", {})],
    ],
    [
      "the order of properties",
      (s) => [put(s.a, "n", {}), put(s.a, "m", [])],
      (s) => [put(s.a, "m", []), put(s.a, "n", {})],
    ],
    ["the order in a literal", (s) => (s.a.n = { one: {}, two: [] }), (s) => (s.a.n = { two: [], one: {} })],
    [
      "repeated assignments",
      (s) => put(s.a, "n", {}),
      (s) => [put(s.a, "n", [[]]), put(s.a, "n", 1), put(s.a, "n", {})],
    ],
    [
      "the order of elements",
      (s) => [put(s.list, 0, 7), put(s.list, 2, 9)],
      (s) => [put(s.list, 2, 9), put(s.list, 0, 7)],
    ],
    ["how elements are added", (s) => s.list.push(4, 5), (s) => [put(s.list, 4, 5), put(s.list, 3, 4)]],
    ["the ends of a queue", (s) => [s.list.push(4), s.list.shift()], (s) => [s.list.shift(), s.list.push(4)]],
    ["the order of values", (s) => s.map.set("p", {}).set("q", []), (s) => s.map.set("q", []).set("p", {})],
    [
      "the order of deletions",
      (s) => ["p", "q"].map((k) => s.set.delete(k)),
      (s) => ["q", "p"].map((k) => s.set.delete(k)),
    ],
  ])("does not depend on %s", (_, one, other) => {
    expect(hashesOf(one)).toEqual(hashesOf(other));
    expect(hashesOf(one)[0]).not.toBe(0);
  });

  it("is that of no change if every value is put back", () => {
    const { hash, steps } = run(guarded(sample()), ((s) => {
      [s.a.x, s.list[1], s.bytes[9], s.a.n] = [9, 9, 9, {}];
      [s.a.x, s.list[1], s.bytes[9]] = [1, 2, 0];
      delete s.a.n;
      s.list.push({});
      s.list.pop();
      s.list.sort();
      s.map.set("p", 9).set("p", 1).set("r", 1).delete("r");
      s.date.setTime(5);
    }) satisfies Change);
    expect([hash, steps]).toEqual([0, []]);
  });

  it("differs for different changes", () => {
    const values = [
      2,
      "2",
      2n,
      2.5,
      0,
      -0,
      Number.NaN,
      null,
      undefined,
      true,
      "x".repeat(99),
      {},
      [],
      new Date(2),
    ];
    const changes: Change[] = [
      ...values.map((value) => (s: { a: { x: unknown } }) => (s.a.x = value)),
      (s) => (s.b.x = 2),
      (s) => (s.a.y = 3),
      (s) => Object.assign(s.a, { x: 3, y: 4 }),
      (s) => Object.assign(s.a, { x: 4, y: 3 }),
      (s) => (s.a.x = s.b),
      (s) => (s.a.x = { ...s.b }),
      (s) => delete s.a.x,
      (s) => Object.freeze(s.a),
      (s) => s.list.push(4),
      (s) => s.list.unshift(4),
      (s) => s.list.reverse(),
      (s) => s.map.set("r", 1).set("s", 1),
      (s) => s.map.set("s", 1).set("r", 1),
      (s) => s.map.delete("p") && s.map.set("p", 1),
      (s) => s.set.clear(),
      (s) => s.date.setTime(6),
      (s) => (s.bytes[0] = 1),
      (s) => (s.bytes[299] = 1),
      (s) => (s.url.hash = "x"),
      (s) => s.pattern.test("a"),
    ];
    expect(new Set([0, ...changes.map((change) => hashesOf(change)[0])]).size).toBe(changes.length + 1);
  });
});

describe("the hash of an entry", () => {
  const hashOf = (work: Work) => new Machine().do(work).hash;
  const throwing =
    (message: string, more = {}) =>
    () => {
      throw Object.assign(new Error(message), more);
    };

  it("covers the result, the events, the timers, and the code and data of an error", () => {
    const works: Work[] = [
      () => undefined,
      () => 1,
      () => ({ id: 1 }),
      () => ({ id: 2 }),
      (_, { emit }) => emit({ type: "a" }),
      (_, { emit }) => emit({ type: "a", text: 1 }),
      (_, { timers }) => timers.set("key", 5, "add", 1),
      (_, { timers }) => timers.set("key", 6, "add", 1),
      (_, { timers }) => timers.set("key", 5, "add", 2),
      throwing("no"),
      throwing("no", { code: "A" }),
      throwing("no", { data: 1 }),
    ];
    expect(new Set(works.map(hashOf)).size).toBe(works.length);
  });

  it("does not depend on an error's message, or on the order of a result's properties", () => {
    expect(hashOf(throwing("short"))).toBe(hashOf(throwing("a longer message")));
    expect(hashOf(() => ({ a: {}, b: [] }))).toBe(hashOf(() => ({ b: [], a: {} })));
  });

  it("does not depend on whether the node answers the caller", () => {
    const [one, other] = [true, false].map((answers) =>
      new Machine().call(`add ${serialize({})}`, "1.7.1", answers),
    );
    expect(one!.hash).toBe(other!.hash);
  });

  it("is a part of format 6", () => {
    const work: Work = (lines, { emit, timers }) => {
      lines.push({ ...sample(), long: "é".repeat(70), fraction: 0.1, big: 1n });
      emit({ type: "added" });
      timers.set("key", 5, "add", [1]);
      return lines;
    };
    expect(hashOf(work)).toBe(-1392256613);
  });
});

describe("a record stays short", () => {
  const large = () => ({
    list: Array.from({ length: 5000 }, (_, at) => 2 * at),
    object: Object.fromEntries(Array.from({ length: 5000 }, (_, at) => [`k${at}`, at])),
    map: new Map(Array.from({ length: 5000 }, (_, at) => [at, at])),
    bytes: new Uint8Array(100_000),
  });

  it.each<[string, Change]>([
    ["a queue", ({ list }) => list.push(list.shift())],
    ["both ends of an array", ({ list }) => ([list[0], list[4999]] = [1, 1])],
    [
      "an array that is kept sorted",
      ({ list }) => list.push(77) && list.sort((a: number, b: number) => a - b),
    ],
    [
      "an array in which neighbours move",
      ({ list }) => Object.assign(list, { 7: 9001, 8: 9003, 9: 9005 }).sort((a: number, b: number) => a - b),
    ],
    ["a sparse array", ({ list }) => (list[4_000_000_000] = 1)],
    ["an object", ({ object }) => delete object.k7 && put(object, "k7", 1)],
    ["a map", ({ map }) => map.delete(7) && map.set(7, 1)],
    ["binary data", ({ bytes }) => ([bytes[3], bytes[99_000]] = [1, 1])],
  ])("for a small change of %s", (_, change) => {
    const source = new JournaledMachine({ initial: () => [large()] });
    expect(source.do(([state]) => void change(state)).changes!.length).toBeLessThan(250);
    const loaded = new Machine();
    loaded.accept([source.journal]);
    const [found, expected] = [loaded, source].map(({ lines }) => Object.values((lines as Lines)[0]!));
    const contentsOf = (value: object) =>
      serialize(value instanceof Map ? value : Object.entries(value).slice(-5001));
    expect(found!.map(contentsOf)).toEqual(expected!.map(contentsOf));
  });
});

it("a property that is deleted and added again is loaded at its new position", () => {
  const source = new JournaledMachine({ initial: () => [{ a: 1, b: 2, c: 3 }] });
  source.do(([object]) => {
    put(object as object, "d", 4);
    for (const key of ["b", "a"]) Reflect.deleteProperty(object as object, key);
    Object.assign(object as object, { a: 1, e: 5, b: 9 });
  });
  const loaded = new Machine();
  loaded.accept([source.journal]);
  expect(JSON.stringify(loaded.lines)).toBe('[{"c":3,"d":4,"a":1,"e":5,"b":9}]');
});

it("an array with many scattered removals is loaded exactly", () => {
  const source = new JournaledMachine({ initial: () => Array.from({ length: 2000 }, (_, at) => at) });
  source.do((lines) => {
    for (let at = 0; at < lines.length; at++) lines.splice(at, 1);
  });
  const loaded = new Machine();
  loaded.accept([source.journal]);
  expect(loaded.lines).toEqual(Array.from({ length: 1000 }, (_, at) => 2 * at + 1));
});

describe("a write that could pass the guards", () => {
  it.each<[string, Change]>([
    ["Map.prototype.set", ({ map }) => Map.prototype.set.call(map, "p", 9)],
    ["Map.prototype.delete", ({ map }) => Map.prototype.delete.call(map, "p")],
    ["Map.prototype.clear", ({ map }) => Map.prototype.clear.call(map)],
    ["Map.prototype.getOrInsert", ({ map }) => Map.prototype.getOrInsert.call(map, "r", 9)],
    ["Set.prototype.add", ({ set }) => Set.prototype.add.call(set, "r")],
  ])("is refused for %s", (name, change) => {
    const holder = guarded(sample());
    expect(() => run(holder, change)).toThrow(`${name} cannot change`);
    expect(serialize(holder.state)).toBe(serialize(sample()));
  });

  it("is recorded and undone if the original of Map.prototype.set replaces a value that has been read", () => {
    const holder = guarded(sample());
    const debit: Change = ({ map }) => ORIGINALS.map.set.call(map, "p", map.get("p") - 30);
    failAfter(holder, debit);
    expect(run(holder, debit).steps).toEqual([[expect.any(Number), "store", "p", -29]]);
    const take: Change = ({ map }) => map.get("q") && ORIGINALS.map.delete.call(map, "q");
    expect(run(holder, take).steps).toEqual([[expect.any(Number), "delete", "q"]]);
  });

  it("is recorded and undone if it goes through the memory of a buffer", () => {
    const holder = guarded({ bytes: Buffer.from("abcd") });
    const write: Change = ({ bytes }) => new DataView(bytes.buffer).setUint8(0, 0x7a);
    failAfter(holder, write);
    expect(run(holder, write).steps).toEqual([[2, "bytes", 0, btoa("zbcd")]]);
  });

  it("survives in a journal and a snapshot if it changes a regular expression", () => {
    const source = new JournaledMachine({ initial: () => [/a/g, /b/] });
    source.do(([one, other]) => void [(one as RegExp).test("ba"), (other as RegExp).compile("c", "i")]);
    for (const pieces of [source.journal, source.pieces()]) {
      const loaded = new Machine();
      loaded.accept([pieces]);
      expect((loaded.lines as RegExp[]).map((each) => `${each} ${each.lastIndex}`)).toEqual([
        "/a/g 2",
        "/c/i 0",
      ]);
    }
  });

  it("is refused for an object of another copy of the state, which can still be stored as a new value", () => {
    const [holder, former] = [guarded(sample()), guarded(sample()).state];
    expect(() => run(holder, () => former.list.push(4))).toThrow("variables of the module");
    run(holder, (state) => (state.list = former.list));
    run(holder, (state) => state.list.push(4));
    expect([holder.state.list.length, former.list.length]).toEqual([4, 3]);
  });
});
