import { expect, it } from "vitest";
import { writeSlices } from "../values/state-slices.ts";
import { sizeSteps } from "./state-size.ts";

const many = <Item>(make: (index: number) => Item, length = 2000) =>
  Array.from({ length }, (_, index) => make(index));
const sizeOf = (state: object) => [...sizeSteps(state)].at(-1)!.bytes;

it.each<[string, object]>([
  ["records", many((id) => ({ id, name: `customer ${id}`, isPaid: id % 2 === 0, seats: [id, id + 1] }))],
  ["a map of texts", new Map(many((index) => [`key ${index}`, `${index}`.repeat(50)]))],
  ["an object with many keys", Object.fromEntries(many((index) => [`key ${index}`, index]))],
  ["a set", new Set(many((index) => `member ${index}`))],
  ["times", many((index) => 1_800_000_000_000 + index)],
  ["fractions", many((index) => index / 7)],
  ["dates", many((index) => new Date(index))],
  ["binary data", many(() => new Uint8Array(3000), 100)],
  ["references to one object", new Array(2000).fill({ text: "x".repeat(1000) })],
])("the size of %s is within a factor of 2 of the serialized size", (_, state) => {
  const ratio = sizeOf(state) / [...writeSlices(state)].join("").length;
  expect(ratio).toBeGreaterThan(1 / 2);
  expect(ratio).toBeLessThan(2);
});

it("a long text is measured closely", () => {
  expect(sizeOf(["ab", "x".repeat(300_000), "end"])).toBeCloseTo(300_000, -3);
});

it("an object that is reached on very many paths, or from itself, is measured once", () => {
  let shared: object[] = [];
  for (let level = 0; level < 100; level++) shared = [shared, shared];
  shared.push(shared);
  expect(sizeOf(shared)).toBeLessThan(5000);
});

it("a linked list is measured in steps, of which only the last is marked", () => {
  let list: object = {};
  for (let index = 0; index < 12_000; index++) list = { index, next: list };
  const steps = [...sizeSteps(list)];
  expect(steps.map(({ isLast }) => isLast)).toEqual([false, false, true]);
  expect(steps[1]!.bytes).toBeGreaterThan(steps[0]!.bytes);
});

it.each<[string, object, (state: never, item: number) => unknown]>([
  ["an array", [], (state: number[], item) => state.push(item)],
  ["a set", new Set(), (state: Set<number>, item) => state.add(item)],
  ["a map", new Map(), (state: Map<number, number>, item) => state.set(item, item)],
])("the walk ends although %s grows faster than it is measured", (_, state, add) => {
  let count = 0;
  const grow = () => many(() => add(state as never, count++), 25_000);
  const steps = sizeSteps(state);
  const isLast = () => grow().length > 0 && steps.next().value?.isLast;
  expect([isLast(), isLast() || isLast()]).toEqual([false, true]);
});
