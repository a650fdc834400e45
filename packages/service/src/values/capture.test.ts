import { describe, expect, it, vi } from "vitest";
import { guarded, run } from "../../test/guarded-state.ts";
import { Capture, type CaptureOptions } from "./capture.ts";
import { numberingOf } from "./guards/marks.ts";
import { SliceReader } from "./slice-reader.ts";
import { serialize } from "./state-slices.ts";

const many = <Item>(make: (index: number) => Item, length = 2000) =>
  Array.from({ length }, (_, index) => make(index));
const captureOf = (state: object, options?: CaptureOptions) =>
  new Capture(state, numberingOf(state)!, options);

/** Returns the remaining slices. */
function finish(capture: Capture): string[] {
  const slices: string[] = [];
  while (!capture.isComplete) slices.push(capture.nextSlice());
  return slices;
}

function read(slices: readonly string[]): unknown {
  const reader = new SliceReader();
  for (const slice of slices) reader.read(slice);
  return reader.finish();
}

describe("the size", () => {
  function sizeOf(state: object): number {
    const capture = captureOf(guarded(state).state, { isForSize: true });
    finish(capture);
    return capture.size;
  }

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
  ])("of %s is within a factor of 2 of the serialized size", (_, state) => {
    const ratio = sizeOf(state) / serialize(state).length;
    expect(ratio).toBeGreaterThan(1 / 2);
    expect(ratio).toBeLessThan(2);
  });

  it("of a long text is measured closely", () => {
    expect(sizeOf(["ab", "x".repeat(300_000), "end"])).toBeCloseTo(300_000, -3);
  });

  it("counts an object once that is reached on very many paths, or from itself", () => {
    let shared: object[] = [];
    for (let level = 0; level < 100; level++) shared = [shared, shared];
    shared.push(shared);
    expect(sizeOf(shared)).toBeLessThan(5000);
  });
});

it.each<[string, object, (state: never, item: number) => unknown]>([
  ["an array", [], (state: object[], item) => state.push({ item })],
  ["a set", new Set(), (state: Set<number>, item) => state.add(item)],
  ["a map", new Map(), (state: Map<number, number>, item) => state.set(item, item)],
  ["a linked list", {}, (state: { next?: object }) => Object.assign(state, { next: { ...state } })],
])("a capture ends although %s grows faster than it is written", (_, initial, add) => {
  const holder = guarded(initial);
  let count = 0;
  const grow = () => run(holder, (state) => many(() => add(state as never, count++), 100));
  grow();
  const before = serialize(holder.state);
  const capture = captureOf(holder.state, { sliceCharacters: 100 });
  const slices: string[] = [];
  for (; !capture.isComplete; grow()) slices.push(capture.nextSlice());
  expect(serialize(read(slices))).toBe(before);
  expect(numberingOf(holder.state)!.observers).toEqual([]);
});

describe.each([
  ["map", (keys: number[]) => new Map(keys.map((key) => [key, { key }]))],
  ["set", (keys: number[]) => new Set(keys)],
])("a large %s", (_, create) => {
  const begin = (options?: CaptureOptions) => {
    const holder = guarded(create(many((at) => at, 10_000)));
    const [before, capture] = [
      serialize(holder.state),
      captureOf(holder.state, { sliceCharacters: 20_000, ...options }),
    ];
    return { holder, before, capture, slices: [capture.nextSlice()] };
  };

  it.each([0, 5])("is shown as it was, if it changes after %i further slices", (count) => {
    const { holder, before, capture, slices } = begin();
    for (let left = count; left > 0 && !capture.isComplete; left--) slices.push(capture.nextSlice());
    run(holder, (state) => [state.delete(1), state.delete(9000)]);
    run(holder, (state) => state.clear());
    expect(serialize(read([...slices, ...finish(capture)])) === before).toBe(true);
  });

  it("is not listed at once unless it changes, and never for its size", () => {
    const [exact, measured] = [begin(), begin({ isForSize: true })];
    using from = vi.spyOn(Array, "from");
    finish(exact.capture);
    run(measured.holder, (state) => state.clear());
    finish(measured.capture);
    expect(from).not.toHaveBeenCalled();
  });
});

it("no slice is much longer than planned, whatever the state's shape", () => {
  const wide = (value: unknown) => Object.fromEntries(many((at) => [`k${at}`, structuredClone(value)], 30));
  const state = { wide: wide(wide(wide(1))), texts: many(() => wide("x".repeat(500)), 10) };
  const slices = finish(captureOf(guarded(state).state, { sliceCharacters: 2000 }));
  expect(Math.max(...slices.map(({ length }) => length))).toBeLessThan(10_000);
  expect(read(slices)).toEqual(state);
});

it("the elements of a long list are written before the next ones are copied", () => {
  const capture = captureOf(guarded(many(() => many((at) => at, 5000), 100)).state, {
    sliceCharacters: 2000,
  });
  expect(capture.nextSlice().match(/"array"/g)).toHaveLength(2);
});

it("a record keeps the key __proto__, and a reference to itself", () => {
  const record = JSON.parse('{"__proto__": {"a": 1}}');
  record.self = record;
  expect(serialize(read(finish(captureOf(guarded(record).state))))).toBe(serialize(record));
});
