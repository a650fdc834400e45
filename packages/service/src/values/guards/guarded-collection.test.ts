import { describe, expect, it, onTestFinished } from "vitest";
import { guarded, run } from "../../../test/guarded-state.ts";
import { leaves } from "./guarded-leaf.ts";

const numbers = (count: number) => Array.from({ length: count }, (_, index) => index);

describe("after a command has deleted many members of a Set", () => {
  const deleted = [undefined, ...numbers(100)];
  const sample = () => guarded(new Set<unknown>(["a", ...deleted, "b", "c"]));
  const deleteMany = (set: Set<unknown>) => deleted.map((key) => set.delete(key));

  it("each new loop sees all the other members", () => {
    run(sample(), (set) => {
      deleteMany(set);
      for (let count = 0; count < 2; count++) expect([...set]).toEqual(["a", "b", "c"]);
    });
  });

  it("a loop that has begun continues at its position", () => {
    run(sample(), (set) => {
      const members = set.values();
      members.next();
      deleteMany(set);
      expect([...members]).toEqual(["b", "c"]);
    });
  });
});

it("a value that cannot be replicated does no harm if the command deletes its key again", () => {
  const holder = guarded(new Map<string, unknown>([["a", 1]]));
  run(holder, (map) => map.set("a", () => 1).delete("a"));
  expect(holder.state.size).toBe(0);
});

it("an iterator that has ended does not see a member that is added later", () => {
  run(guarded(new Set([1])), (set) => {
    const members = set.values();
    expect([...members]).toEqual([1]);
    set.add(2);
    expect([...members]).toEqual([]);
  });
});

it("a Set stores -0 as 0 before the command has returned", () => {
  run(guarded(new Set<number>()), (set) => expect([...set.add(-0)]).toEqual([0]));
});

it("the union of a Set has the members that the command has added, even if no state has binary data", () => {
  const { exist } = leaves;
  onTestFinished(() => void Object.assign(leaves, { exist }));
  leaves.exist = false;
  run(guarded(new Set([1])), (set) => expect([...set.add(2).union(new Set())]).toEqual([1, 2]));
});
