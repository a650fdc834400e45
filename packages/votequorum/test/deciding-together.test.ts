import { encodeRequest } from "@corosync/service";
import type { VotequorumEngineOptions } from "@corosync/votequorum";
import { C_VOTEQUORUM_BEHAVIOUR, protocol } from "@corosync/votequorum/internal";
import { describe, expect, it, vi } from "vitest";
import { VoteCluster } from "./vote-cluster.ts";
import { configuration } from "./vote-node.ts";

const FOUR = [1, 2, 3, 4];

/** Splits four nodes into halves, then restarts a node of the quorate half. */
function halvesAndRestart(optionsOf?: (nodeId: number) => VotequorumEngineOptions): VoteCluster {
  const cluster = new VoteCluster(4, { auto_tie_breaker: 1 }, optionsOf);
  cluster.boot(...FOUR);
  cluster.form(FOUR);
  cluster.form([3, 4]);
  cluster.form([1, 2]);
  cluster.kill(2);
  cluster.form([1]);
  cluster.boot(2);
  cluster.form([1, 2]);
  return cluster;
}

describe("members of one ring", () => {
  it("agree with a tie breaker after a restart in the surviving half", () => {
    expect(halvesAndRestart().says(...FOUR)).toEqual([true, true, false, false]);
  });

  it("form the next ring, too, when their votes together exceed 32 bits", () => {
    const cluster = new VoteCluster(3, { last_man_standing: 1, wait_for_all: 1 });
    cluster.boot(1, 2, 3);
    cluster.form([1, 2, 3]);
    const votes = { nodeId: 2, parameter: protocol.RECONFIGURE.nodeVotes, value: 2 ** 32 - 1 };
    for (const node of cluster.nodes.values())
      node.receive(2, protocol.RING_FN.reconfigure, protocol.reconfigure.encode(votes));
    cluster.form([1, 2, 3]);
    cluster.form([1, 2, 3]);
    expect(cluster.says(1, 2, 3)).toEqual([true, true, true]);
  });

  it("each use their own count when one is a C node or has a quorum device", () => {
    const behaviour = C_VOTEQUORUM_BEHAVIOUR;
    for (const strange of [1, 2]) {
      const cluster = halvesAndRestart((nodeId) => (nodeId === strange ? { behaviour } : {}));
      expect(cluster.says(1, 2)).toEqual([true, false]);
    }
  });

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
});

describe("last_man_standing among nodes that decide together", () => {
  const five = [1, 2, 3, 4, 5];

  /** 4 and 5 are cut off, the others lower their expected votes; then 3 is cut off from 1 and 2. */
  function shrunk(): VoteCluster {
    const cluster = new VoteCluster(5, { last_man_standing: 1 });
    cluster.boot(...five);
    cluster.form(five);
    cluster.form([4, 5]);
    cluster.form([1, 2, 3]);
    for (const nodeId of [1, 2, 3]) cluster.nodes.get(nodeId)!.expireTimers();
    cluster.form([1, 2]);
    return cluster;
  }

  it("does not let a majority of all nodes become quorate beside the surviving ring", () => {
    const cluster = shrunk();
    cluster.form([3, 4, 5]);
    expect(cluster.says(...five)).toEqual([true, true, false, false, false]);
  });

  it("does not count a node that lost its history in a restart", () => {
    const cluster = shrunk();
    cluster.kill(3);
    cluster.boot(3);
    cluster.form([3, 4, 5]);
    expect(cluster.says(...five)).toEqual([true, true, false, false, false]);
    cluster.form(five);
    expect(cluster.says(...five)).toEqual(five.map(() => true));
  });

  it("lets a briefly partitioned majority continue", () => {
    const cluster = new VoteCluster(5, { last_man_standing: 1 });
    cluster.boot(...five);
    cluster.form(five);
    for (const ring of [[1, 2], [3], [4, 5]]) cluster.form(ring);
    expect(cluster.says(...five)).toEqual(five.map(() => false));
    cluster.form([3, 4, 5]);
    expect(cluster.says(...five)).toEqual([false, false, true, true, true]);
  });

  it("continues without all nodes when an administrator cancels the wait", () => {
    const cluster = new VoteCluster(5, { last_man_standing: 1 });
    cluster.boot(2, 3, 4);
    cluster.form([2, 3, 4]);
    expect(cluster.says(2, 3, 4)).toEqual([false, false, false]);
    cluster.nodes.get(3)!.map.setNumber("quorum.cancel_wait_for_all", "u8", 1);
    cluster.settle();
    expect(cluster.says(2, 3, 4)).toEqual([true, true, true]);
  });

  it("lets each of two nodes continue with two_node, also with last_man_standing", () => {
    const cluster = new VoteCluster(2, { two_node: 1, last_man_standing: 1 });
    cluster.boot(1, 2);
    cluster.form([1, 2]);
    cluster.form([1]);
    cluster.form([2]);
    expect(cluster.says(1, 2)).toEqual([true, true]);
  });
});

describe("a node's own count (spec services-quorum-cmap-cfg 3.5)", () => {
  it("does not let the tie breaker win against a half with more votes", () => {
    const cluster = new VoteCluster();
    const keys = configuration([1, 1, 1, 2], { auto_tie_breaker: 1, wait_for_all: 1 });
    const behaviour = { weighTheOtherHalf: true, decideTogether: false };
    for (const id of FOUR) cluster.start(id, keys, { behaviour });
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
