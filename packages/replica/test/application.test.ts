import { expect, it } from "vitest";
import { Application } from "../src/application.ts";
import type { Entry } from "../src/entry-log.ts";
import { mapMachine } from "../src/index.ts";

function entry(fields: Partial<Entry>): Entry {
  return { term: 1, voters: null, from: "", first: 0, timeMs: 0, commands: "", ...fields };
}

const newMap = () => new Application(mapMachine(() => undefined));

it("compares a large state in sections that leave out no item", () => {
  const map = newMap();
  const value = "x".repeat(1_500_000);
  const keys = [..."abcdefg"];
  for (const key of keys) map.state.set(key, value, null);
  const sums = (item = 0): string[] => {
    const { sum, next } = map.checksum(item);
    return next === 0 ? [sum] : [sum, ...sums(next)];
  };
  const right = sums();
  expect(right).toHaveLength(3);
  for (const key of keys) {
    map.state.set(key, `${value}y`, null);
    expect(sums().filter((sum) => !right.includes(sum))).toHaveLength(1);
    map.state.set(key, value, null);
  }
});

it("hands over a map as it was when the transfer began", () => {
  const [giver, taker] = [newMap(), newMap()];
  giver.state.set("a", "old", 99);
  const pieces = giver.pieces();
  giver.apply(entry({ from: "p", first: 1, commands: '[[["a","new"]],[["b","new"]]]' }), 1, null);
  expect(giver.state.values.size).toBe(2);
  taker.restore([...pieces]);
  expect([...taker.state.values, ...taker.state.ends]).toEqual([
    ["a", "old"],
    ["a", 99],
  ]);
  expect(taker.has("p", 1)).toBeNull();
});

it("hands over a map of many entries in their order, with the times at which they expire", () => {
  const [giver, taker] = [newMap(), newMap()];
  for (let i = 2500; i > 0; i--) giver.state.set(`${i}`, `[${i}]`, i % 7 === 0 ? i : null);
  taker.restore([...giver.pieces()]);
  expect([...taker.state.values]).toEqual([...giver.state.values]);
  expect([taker.state.ends, taker.state.nextEndMs]).toEqual([giver.state.ends, 7]);
});

it("refuses a state that JSON would silently empty", () => {
  const application = new Application({ initial: () => ({ users: [new Set()] }), apply: () => undefined });
  expect(() => application.pieces()).toThrow("a state with a Set in it needs snapshot and restore");
});

it("does not apply a command again that came with a merged side while its proposer was away", () => {
  const machine = {
    initial: () => [] as number[],
    apply: (list: number[], item: number) => list.push(item),
    merge: (ours: number[], theirs: number[]) => [...new Set([...ours, ...theirs])],
  };
  const [ours, theirs] = [new Application(machine), new Application(machine)];
  const command = entry({ from: "p", first: 1, commands: "[[7]]" });
  theirs.apply(command, 1, null);
  const side = entry({ from: "q", first: 1, commands: `[${theirs.side()}]` });
  const entries = [side, entry({ voters: ["q"] }), entry({ voters: ["q", "p"] }), command];
  for (const [i, each] of entries.entries()) ours.apply(each, i + 1, null);
  expect(ours.state).toEqual([7]);
});
