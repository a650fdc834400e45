import { expect, it } from "vitest";
import type { History } from "../protocol/messages.ts";
import { contains, dropEarlierStates, joinHistories, noteCommand } from "./history.ts";

const entry = (epochId: string, commands: number, ...nodeIds: number[]) => ({ epochId, commands, nodeIds });

it.each<[string, History, boolean]>([
  ["without commands", [], true],
  ["with its last commands", [entry("b", 1)], true],
  ["with fewer commands of an earlier round", [entry("a", 2)], true],
  ["with more commands of that round", [entry("a", 4)], false],
  ["with commands of another round", [entry("a", 3), entry("a", 3), entry("c", 1)], false],
])("whether a history contains one %s", (_, other, expected) => {
  expect(contains([entry("a", 3), entry("b", 1)], other)).toBe(expected);
});

it("nodes that accept a state may hold it from then on", () => {
  const history = [entry("a", 3, 1), entry("b", 2, 2), entry("c", 1, 3)];
  expect(joinHistories([history], "d", [3, 4])).toEqual(history.with(2, entry("c", 1, 3, 4)));
  expect(joinHistories([], "d", [3, 4])).toEqual([]);
});

it("a merge contains the most commands of each round, and is a state of its own", () => {
  const parts = [[entry("a", 3, 1), entry("b", 1, 1)], [entry("a", 2, 2)]];
  expect(joinHistories(parts, "c", [1, 2])).toEqual([
    entry("a", 3, 1, 2),
    entry("b", 1, 1),
    entry("c", 0, 1, 2),
  ]);
});

it("an earlier state is kept only for absent nodes", () => {
  const history = [entry("a", 3, 1, 2), entry("b", 2, 1, 3), entry("c", 1, 1, 2, 4)];
  expect(dropEarlierStates(history, [1, 2])).toEqual([entry("b", 2, 3), entry("c", 1, 1, 2, 4)]);
});

it("commands are counted by round", () => {
  const history: History = [];
  for (const epochId of ["a", "b", "c", "c"]) noteCommand(history, epochId, [1]);
  expect(history).toEqual([entry("a", 1, 1), entry("b", 1, 1), entry("c", 2, 1)]);
});
