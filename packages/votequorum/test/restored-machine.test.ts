import type { CauseKind } from "@corosync/virtual-synchrony";
import { expect, it } from "vitest";
import { VoteCluster } from "./vote-cluster.ts";
import { configuration, type QuorumKeys, type VoteNode } from "./vote-node.ts";

/** Tells node 2 why it has left its ring with node 1. */
function endRing(node: VoteNode, kind: CauseKind): void {
  node.engine.configurationChanged!({
    kind: "transitional",
    members: [2],
    left: [1],
    joined: [],
    ringId: node.quorum.ringId,
    reason: { cause: { kind, by: [], ms: 0, text: "" }, left: [], joined: [] },
  });
}

it.each<[CauseKind, QuorumKeys, boolean]>([
  ["restored", { two_node: 1 }, false],
  ["restored", { two_node: 1, wait_for_all: 0 }, true],
  ["tokenLost", { two_node: 1 }, true],
])(
  "one of two nodes is alone for the cause %s, with %j: quorate is %s (spec totem 13.2)",
  (kind, keys, isQuorate) => {
    const cluster = new VoteCluster(2, keys);
    cluster.boot(1, 2);
    cluster.form([1, 2]);
    const node = cluster.nodes.get(2)!;
    endRing(node, kind);
    cluster.form([2]);
    expect(node.quorum.quorate).toBe(isQuorate);
    expect(node.engine.view!.waitForAllStatus).toBe(!isQuorate);

    cluster.form([1, 2]);
    cluster.form([2]);
    expect(node.quorum.quorate).toBe(true);
  },
);

it("a waiting node does not adopt the outdated expected votes of a restored one", () => {
  const cluster = new VoteCluster(2, { wait_for_all: 1 });
  cluster.boot(1, 2);
  cluster.form([1, 2]);
  const added = cluster.start(3, configuration([1, 1, 1, 1], { wait_for_all: 1 }));
  endRing(cluster.nodes.get(2)!, "restored");
  cluster.form([2, 3]);
  expect(added.engine.view!.expectedVotes).toBe(4);
});
