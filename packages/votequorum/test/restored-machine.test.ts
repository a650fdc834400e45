import type { CauseKind } from "@corosync/virtual-synchrony";
import { expect, it } from "vitest";
import { VoteCluster } from "./vote-cluster.ts";
import type { QuorumKeys } from "./vote-node.ts";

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
    node.engine.configurationChanged!({
      kind: "transitional",
      members: [2],
      left: [1],
      joined: [],
      ringId: node.quorum.ringId,
      reason: { cause: { kind, by: [], ms: 0, text: "" }, left: [], joined: [] },
    });
    cluster.form([2]);
    expect(node.quorum.quorate).toBe(isQuorate);
    expect(node.engine.view!.waitForAllStatus).toBe(!isQuorate);

    cluster.form([1, 2]);
    cluster.form([2]);
    expect(node.quorum.quorate).toBe(true);
  },
);
