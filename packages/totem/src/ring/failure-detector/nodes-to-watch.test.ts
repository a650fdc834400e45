import { describe, expect, it } from "vitest";
import { nodesToWatch } from "./nodes-to-watch.ts";

/** Nodes 1 to `count` as members, in descending order, because the choice must not depend on the order of the list. */
function ringOf(count: number, cNodeIds: readonly number[] = []) {
  return Array.from({ length: count }, (_, at) => count - at).map(
    (nodeId) => ({ nodeId, kind: cNodeIds.includes(nodeId) ? "c" : "ours", isMember: true }) as const,
  );
}

describe("the nodes that the failure detector watches (spec totem 13.6)", () => {
  it("are all nodes except this node", () => {
    expect(nodesToWatch(1, ringOf(2))).toEqual([
      { nodeId: 2, kind: "ours", isMember: true, isProbedFirst: true },
    ]);
  });

  it.each([
    { what: "all in a ring of six", ownId: 3, nodes: ringOf(6), first: [6, 5, 4, 2, 1] },
    {
      what: "the representative and two successors in a ring of seven",
      ownId: 3,
      nodes: ringOf(7),
      first: [5, 4, 1],
    },
    { what: "successors from the beginning of the ring", ownId: 7, nodes: ringOf(7), first: [2, 1] },
    {
      what: "the C nodes before those two successors",
      ownId: 3,
      nodes: ringOf(8, [4, 6]),
      first: [7, 6, 5, 4, 1],
    },
    {
      what: "all if one other node is ours",
      ownId: 3,
      nodes: ringOf(7, [1, 2, 5, 6, 7]),
      first: [7, 6, 5, 4, 2, 1],
    },
  ])("are probed when the token is overdue: $what", ({ ownId, nodes, first }) => {
    const probed = nodesToWatch(ownId, nodes).filter(({ isProbedFirst }) => isProbedFirst);
    expect(probed.map(({ nodeId }) => nodeId)).toEqual(first);
  });
});
