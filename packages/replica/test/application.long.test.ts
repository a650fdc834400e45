import { expect, it } from "vitest";
import { mapMachine } from "../src/api/map-state.ts";
import type { StateMachine } from "../src/index.ts";
import { Application } from "../src/protocol/application.ts";
import { bytesOf } from "../src/protocol/messages.ts";

const PREFIX = { index: 1, digest: 0, terms: [] };

function restored(chunks: Iterable<string>) {
  const application = new Application(mapMachine(() => undefined));
  const [first, ...others] = [...chunks].map(bytesOf);
  const snapshot = application.openSnapshot(first!);
  for (const chunk of others) snapshot.add(chunk);
  application.restore(snapshot);
  return application.state;
}

it("compares a large state in sections that leave out no item", () => {
  const sumsOf = (changed: number) => {
    const items = Array.from({ length: 10 }, (_, i) => (i === changed ? "y" : "x").repeat(1_500_000));
    const machine: StateMachine<string[], never, void> = {
      initial: () => items,
      apply: () => undefined,
      snapshot: (list) => list,
    };
    const application = new Application(machine);
    const sums: string[] = [];
    for (let first = 0; first > 0 || sums.length === 0; ) {
      const { sum, next } = application.checksum(first);
      sums.push(sum);
      first = next;
    }
    return sums;
  };
  const unchanged = sumsOf(-1);
  expect(unchanged.length).toBeGreaterThan(2);
  for (let changed = 0; changed < 10; changed++) expect(sumsOf(changed)).not.toEqual(unchanged);
});

it("hands over a map as it was when the transfer began, with order, revisions and expiry times", () => {
  const application = new Application(mapMachine(() => undefined));
  for (let i = 2500; i > 0; i--)
    application.state.apply(["set", `key\n${i}`, `"${i}"`, i % 2 === 0 ? null : i], 100);
  const before = [...application.state.entries];
  const chunks = application.snapshot(PREFIX);
  application.state.apply(["touch", "key\n1", 9], 100);
  application.state.apply(["clear", ""], 100);
  const copy = restored(chunks);
  expect([...copy.entries]).toEqual(before);
  expect([copy.revision, copy.nextExpiryMs]).toEqual([2500, 101]);
});

it("treats an expired key as absent before it is removed, and reports its expiry once", () => {
  const types: string[] = [];
  const state = mapMachine(({ type }) => types.push(type)).initial();
  for (const key of ["a", "b", "c"]) state.apply(["set", key, "[5]", 10], 0);
  expect([state.get("a", 9)?.value, state.get("a", 10)]).toEqual(["[5]", undefined]);
  expect(state.apply(["increment", "a", 1, "keep"], 10)).toBe(1);
  expect([state.apply(["touch", "b", 10], 10), state.apply(["delete", "b"], 10)]).toEqual([false, false]);
  state.apply(["expire"], 10);
  expect(types.slice(3)).toEqual(["expire", "set", "expire", "expire"]);
  expect([[...state.entries.keys()], state.nextExpiryMs]).toEqual([["a"], Number.POSITIVE_INFINITY]);
});

it("rejects a state that does not survive serialization, and versions that do not increase", () => {
  const machine = { initial: () => ({}), apply: () => undefined };
  expect(() => new Application({ ...machine, initial: () => [new AbortController()] })).toThrow(
    "AbortController",
  );
  expect(() => new Application({ ...machine, previous: machine, migrate: () => ({}) })).toThrow(
    "a higher version",
  );
  expect(() => new Application({ ...machine, version: 2, previous: machine })).toThrow("needs migrate");
});
