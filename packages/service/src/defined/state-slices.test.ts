import fc from "fast-check";
import { expect, it } from "vitest";
import { SliceReader, writeSlices } from "./state-slices.ts";

function copy<State extends object>(state: State): State {
  const reader = new SliceReader();
  for (const slice of writeSlices(state)) reader.read(`${Buffer.from(slice)}`);
  return reader.state as State;
}

it("gives back any state", () => {
  const value = fc.anything({
    key: fc.oneof(fc.string(), fc.constant("__proto__")),
    withBigInt: true,
    withDate: true,
    withMap: true,
    withSet: true,
    withTypedArray: true,
    withNullPrototype: true,
  });
  fc.assert(
    fc.property(value, (any) => {
      expect(copy({ any })).toEqual({ any });
    }),
  );
});

/** A state of many slices, with references between them. */
function largeState() {
  const users = Array.from({ length: 20_000 }, (_, id) => ({ id, name: `user ${id}`, key: Buffer.of(id) }));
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
  const lengths = Array.from(writeSlices(largeState()), (slice) => slice.length);
  expect(Math.max(...lengths)).toBeLessThan(200_000);
});

it("keeps references between slices shared", () => {
  const copied = copy(largeState());
  expect(copied.byName.get("user 19999")).toBe(copied.users[19_999]);
  expect(copied.keys[7]).toBe(copied.users[7]!.key);
  expect(copied.self).toBe(copied);
});

it("keeps the holes of an array, which take no room", () => {
  const byId = Object.assign([], { 1000000: "last", length: 1_000_002 });
  const serialized = [...writeSlices({ byId })].join("");
  expect(serialized.length).toBeLessThan(100);
  const { byId: copied } = copy({ byId });
  expect(Object.entries(copied)).toEqual([["1000000", "last"]]);
  expect(copied).toHaveLength(1_000_002);
});

it.each([[() => 1], [new (class Account {})()], [Symbol("s")]])("refuses %o", (value) => {
  expect(() => copy({ list: [value] })).toThrow(TypeError);
});

it.each(['[["__proto__", 1]]', '[[0, ["length"]]]', "[[7, 1]]", "{}"])(
  "refuses the malformed slice %s",
  (slice) => {
    expect(() => new SliceReader().read(slice)).toThrow();
  },
);
