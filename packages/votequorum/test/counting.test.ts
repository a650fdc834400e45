import { encodeRequest } from "@corosync/engine";
import { protocol } from "@corosync/votequorum/internal";
import { describe, expect, it, vi } from "vitest";
import { VoteCluster } from "./vote-cluster.ts";
import { configuration } from "./vote-node.ts";

const FOUR = [1, 2, 3, 4];

describe("members of one ring", () => {
  it.each([[[1, 2, 3]], [[2, 3, 1]], [[3, 1, 2]], [[3, 2, 1]]])(
    "have the expected votes of C after two restarts, whichever node sends first: %s",
    (order) => {
      const cluster = new VoteCluster(3);
      cluster.boot(...order);
      cluster.form([1, 2, 3]);
      const request = protocol.setExpectedRequest;
      const client = cluster.nodes.get(1)!.client();
      client.request(encodeRequest(protocol.REQUEST_ID.setExpected, request, { expectedVotes: 5 }));
      cluster.settle();
      const shown = () =>
        [1, 2, 3].map((nodeId) => {
          const { expectedVotes, quorum } = cluster.nodes.get(nodeId)!.client().info();
          return [expectedVotes, quorum];
        });
      const speakInOrder = () => {
        const nodes = order.map((nodeId) => [nodeId, cluster.nodes.get(nodeId)!] as const);
        cluster.nodes.clear();
        for (const [nodeId, node] of nodes) cluster.nodes.set(nodeId, node);
      };
      for (const [nodeId, wanted] of [
        [2, [5, 3, 5].map((expected) => [expected, expected === 5 ? 3 : 2])],
        [
          1,
          [
            [3, 2],
            [3, 3],
            [3, 2],
          ],
        ],
      ] as const) {
        cluster.kill(nodeId);
        cluster.form([1, 2, 3].filter((id) => id !== nodeId));
        cluster.boot(nodeId);
        speakInOrder();
        cluster.form([1, 2, 3]);
        expect(shown()).toEqual(wanted);
      }
    },
  );

  it.each([1, 2, 3])("keep the votes that node %i sets while the ring forms", (sender) => {
    const { RING_FN, RECONFIGURE, nodeInfo, reconfigure } = protocol;
    const cluster = new VoteCluster(5);
    cluster.boot(1);
    const node = cluster.nodes.get(1)!;
    const members = [1, 2, 3];
    node.engine.sync!.init({ members, transitional: [1], ringId: { representative: 1, sequence: 9 } });
    for (const nodeId of members) {
      const info = { nodeId, votes: 1, expectedVotes: 5, flags: 0 };
      node.receive(nodeId, RING_FN.nodeInfo, nodeInfo.encode(info));
    }
    const change = { parameter: RECONFIGURE.nodeVotes, nodeId: 3, value: 2 };
    node.receive(sender, RING_FN.reconfigure, reconfigure.encode(change));
    node.engine.sync!.activate();
    expect(node.client().info().totalVotes).toBe(4);
  });
});

describe("a node's own count (spec services-quorum-cmap-cfg 3.5)", () => {
  it("does not let the tie breaker win against a half with more votes", () => {
    const cluster = new VoteCluster();
    const keys = configuration([1, 1, 1, 2], { auto_tie_breaker: 1, wait_for_all: 1 });
    for (const id of FOUR) cluster.start(id, keys);
    for (const members of [FOUR, [1, 2], [3, 4]]) cluster.form(members);
    expect(cluster.says(...FOUR)).toEqual([false, false, true, true]);
  });

  it("copes with a member that left before it sent its votes", () => {
    const cluster = new VoteCluster(3);
    cluster.boot(1);
    const ringId = { representative: 1, sequence: 5 };
    cluster.nodes.get(1)!.engine.sync!.init({ members: [1, 2], transitional: [1], ringId });
    cluster.form([1]);
    expect(cluster.says(1)).toEqual([false]);
  });

  it("leads to one decision for a new ring, after all votes are in", () => {
    const isQuorate = vi.fn(() => true);
    const cluster = new VoteCluster(3, {}, (id) => (id === 1 ? { isQuorate } : {}));
    cluster.boot(1, 2, 3);
    isQuorate.mockClear();
    cluster.form([1, 2, 3]);
    expect(isQuorate).toHaveBeenCalledOnce();
  });

  it.each([
    [2, 3],
    [5, 5],
  ])("starts from %i tracked and 3 listed votes with %i", (tracked, expected) => {
    const expectedVotesStore = { load: () => tracked, save: vi.fn() };
    const cluster = new VoteCluster(3, { expected_votes_tracking: 1 }, () => ({ expectedVotesStore }));
    cluster.boot(1);
    expect(cluster.nodes.get(1)!.client().info().expectedVotes).toBe(expected);
  });

  it("stores the expected votes only when they rise", () => {
    const expectedVotesStore = { load: () => 0, save: vi.fn() };
    const cluster = new VoteCluster(3, { expected_votes_tracking: 1 }, () => ({ expectedVotesStore }));
    cluster.boot(1);
    expect(expectedVotesStore.save).toHaveBeenLastCalledWith(3);
    expectedVotesStore.save.mockClear();
    cluster.form([1]);
    expect(expectedVotesStore.save).not.toHaveBeenCalled();
  });
});
