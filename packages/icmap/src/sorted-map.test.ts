import { slowdownAt } from "@corosync/lab-process";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { SortedMap } from "./sorted-map.ts";

const text = fc.string({ unit: fc.constantFrom("a", "B", ".", "0"), maxLength: 4 });

it("finds the same keys as a sorted list, after any additions and deletions", async () => {
  const changes = fc.array(fc.tuple(text, fc.option(fc.nat(), { freq: 3 })), { maxLength: 400, size: "max" });
  const property = fc.property(changes, text, fc.option(text), (steps, prefix, after) => {
    const [map, model] = [new SortedMap<number>(), new Map<string, number>()];
    for (const [key, value] of steps)
      for (const each of [map, model]) value === null ? each.delete(key) : each.set(key, value);
    const keys = [...model.keys()].sort();
    expect([map.size, ...keys.map((key) => map.get(key))]).toEqual([
      keys.length,
      ...keys.map((key) => model.get(key)),
    ]);
    expect(map.next(prefix, after)).toBe(
      keys.find((key) => key.startsWith(prefix) && (after === null || key > after)),
    );
  });
  await fc.assert(property, { numRuns: 50 });
});

it("sets, iterates and deletes keys about as fast in a large map as in an empty one", () => {
  const slowdown = slowdownAt(60_000, (size) => {
    const map = new SortedMap<number>();
    for (let n = 0; n < size; n++) map.set(`z.${100_000 + n}`, n);
    return () => {
      for (let n = 0; n < 300; n++) map.set(`a.${n}`, n);
      for (let key = map.next("a.", null); key !== undefined; key = map.next("a.", key)) map.delete(key);
    };
  });
  expect(slowdown).toBeLessThan(8);
});
