import { inspect } from "node:util";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { plainCopyOf } from "../machine/transaction/copy.ts";
import { isGuarded } from "./guards/marks.ts";
import { SliceReader } from "./slice-reader.ts";
import { deserialize, serialize } from "./state-slices.ts";

function copy<Value>(value: Value): Value {
  return deserialize(`${Buffer.from(serialize(value))}`) as Value;
}

it("gives back any value", async () => {
  const value = fc.anything({
    key: fc.oneof(fc.string(), fc.constant("__proto__")),
    withBigInt: true,
    withDate: true,
    withMap: true,
    withSet: true,
    withTypedArray: true,
    withNullPrototype: true,
  });
  await fc.assert(
    fc.property(value, (any) => {
      expect(copy(any)).toEqual(any);
    }),
  );
});

/** A state of many slices, with references between them. */
function largeState() {
  const users = Array.from({ length: 2000 }, (_, id) => ({ id, name: `user ${id}`, key: Buffer.of(id) }));
  const state = {
    users,
    byName: new Map(users.map((user) => [user.name, user])),
    keys: users.map(({ key }) => key),
    self: {},
  };
  state.self = state;
  return state;
}

it("keeps slices short", () => {
  const lengths = serialize(largeState())
    .split("\n")
    .map((slice) => slice.length);
  expect(Math.max(...lengths)).toBeLessThan(300_000);
  expect(lengths.length).toBeLessThan(20);
});

it.each([
  ["strings", "x".repeat(40_000)],
  ["bytes", Buffer.alloc(40_000)],
])("counts the length of %s in a slice", (_, value) => {
  const values = Array.from({ length: 32 }, () => value.slice(0));
  for (const slice of serialize(values).split("\n")) expect(slice.length).toBeLessThan(320_000);
});

it("keeps references between slices shared", () => {
  const copied = copy(largeState());
  expect(copied.byName.get("user 1999")).toBe(copied.users[1999]);
  expect(copied.keys[7]).toBe(copied.users[7]!.key);
  expect(copied.self).toBe(copied);
});

it("keeps the holes of an array, which take no room", () => {
  const byId = Object.assign([], { 1000000: "last", length: 1_000_002 });
  const serialized = serialize({ byId });
  expect(serialized.length).toBeLessThan(100);
  const { byId: copied } = copy({ byId });
  expect(Object.entries(copied)).toEqual([["1000000", "last"]]);
  expect(copied).toHaveLength(1_000_002);
});

it.each<[string, unknown]>([
  ["an array with a named property", Object.assign([1], { total: 1 })],
  ["special numbers", [-0, Number.NaN, -Infinity, undefined]],
  ["half a surrogate pair and a line break", "\ud800\n"],
  ["a regular expression and a URL", [/a/gu, new URL("https://example.org/?a=1")]],
  ["an object without a prototype", Object.assign(Object.create(null), { length: 1 })],
  ["an object with the key __proto__", JSON.parse('{"__proto__":{"a":1}}')],
])("keeps %s", (_, value) => {
  expect(inspect(copy(value), { showHidden: true })).toBe(inspect(value, { showHidden: true }));
});

it("keeps a key named __proto__ as an ordinary property", () => {
  const value = JSON.parse('{"__proto__":1}');
  expect(Object.getOwnPropertyDescriptor(copy(value), "__proto__")).toEqual(
    Object.getOwnPropertyDescriptor(value, "__proto__"),
  );
});

it.each(["freeze", "seal", "preventExtensions"] as const)("keeps the effect of Object.%s", (name) => {
  const restrict: (value: object) => object = Object[name];
  const values = [{ a: 1 }, [1], Object.assign([], { 2: 1 }), new Date(0)].map(restrict);
  const describe = (value: object) => [Object.isExtensible(value), Object.getOwnPropertyDescriptors(value)];
  expect(copy(values).map(describe)).toEqual(values.map(describe));
});

it("keeps the length of an empty, sealed array writable", () => {
  expect(Object.getOwnPropertyDescriptor(copy(Object.seal([])), "length")?.writable).toBe(true);
});

it("does not restrict the copy of an extensible value", () => {
  for (const map of [copy(new Map()), plainCopyOf(new Map())]) expect(Object.isExtensible(map)).toBe(true);
});

const withProperty = (property: PropertyDescriptor) =>
  Object.defineProperty({}, "a", { enumerable: true, configurable: true, ...property });

it.each<[string, unknown, string]>([
  ["a function", () => 1, "function"],
  ["a symbol", Symbol("s"), "Symbol"],
  ["an instance of a class", new (class Account {})(), "Account would lose its class"],
  ["a symbol as a key", { [Symbol("s")]: 1 }, "has a symbol as its key"],
  ["a symbol as a key of an array", Object.assign([1], { [Symbol("s")]: 1 }), "has a symbol as its key"],
  ["a getter", withProperty({ get: () => 1 }), '"a" has a getter'],
  ["a hidden property", withProperty({ value: 1, writable: true, enumerable: false }), "not enumerable"],
  ["a hidden length", Object.defineProperty({}, "length", { value: 1 }), "not enumerable"],
  ["a read-only property", withProperty({ value: 1 }), "not writable"],
  ["a permanent property", withProperty({ value: 1, writable: true, configurable: false }), "not writable"],
  ["a map with a property", Object.assign(new Map(), { total: 1 }), '"total" of an instance of Map'],
  ["a set with a property", Object.assign(new Set(), { total: 1 }), '"total" of an instance of Set'],
  ["a date with a symbol", Object.assign(new Date(0), { [Symbol("s")]: 1 }), "of an instance of Date"],
  ["a buffer with a property", Object.assign(Buffer.of(1), { total: 1 }), "Buffer has named properties"],
  ["bytes that are not extensible", Object.preventExtensions(Uint8Array.of(1)), "is not extensible"],
  ["a URL with a property", Object.assign(new URL("https://example.org"), { total: 1 }), '"total"'],
  ["a regular expression with a property", Object.assign(/a/, { total: 1 }), '"total"'],
  ["a regular expression amid a search", Object.assign(/a/g, { lastIndex: 1 }), '"lastIndex"'],
])("refuses %s", (_, value, reason) => {
  expect(() => serialize({ list: [value] })).toThrow(TypeError);
  expect(() => serialize({ list: [value] })).toThrow(reason);
});

it.each(['[["__proto__", 1]]', '[[0, ["length"]]]', "[[7, 1]]", "{}"])(
  "refuses the malformed slice %s",
  (slice) => {
    expect(() => new SliceReader().read(slice)).toThrow();
  },
);

it.each([
  ["an unknown kind of container", '[[0,["list"]]]', "has not defined"],
  ["contents for a date", `${serialize(new Date(0))}\n[[1,"a",1]]`, "not a container"],
])("says what is wrong with a slice that has %s", (_, text, reason) => {
  expect(() => deserialize(text)).toThrow(reason);
});

it("writes undefined in the same form alone as in a container", () => {
  expect(JSON.parse(serialize(undefined))).toEqual([[0, JSON.parse(serialize(new Set([undefined])))[1][1]]]);
});

it("guards all objects under the given key of the value, and no others", () => {
  const reader = new SliceReader("state");
  reader.read(serialize({ timers: { state: {} }, state: { list: [] } }));
  const value = reader.finish() as { timers: { state: object }; state: { list: object } };
  expect([value.state, value.state.list].map(isGuarded)).toEqual([true, true]);
  expect([value, value.timers, value.timers.state].map(isGuarded)).toEqual([false, false, false]);
});

it("never ends a slice between a key and its value", () => {
  const map = new Map([
    ["x".repeat(300_000), 1],
    ["next", 2],
  ]);
  expect(copy(map)).toEqual(map);
});

it("writes the values of JSON as they are, so that a small argument stays small", () => {
  expect(serialize({ a: [1.5, "b", true, null] })).toBe(
    '[[0,["object"]],[1,"a",["array"]],[2,1.5,"b",true,null]]',
  );
  expect(serialize(new Set([1]))).toBe('[[0,["set"]],[1,1]]');
});
