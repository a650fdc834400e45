import { expect, it } from "vitest";
import { VoteCluster } from "../../test/vote-cluster.ts";
import { configuration } from "../../test/vote-node.ts";

const TOKEN_MS = 3000;

it("candidates need the present quorum, although this node's own expected votes would ask for less", () => {
  // Node 1 is quorate alone, so it does not adopt the 7 expected votes of the others. Their quorum of 4 applies to it.
  const cluster = new VoteCluster(7);
  const node = cluster.start(1, configuration([1]));
  cluster.boot(2, 3, 4, 5);
  cluster.form([2, 3, 4, 5]);
  cluster.form([1, 2, 3, 4, 5]);
  expect(cluster.says(1)).toEqual([true]);
  node.engine.ringProposed!({ candidates: [1, 2, 3], tokenTimeoutMs: TOKEN_MS });
  node.pass(TOKEN_MS);
  expect(cluster.says(1)).toEqual([false]);
});
