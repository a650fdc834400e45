import { createVotequorumEngine } from "@corosync/votequorum";
import { describe, expect, it } from "vitest";
import { VoteCluster } from "./vote-cluster.ts";
import { configuration, type WriteKeys } from "./vote-node.ts";

/** The engine of node 1 in a ring of `members`. Node 1 has three votes, and nodes 2 to 4 have one each. */
function engineIn(members: readonly number[], { waitForAll = false } = {}) {
  const cluster = new VoteCluster();
  const keys = configuration([3, 1, 1, 1], { wait_for_all: Number(waitForAll) });
  for (const nodeId of members) cluster.start(nodeId, keys);
  cluster.form(members);
  return cluster.nodes.get(1)!.engine;
}

/** The engine of node 1, which has just started and has met no other node. */
function engineAlone(keys: WriteKeys) {
  const cluster = new VoteCluster();
  cluster.start(1, keys);
  cluster.form([1]);
  return cluster.nodes.get(1)!.engine;
}

describe("whether some nodes would be quorate", () => {
  it("depends on their votes, and not on their number", () => {
    const engine = engineIn([1, 2, 3, 4]);
    expect(engine.wouldBeQuorate([1, 2])).toBe(true);
    expect(engine.wouldBeQuorate([2, 3, 4])).toBe(false);
  });

  it("counts the listed votes of nodes that have never been members", () => {
    const engine = engineAlone(configuration([1, 3, 0, 1, 1]));
    expect(engine.wouldBeQuorate([2, 4])).toBe(true);
    expect(engine.wouldBeQuorate([2, 3])).toBe(false);
  });

  it("counts one vote for each such node without a node list", () => {
    const engine = engineAlone(configuration([], { expected_votes: 3 }));
    expect(engine.wouldBeQuorate([2, 3])).toBe(true);
    expect(engine.wouldBeQuorate([2])).toBe(false);
  });

  it("is the actual decision for the present ring", () => {
    expect(engineIn([1, 2]).wouldBeQuorate([2, 1])).toBe(true);
    expect(engineIn([1, 2], { waitForAll: true }).wouldBeQuorate([2, 1])).toBe(false);
  });

  it("is unknown before the engine starts", () => {
    expect(createVotequorumEngine().wouldBeQuorate([1])).toBeUndefined();
  });
});
