import { isDeepStrictEqual } from "node:util";
import { expect, it } from "vitest";
import { guarded, run } from "../../../test/guarded-state.ts";
import { guardedCopyOf, plainCopyOf } from "./copy.ts";

const UNREPLICABLE = [() => 1, new (class Seat {})()];

it("a state may hold null", () => {
  const holder = guarded({ list: [null] as unknown[] });
  run(holder, ({ list }) => list.push(null, { next: null }));
  expect(holder.state.list).toEqual([null, null, { next: null }]);
});

it.each(UNREPLICABLE)("a plain copy shares %o, which cannot be replicated", (value) => {
  expect(plainCopyOf({ value }).value).toBe(value);
});

it.each(UNREPLICABLE)("a guarded copy refuses %o, which cannot be replicated", (value) => {
  expect(() => guardedCopyOf({ value })).toThrow("cannot be replicated");
});

it("a guarded copy shares no object with a guarded original", () => {
  const original = guarded({ list: [1] });
  run(guarded({ ...original.state }), ({ list }) => list.push(2));
  expect(original.state.list).toEqual([1]);
});

it("the copy of a frozen date is frozen", () => {
  expect(Object.isFrozen(plainCopyOf(Object.freeze(new Date(1))))).toBe(true);
});

it.each([
  "{}",
  '{"b":1,"a":{"c":2}}',
  '{"__proto__":{"a":1},"b":2}',
  JSON.stringify({ ...[..."abcdefghi"] }),
])("a guarded copy of %s is a plain object with the same properties", (json) => {
  const copy = guardedCopyOf(JSON.parse(json));
  expect([JSON.stringify(copy), isDeepStrictEqual(copy, JSON.parse(json))]).toEqual([json, true]);
});
