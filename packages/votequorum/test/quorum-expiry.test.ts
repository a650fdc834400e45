import { encodeRequest } from "@corosync/engine";
import { C_VOTEQUORUM_BEHAVIOUR, protocol } from "@corosync/votequorum/internal";
import { describe, expect, it, vi } from "vitest";
import { VoteCluster } from "./vote-cluster.ts";
import type { QuorumKeys } from "./vote-node.ts";

const { REQUEST_ID } = protocol;
const TOKEN_MS = 3000;
const SYNC_TIMEOUT_MS = 4000;
/** For how long a half may rely on the device's vote for a ring that has ended. */
const OLD_VOTE_MS = TOKEN_MS + SYNC_TIMEOUT_MS / 2;
const LONG_MS = 100_000;

/** Node 1 of a complete, quorate ring. */
function member(size: number, keys: QuorumKeys = {}, behaviour?: typeof C_VOTEQUORUM_BEHAVIOUR) {
  const reasons: unknown[] = [];
  const onOwnRingNeeded = vi.fn();
  const pauseRecoveryMs = vi.fn(() => 0);
  const cluster = new VoteCluster(size, keys, () => ({
    onQuorumExpired: (reason) => reasons.push(reason),
    onOwnRingNeeded,
    pauseRecoveryMs,
    ...(behaviour && { behaviour }),
  }));
  const all = Array.from({ length: size }, (_, i) => i + 1);
  cluster.boot(...all);
  cluster.form(all);
  const node = cluster.nodes.get(1)!;
  const propose = (...candidates: number[]) =>
    node.engine.ringProposed!({ candidates, tokenTimeoutMs: TOKEN_MS });
  const isQuorateAfter = (ms: number) => {
    node.pass(ms);
    return node.quorum.quorate;
  };
  return { cluster, node, reasons, onOwnRingNeeded, pauseRecoveryMs, propose, isQuorateAfter };
}

describe("a node whose candidates lack the votes (spec services-quorum-cmap-cfg 3.14)", () => {
  it("gives up its quorum after the token timeout, and says why", () => {
    const { node, reasons, propose, isQuorateAfter } = member(5);
    propose(1, 2);
    expect(isQuorateAfter(TOKEN_MS - 1)).toBe(true);
    expect(isQuorateAfter(1)).toBe(false);
    expect(reasons).toEqual([{ kind: "quorumExpired", nodeIds: [1, 2], ms: TOKEN_MS }]);
    expect(node.log.at(-1)).toMatch(
      /^warning This node is giving up its quorum: .*\(node 1, node 2\).* 3.0 s/,
    );
  });

  it("tells votequorum's clients, and changes no count", () => {
    const { node, propose } = member(5);
    const client = node.client();
    const before = client.info();
    propose(1, 2);
    node.pass(TOKEN_MS);
    expect(client.info()).toEqual({ ...before, flags: before.flags & ~protocol.INFO_FLAG.quorate });
    expect(client.info()).not.toEqual(before);
  });

  it("gets no more time by proposing other nodes", () => {
    const { propose, isQuorateAfter } = member(5);
    propose(1, 2);
    expect(isQuorateAfter(TOKEN_MS - 1)).toBe(true);
    propose(1);
    propose(1, 2, 3, 4, 5);
    expect(isQuorateAfter(1)).toBe(false);
  });

  it("keeps its quorum if a quorate ring is completed in time", () => {
    const { cluster, reasons, propose, isQuorateAfter } = member(5);
    propose(1, 2);
    propose(1);
    cluster.form([1, 2, 3]);
    expect(isQuorateAfter(LONG_MS)).toBe(true);
    expect(reasons).toEqual([]);
  });

  it("regains it in the next ring without waiting for all, and can lose it again", () => {
    const { cluster, propose, isQuorateAfter } = member(5, { wait_for_all: 1 });
    propose(1, 2);
    expect(isQuorateAfter(TOKEN_MS)).toBe(false);
    cluster.form([1, 2, 3]);
    expect(isQuorateAfter(LONG_MS)).toBe(true);
    propose(1, 2);
    expect(isQuorateAfter(TOKEN_MS)).toBe(false);
  });

  it.each([
    ["before", TOKEN_MS - 1],
    ["after", TOKEN_MS],
  ])("gains nothing from the last barrier of its old ring, if that is recovered %s the expiry", (_, ms) => {
    const { node, propose, isQuorateAfter } = member(5);
    const members = [1, 2, 3, 4, 5];
    const ringId = { representative: 1, sequence: node.quorum.ringId.sequence + 4 };
    node.engine.sync!.init({ transitional: members, members, ringId });
    propose(1, 2);
    node.pass(ms);
    node.engine.sync!.activate();
    expect(isQuorateAfter(TOKEN_MS - ms)).toBe(false);
  });

  it("reports nothing if it has no quorum anyway", () => {
    const { cluster, node, reasons, propose } = member(5);
    propose(1, 2);
    node.quorum.suspend();
    node.pass(LONG_MS);
    cluster.form([1, 2]);
    propose(1);
    node.pass(LONG_MS);
    expect(reasons).toEqual([]);
  });

  it("stays quorate if it behaves like C", () => {
    const { propose, isQuorateAfter } = member(5, {}, C_VOTEQUORUM_BEHAVIOUR);
    propose(1, 2);
    expect(isQuorateAfter(LONG_MS)).toBe(true);
  });
});

describe("a ring of the node's own (spec services-quorum-cmap-cfg 3.14)", () => {
  it("is requested once, when the quorum expires", () => {
    const { node, onOwnRingNeeded, propose } = member(5);
    propose(1, 2);
    node.pass(TOKEN_MS - 1);
    expect(onOwnRingNeeded).not.toHaveBeenCalled();
    node.pass(1);
    expect(onOwnRingNeeded).toHaveBeenCalledOnce();
    propose(1);
    node.pass(LONG_MS);
    expect(onOwnRingNeeded).toHaveBeenCalledOnce();
  });

  it("is postponed once after a pause, however often the node is paused, and the end of quorum is not", () => {
    const { node, onOwnRingNeeded, pauseRecoveryMs, propose, isQuorateAfter } = member(5);
    pauseRecoveryMs.mockReturnValue(1000);
    propose(1, 2);
    expect(isQuorateAfter(TOKEN_MS)).toBe(false);
    propose(1);
    node.pass(999);
    expect(onOwnRingNeeded).not.toHaveBeenCalled();
    node.pass(1);
    expect(onOwnRingNeeded).toHaveBeenCalledOnce();
  });

  it("is not requested if a quorate ring forms after the pause, whose quorum can expire again", () => {
    const { cluster, node, onOwnRingNeeded, pauseRecoveryMs, propose, isQuorateAfter } = member(5);
    pauseRecoveryMs.mockReturnValueOnce(1000);
    propose(1, 2);
    node.pass(TOKEN_MS);
    cluster.form([1, 2, 3]);
    propose(1);
    expect(isQuorateAfter(TOKEN_MS - 1)).toBe(true);
    expect(onOwnRingNeeded).not.toHaveBeenCalled();
    expect(isQuorateAfter(1)).toBe(false);
  });

  it("is not requested if the option isQuorate decides, although the quorum expires", () => {
    const onOwnRingNeeded = vi.fn();
    const cluster = new VoteCluster(3, {}, () => ({ isQuorate: () => true, onOwnRingNeeded }));
    cluster.boot(1, 2, 3);
    cluster.form([1, 2, 3]);
    const node = cluster.nodes.get(1)!;
    node.engine.ringProposed!({ candidates: [1], tokenTimeoutMs: TOKEN_MS });
    node.pass(LONG_MS);
    expect(node.quorum.quorate).toBe(false);
    expect(onOwnRingNeeded).not.toHaveBeenCalled();
  });

  it("is requested after an inquorate ring too, which may be too slow for programs", () => {
    const { cluster, node, reasons, onOwnRingNeeded, propose } = member(5);
    propose(1, 2);
    cluster.form([1, 2]);
    node.pass(TOKEN_MS);
    expect(onOwnRingNeeded).toHaveBeenCalledOnce();
    expect(reasons).toEqual([]);
  });

  it("is not requested if an inquorate ring has become quorate since", () => {
    const { cluster, node, onOwnRingNeeded, propose, isQuorateAfter } = member(5, { expected_votes: 5 });
    propose(1, 2);
    cluster.form([1, 2]);
    const fields = { expectedVotes: 2 };
    node.client().request(encodeRequest(REQUEST_ID.setExpected, protocol.setExpectedRequest, fields));
    cluster.settle();
    propose(1, 2);
    expect(isQuorateAfter(LONG_MS)).toBe(true);
    expect(onOwnRingNeeded).not.toHaveBeenCalled();
  });

  it.each([
    ["are a majority", 5, {}, [1, 2, 3]],
    ["win by the tie breaker", 4, { auto_tie_breaker: 1 }, [1, 2]],
  ])("is not requested while the candidates %s", (_, size, keys, candidates) => {
    const { node, onOwnRingNeeded, propose } = member(size, keys);
    propose(1);
    propose(...candidates);
    node.pass(LONG_MS);
    expect(onOwnRingNeeded).not.toHaveBeenCalled();
    propose(1);
    expect(onOwnRingNeeded).toHaveBeenCalledOnce();
  });

  it("is no longer due once those candidates have formed a quorate ring", () => {
    const { cluster, node, onOwnRingNeeded, propose } = member(5);
    propose(1);
    propose(1, 2, 3);
    node.pass(TOKEN_MS);
    cluster.form([1, 2, 3]);
    propose(1);
    expect(onOwnRingNeeded).not.toHaveBeenCalled();
  });
});

it.each([
  ["a majority", 5, {}, [1, 2, 3], true],
  ["a half", 4, {}, [1, 2], false],
  ["one node with two_node", 2, { two_node: 1 }, [1], true],
  ["the half with the tie breaker", 4, { auto_tie_breaker: 1 }, [1, 2], true],
  ["less than a half with the tie breaker", 4, { auto_tie_breaker: 1 }, [1], false],
  ["the half without it", 4, { auto_tie_breaker: 1, auto_tie_breaker_node: "highest" }, [1, 2], false],
  [
    "the half with the first listed node",
    4,
    { auto_tie_breaker: 1, auto_tie_breaker_node: "2 3" },
    [1, 2],
    true,
  ],
  ["the half with the second", 4, { auto_tie_breaker: 1, auto_tie_breaker_node: "3 2" }, [1, 2], false],
])(
  "while %s forms a ring, quorum ends only if that ring will lack it",
  (_, size, keys, candidates, keeps) => {
    const { cluster, propose, isQuorateAfter } = member(size, keys);
    propose(...candidates);
    expect(isQuorateAfter(LONG_MS)).toBe(keeps);
    cluster.form(candidates);
    expect(cluster.says(1)).toEqual([keeps]);
  },
);

describe("a half with a quorum device (spec services-quorum-cmap-cfg 3.14)", () => {
  function withDevice(castVote: number, size = 4, votes = 1) {
    const keys = { "device.model": "net", "device.votes": votes, "device.sync_timeout": SYNC_TIMEOUT_MS };
    const parts = member(size, { ...keys, "device.timeout": 2 * LONG_MS });
    const client = parts.node.client();
    const name = "QD";
    const poll = (castVote: number, { sequence } = parts.node.quorum.ringId) => {
      const fields = { name, castVote, ringNodeId: 1, ringSequence: BigInt(sequence) };
      expect(client.request(encodeRequest(REQUEST_ID.devicePoll, protocol.devicePollRequest, fields))).toBe(
        1,
      );
      parts.cluster.settle();
    };
    client.request(encodeRequest(REQUEST_ID.deviceRegister, protocol.deviceNameRequest, { name }));
    parts.cluster.settle();
    poll(castVote);
    const allowMasterWins = () =>
      client.request(
        encodeRequest(REQUEST_ID.deviceMasterWins, protocol.deviceMasterWinsRequest, { name, allow: 1 }),
      );
    return { ...parts, poll, allowMasterWins };
  }

  it("may rely on the vote for an ended ring only for a time, and then asks for a ring of its own", () => {
    const { onOwnRingNeeded, propose, poll, isQuorateAfter } = withDevice(1);
    propose(1, 2);
    expect(isQuorateAfter(OLD_VOTE_MS - 1)).toBe(true);
    poll(1);
    expect(isQuorateAfter(1)).toBe(false);
    expect(onOwnRingNeeded).toHaveBeenCalledOnce();
  });

  it("may take any time if it has most members of the ended ring, as with the votes of lms", () => {
    const { propose, isQuorateAfter } = withDevice(1, 5, 4);
    propose(1, 2, 3);
    expect(isQuorateAfter(LONG_MS)).toBe(true);
  });

  it("does not ask for a ring of its own while it has the vote, if only smaller candidates ran out of time", () => {
    const { node, onOwnRingNeeded, propose } = withDevice(1);
    propose(1);
    node.pass(TOKEN_MS);
    propose(1, 2);
    node.pass(SYNC_TIMEOUT_MS);
    expect(node.quorum.quorate).toBe(false);
    expect(onOwnRingNeeded).not.toHaveBeenCalled();
  });

  it.each([1, 0])("relies on master_wins only while it has the vote itself: %i", (castVote) => {
    const { cluster, node, propose, allowMasterWins, isQuorateAfter } = withDevice(castVote);
    allowMasterWins();
    propose(1);
    node.pass(OLD_VOTE_MS - 1);
    cluster.form([1]);
    expect(isQuorateAfter(SYNC_TIMEOUT_MS / 2 + 1)).toBe(castVote === 1);
  });

  it("otherwise also waits for sync_timeout", () => {
    const { propose, isQuorateAfter } = withDevice(0);
    propose(1, 2);
    expect(isQuorateAfter(TOKEN_MS + SYNC_TIMEOUT_MS - 1)).toBe(true);
    expect(isQuorateAfter(1)).toBe(false);
  });

  it("keeps its quorum if the device begins to vote for it meanwhile", () => {
    const { propose, poll, isQuorateAfter } = withDevice(0);
    propose(1, 2);
    poll(1);
    expect(isQuorateAfter(LONG_MS)).toBe(true);
  });

  it("does not rely on a vote from an earlier ring, however often its wait for the device restarts", () => {
    const { cluster, node, propose, isQuorateAfter } = withDevice(1);
    propose(1, 2);
    for (const ms of [TOKEN_MS, SYNC_TIMEOUT_MS - 1]) {
      expect(cluster.form([1, 2])).toEqual([1]);
      expect(isQuorateAfter(ms)).toBe(true);
    }
    expect(node.engine.view!.quorate).toBe(true);
    expect(isQuorateAfter(1)).toBe(false);
  });

  it.each([1, 0])(
    "relies on the device's answer for a ring that ends before it has decided: %i",
    (castVote) => {
      const { cluster, node, propose, poll, isQuorateAfter } = withDevice(1);
      propose(1, 2);
      cluster.form([1, 2]);
      node.pass(SYNC_TIMEOUT_MS - 1);
      poll(castVote, { representative: 1, sequence: node.quorum.ringId.sequence + 4 });
      expect(isQuorateAfter(TOKEN_MS + 1)).toBe(castVote === 1);
      propose(1, 2);
      expect(isQuorateAfter(LONG_MS)).toBe(castVote === 1);
    },
  );

  it("is not saved by the device's answer if its candidates lack the votes even so", () => {
    const { cluster, node, propose, poll, isQuorateAfter } = withDevice(1);
    propose(1, 2);
    cluster.form([1, 2]);
    propose(1);
    poll(1, { representative: 1, sequence: node.quorum.ringId.sequence + 4 });
    expect(isQuorateAfter(TOKEN_MS + SYNC_TIMEOUT_MS)).toBe(false);
  });

  it("keeps its quorum if the device answers at the last moment", () => {
    const { cluster, node, reasons, propose, poll, isQuorateAfter } = withDevice(1);
    propose(1, 2);
    node.pass(OLD_VOTE_MS - 1);
    cluster.form([1, 2]);
    node.pass(SYNC_TIMEOUT_MS - 1);
    poll(1, { representative: 1, sequence: node.quorum.ringId.sequence + 4 });
    cluster.activate();
    expect(isQuorateAfter(LONG_MS)).toBe(true);
    expect(reasons).toEqual([]);
  });
});
