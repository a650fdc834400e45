import * as fc from "fast-check";
import { expect, it } from "vitest";
import { VALUES } from "./serializer.ts";

function roundTrip(items: readonly unknown[]): unknown[] {
  return items.map((item) => {
    const utf8 = Buffer.from(VALUES.stringify(item));
    return VALUES.parse(utf8.toString());
  });
}

it("round-trips any value through UTF-8", async () => {
  const key = fc.oneof(fc.string(), fc.constant("__proto__"));
  const value = fc.anything({
    key,
    withBigInt: true,
    withDate: true,
    withMap: true,
    withSet: true,
    withTypedArray: true,
  });
  const specialCharacter = fc.constantFrom("\n", "'", '"', "\ud800", "\udc00", "\ufeff", "é", "<");
  const text = fc.array(specialCharacter).map((list) => list.join(""));
  const lists = fc.array(fc.oneof(value, text));
  await fc.assert(
    fc.property(lists, (items) => {
      expect(roundTrip(items)).toEqual(items);
    }),
  );
});

it("keeps buffers, special numbers and cycles", () => {
  const cycle: unknown[] = [];
  cycle.push(cycle);
  const view = new Uint16Array(10_000).fill(7).subarray(1, 3);
  const items = [
    Buffer.from("abc"),
    Buffer.alloc(0),
    view,
    -0,
    Number.NaN,
    -Infinity,
    null,
    { a: undefined },
    cycle,
  ];
  expect(roundTrip(items)).toStrictEqual(items);
});

it("writes no more of a buffer than its view", () => {
  const view = new Uint16Array(10_000).fill(7).subarray(1, 3);
  expect(VALUES.stringify(view).length).toBeLessThan(100);
});

it("writes equal contents as equal text, whatever buffer is behind them", () => {
  const whole = VALUES.stringify(Uint16Array.of(2, 3));
  expect(VALUES.stringify(Uint16Array.of(1, 2, 3).subarray(1))).toBe(whole);
});

it("keeps a key named __proto__ as a key", () => {
  const [copy] = roundTrip([JSON.parse('{"__proto__":{"a":1}}')]);
  expect(JSON.stringify(copy)).toBe('{"__proto__":{"a":1}}');
  expect(Object.getPrototypeOf(copy)).toBe(Object.prototype);
});

it("parses a value that is nested more deeply than the stack allows", () => {
  const levels = 50_000;
  const items = Array.from({ length: levels }, (_, i) => ({ next: i + 1 }));
  let found = 0;
  let value = VALUES.parse(JSON.stringify([...items, "leaf"]));
  for (; typeof value === "object"; found++) value = (value as { next: unknown }).next;
  expect([found, value]).toEqual([levels, "leaf"]);
  expect(() => VALUES.parse(JSON.stringify([...items, [0]]))).toThrow("circular");
});

const selfContaining = JSON.parse('{"__proto__":0}');
selfContaining.self = new Map([[1, selfContaining]]);

it.each([
  ["an array with a named property", Object.assign([1], { total: 1 })],
  ["a date with a property", Object.assign(new Date(0), { zone: "UTC" })],
  ["a cycle through an object with the key __proto__", selfContaining],
  ["a function", () => 1],
  ["a symbol", Symbol("s")],
  ["an instance of a class", new (class Order {})()],
  ["an instance of a subclass of Map", new (class Cache extends Map {})()],
  ["an error", new Error("e")],
  ["a promise", Promise.resolve()],
])("refuses %s, however deep it is", (_, value) => {
  expect(() => VALUES.stringify({ list: [new Set([value])] })).toThrow(TypeError);
});
