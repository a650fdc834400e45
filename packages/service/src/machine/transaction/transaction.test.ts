import { inspect, isDeepStrictEqual } from "node:util";
import { describe, expect, it } from "vitest";
import { failAfter, guarded, run } from "../../../test/guarded-state.ts";
import { deserialize, serialize } from "../../values/state-slices.ts";
import { endReading, readOnly, Transaction } from "./transaction.ts";

function sample() {
  return {
    map: new Map<unknown, unknown>([
      ["a", 1],
      ["b", 2],
      ["c", 3],
    ]),
    set: new Set([1]),
    list: [3, 1, 2] as unknown[],
    object: { a: 1, b: 2 } as Record<PropertyKey, unknown>,
    date: new Date(5),
    bytes: Buffer.from("abc"),
    url: new URL("https://example.org/?a=1"),
    pattern: /a/g,
    memory: new ArrayBuffer(2),
  };
}
type State = ReturnType<typeof sample>;

it("a deleted key returns to its position in a Map and in an object", () => {
  const holder = guarded(sample());
  failAfter(holder, ({ map, object }) => [map.delete("a"), map.set("a", 9), delete object["a"]]);
  expect([...holder.state.map.keys()]).toEqual(["a", "b", "c"]);
  expect(Object.keys(holder.state.object)).toEqual(["a", "b"]);
});

it("a rollback keeps the objects of the state, instead of copying them", () => {
  const holder = guarded(sample());
  const before = { state: holder.state, ...holder.state };
  failAfter(holder, ({ map, list, date }) => [map.clear(), list.sort(), date.setTime(0)]);
  for (const [key, value] of Object.entries({ state: holder.state, ...holder.state }))
    expect(value).toBe(Reflect.get(before, key));
});

it("a value that one command has stored is guarded in the next command", () => {
  const holder = guarded({ orders: [] as { items: string[] }[] });
  const template = { items: ["tea"] };
  run(holder, ({ orders }) => orders.push(template));
  failAfter(holder, ({ orders }) => orders[0]!.items.push("cake"));
  run(holder, ({ orders }) => orders[0]!.items.push("milk"));
  expect(holder.state.orders).toEqual([{ items: ["tea", "milk"] }]);
  expect(template).toEqual({ items: ["tea"] });
});

it.each<[string, (list: object[]) => unknown]>([
  ["moved", (list) => list.reverse()],
  ["frozen the array with", (list) => Object.freeze(list)],
])("a new value is guarded even if the command has %s it", (_, change) => {
  const holder = guarded({ list: [{ count: 0 }] });
  run(holder, ({ list }) => [list.push({ count: 0 }), change(list)]);
  failAfter(holder, ({ list }) => list.map((item) => item.count++));
  expect(holder.state.list).toEqual([{ count: 0 }, { count: 0 }]);
});

it("a new value that a command has frozen into the state stays shared with its other places", () => {
  const holder = guarded({ frozen: [] as object[], open: [] as object[] });
  const seat = {};
  run(holder, ({ frozen, open }) => [frozen.push(seat), open.push(seat), Object.freeze(frozen)]);
  expect(holder.state.frozen[0]).toBe(holder.state.open[0]);
});

it("a command that stores a new value keeps the objects of the state, instead of copying them", () => {
  const holder = guarded(sample());
  const { state } = holder;
  run(holder, ({ list }) => list.push({}));
  expect(holder.state).toBe(state);
});

it("the rollback of Object.freeze keeps a value of format 4 that cannot be replicated", () => {
  const holder = guarded(sample());
  const transaction = new Transaction(holder, true);
  holder.state.list.push(Math.max);
  transaction.prepare(false);
  transaction.commit([]);
  failAfter(holder, ({ object }) => Object.freeze(object));
  expect(holder.state.list.at(-1)).toBe(Math.max);
});

it("endReading does nothing while no function is running", () => {
  expect(endReading()).toBe(false);
});

it("a loop over a Map continues at its position after the first change", () => {
  const seen: unknown[] = [];
  run(guarded(sample()), ({ map }) => {
    for (const key of map.keys()) if (seen.push(key) === 2) map.set("d", 4).delete("c");
  });
  expect(seen).toEqual(["a", "b", "d"]);
});

it("a loop that keeps deleting the first key of a Map sees each key once", () => {
  const keys = Array.from({ length: 300 }, (_, key) => key);
  const holder = guarded({ queue: new Map(keys.map((key) => [key, key])) });
  const taken: number[] = [];
  failAfter(holder, ({ queue }) => {
    queue.set(300, 300);
    while (queue.size > 0) queue.delete(taken[taken.push(queue.values().next().value!) - 1]!);
  });
  expect(taken).toEqual([...keys, 300]);
  expect([...holder.state.queue.keys()]).toEqual(keys);
});

it("a change of more elements than a call can take as arguments is undone", () => {
  const list = Array.from({ length: 600_000 }, (_, index) => index);
  const holder = guarded({ list });
  failAfter(holder, (state) => state.list.splice(1));
  expect(isDeepStrictEqual(holder.state.list.slice(), list)).toBe(true);
});

describe.each<[string, (state: State) => unknown]>([
  ["Date", ({ date }) => date.setUTCMonth(3)],
  ["Buffer", ({ bytes }) => bytes.write("x")],
  ["Buffer, through a view", ({ bytes }) => bytes.subarray(1).fill(0)],
  ["ArrayBuffer", ({ memory }) => new Uint8Array(memory).fill(1)],
  ["URL", ({ url }) => url.searchParams.set("a", "2")],
  ["RegExp", ({ pattern }) => pattern.exec("aa")],
])("a change of a %s", (_, change) => {
  it("is undone", () => {
    const holder = guarded(sample());
    failAfter(holder, change);
    expect(serialize(holder.state)).toBe(serialize(sample()));
  });

  it("fails in a query", () => {
    const { state } = guarded(sample());
    expect(() => readOnly(state, () => change(state))).toThrow("A query must not change the state.");
    expect(serialize(state)).toBe(serialize(sample()));
  });
});

it("the memory of binary data cannot be detached", () => {
  const holder = guarded({ memory: new ArrayBuffer(2), numbers: Uint16Array.of(1) });
  expect(() => run(holder, ({ memory }) => memory.transfer(8))).toThrow("not detachable");
  expect(() => readOnly(holder.state, () => holder.state.numbers.buffer.transfer())).toThrow(
    "not detachable",
  );
  expect([holder.state.memory.byteLength, ...holder.state.numbers]).toEqual([2, 1]);
});

it("a query may read binary data, a URL and a RegExp", () => {
  const { state } = guarded(sample());
  const read = ({ bytes, memory, url, pattern }: State) => inspect([bytes, memory, url, pattern]);
  expect(readOnly(state, () => read(state))).toBe(read(sample()));
});

const withProperty = (descriptor: PropertyDescriptor) => Object.defineProperty({ a: 1 }, "a", descriptor);

it.each<[string, (state: State) => unknown, string]>([
  ["a function", ({ list }) => list.push(() => 1), "cannot hold a function"],
  ["a symbol", ({ map }) => map.set("a", Symbol()), "cannot hold a symbol"],
  ["an object with a method", ({ list }) => list.push({ f() {} }), "cannot hold a function"],
  ["an object with a symbol", ({ list }) => list.push({ s: Symbol() }), "cannot hold a symbol"],
  ["an object with a symbol as a key", ({ list }) => list.push({ [Symbol()]: 1 }), "has a symbol as its key"],
  ["an object with a getter", ({ list }) => list.push(withProperty({ get: () => 1 })), "has a getter"],
  [
    "an object with a hidden property",
    ({ list }) => list.push(withProperty({ enumerable: false })),
    "is not enumerable",
  ],
  [
    "an object with a constant",
    ({ list }) => list.push(withProperty({ writable: false })),
    "is not writable",
  ],
  [
    "an object with a fixed key",
    ({ list }) => list.push(withProperty({ configurable: false })),
    "not configurable",
  ],
  [
    "a date with a property",
    ({ list }) => list.push(Object.assign(new Date(1), { a: 1 })),
    "cannot be replicated",
  ],
  ["an instance of a class", ({ map }) => map.set("a", new (class Seat {})()), "an instance of Seat"],
  [
    "a Temporal value with a property",
    ({ list }) => list.push(Object.assign(Temporal.PlainDate.from("2027-01-01"), { a: 1 })),
    "cannot be replicated",
  ],
  ["a promise", ({ object }) => (object["p"] = Promise.resolve()), "an instance of Promise"],
  ["a symbol as a key", ({ object }) => (object[Symbol.iterator] = 1), "has a symbol as its key"],
  ["a getter", ({ object }) => Object.defineProperty(object, "a", { get: () => 1 }), "has a getter"],
  ["a hidden property", ({ list }) => Object.defineProperty(list, "x", { value: 1 }), "is not enumerable"],
  ["a property of a Map", ({ map }) => Object.assign(map, { key: 1 }), "Cannot add property key"],
  ["a property of a Date", ({ date }) => Object.assign(date, { key: 1 }), "Cannot add property key"],
  ["a property of a Buffer", ({ bytes }) => Object.assign(bytes, { key: 1 }), "Cannot add property key"],
  ["a prototype", ({ object }) => Reflect.set(object, "__proto__", {}), "Use a Map"],
])("a command that stores %s fails, and has no effect", (_, store, message) => {
  const holder = guarded(sample());
  expect(() => run(holder, (state) => [state.set.add(2), store(state)])).toThrow(message);
  expect(serialize(holder.state)).toBe(serialize(sample()));
});

it("a reference that outlives its command cannot change the state", () => {
  const { state } = guarded(sample());
  for (const change of [() => state.list.pop(), () => state.map.clear(), () => state.date.setTime(0)])
    expect(change).toThrow("only while a command or callback is running");
});

it("console.log shows the changes of a collection before its command has returned", () => {
  run(guarded(sample()), ({ map, set }) => {
    map.clear();
    expect(inspect([map.set("x", 1), set.add(2)])).toBe("[ Map(1) { 'x' => 1 }, Set(2) { 1, 2 } ]");
  });
});

it("a guarded state looks like a plain one, and a copy of it is an ordinary value", () => {
  const { state } = guarded(sample());
  expect(isDeepStrictEqual(state, sample())).toBe(true);
  // Node marks each proxy.
  expect(inspect(state).replace(/Proxy\(|(?<=[}\]])\)/g, "")).toBe(inspect(sample()));
  expect(JSON.stringify(state)).toBe(JSON.stringify(sample()));
  expect(Object.values(deserialize(serialize(state)) as State).every(Object.isExtensible)).toBe(true);
});
