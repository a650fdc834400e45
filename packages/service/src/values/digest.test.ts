import { expect, it } from "vitest";
import { guarded } from "../../test/guarded-state.ts";
import { sampleState } from "../../test/random-changes.ts";
import { digestOf } from "./digest.ts";

const hashOf = (value: unknown) => digestOf(value).hash;

it("different values have different digests", () => {
  const shared = {};
  const values = [
    ...[
      undefined,
      null,
      "",
      "1",
      1,
      1n,
      0,
      -0,
      0.5,
      2 ** 32,
      true,
      "true",
      "x".repeat(65),
      `${"x".repeat(64)}y`,
    ],
    ...[{}, Object.create(null), Object.freeze({}), [], new Map(), new Set(), new Date(1), new Date(2)],
    ...[{ a: 1, b: 2 }, { a: 2, b: 1 }, [[1], []], [[], [1]], [shared, shared], [{}, {}]],
    ...[new Set([1, 2]), new Set([2, 1]), Uint8Array.of(1), Buffer.of(1), /a/, /a/g],
  ];
  expect(new Set(values.map(hashOf)).size).toBe(values.length);
});

it("neither the order of properties nor the guards change a digest", () => {
  expect(hashOf({ a: [1], b: { c: 1, d: 2 } })).toBe(hashOf({ b: { d: 2, c: 1 }, a: [1] }));
  expect(hashOf(guarded(sampleState()).state)).toBe(hashOf(sampleState()));
});

it("a deeply nested value is walked without recursion, and only up to the limit", () => {
  let list: object | null = null;
  for (let length = 0; length < 20_000; length++) list = { next: list };
  expect([digestOf(list).items, digestOf(list, 100).items]).toEqual([40_001, 101]);
});

it("has the digest that journals store for the arguments of idempotency keys", () => {
  expect(hashOf(sampleState())).toBe(1598602415);
});
