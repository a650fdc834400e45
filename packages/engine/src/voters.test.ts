import { Icmap, nodeKey } from "@corosync/icmap";
import { expect, it } from "vitest";
import { describeNodes, isMajority, namesAllNodes, votersOf } from "./voters.ts";

type Node = Record<string, number | string>;

function mapOf(nodes: Node[], expectedVotes?: number): Icmap {
  const map = new Icmap();
  for (const [position, node] of nodes.entries())
    for (const [field, value] of Object.entries(node))
      if (typeof value === "string") map.setString(nodeKey(position, field), value);
      else map.setNumber(nodeKey(position, field), "u32", value);
  if (expectedVotes !== undefined) map.setNumber("quorum.expected_votes", "u32", expectedVotes);
  return map;
}

const withVotes = (...votes: number[]) => votes.map((each, at) => ({ nodeId: at + 1, votes: each }));

it("the voters are the listed nodes with their votes", () => {
  const map = mapOf([{ nodeid: 1 }, { nodeid: 2, quorum_votes: 3 }, { nodeid: 3, quorum_votes: 0 }], 9);
  expect(votersOf(map, [1])).toEqual(withVotes(1, 3, 0));
});

it.each<[string, Icmap, number[]]>([
  ["a nodelist without ids", mapOf([{ nodeid: 1 }, { name: "b" }, { ring0_addr: "c" }], 9), [7, 8, 0]],
  ["expected_votes", mapOf([], 4), [7, 8, 0, 0]],
  ["a ring that is larger than expected", mapOf([], 1), [7, 8]],
  ["nothing", mapOf([]), []],
])("without ids, the voters are counted from %s", (_, map, nodeIds) => {
  expect(votersOf(map, [7, 8])).toEqual(nodeIds.map((nodeId) => ({ nodeId, votes: 1 })));
});

it("a huge expected_votes makes no more voters than a ring can have", () => {
  expect(votersOf(mapOf([], 1000), [1])).toHaveLength(384);
});

it("an empty list names no nodes", () => {
  expect(namesAllNodes([])).toBe(false);
});

it.each([
  [[1, 1, 1], [2, 3], true],
  [[1, 1, 1], [1], false],
  [[1, 1, 3], [1, 2], false],
  [[1, 1], [1], true],
  [[1, 1], [2], false],
  [[0, 1, 1], [1, 3], false],
  [[0, 1, 1], [2], true],
])("with the votes %j, whether nodes %j are a majority", (votes, nodeIds, expected) => {
  expect(isMajority(withVotes(...votes), nodeIds)).toBe(expected);
});

it("nodes are named unless an id is unknown", () => {
  expect([[2], [1, 3], [1, 0]].map(describeNodes)).toEqual(["node 2", "nodes 1, 3", "the other nodes"]);
});
