import { describe, expect, it } from "vitest";
import { FAILOVER_MS, joinOf, probe, START_MS, situation } from "../../../test/situation.ts";
import { Blame } from "./blame.ts";
import { Peer } from "./peer.ts";
import type { Situation } from "./situation.ts";
import { Withdrawal } from "./withdrawal.ts";

const SPLIT_MS = FAILOVER_MS + 10_000;

/** Node 1, of three unless the situation differs. */
class Node extends Withdrawal {
  constructor(
    readonly now: Situation = situation(),
    readonly blame = new Blame(),
  ) {
    super(1, blame, () => new Peer("ours"));
  }

  probe(count: number, silent: readonly number[] = []): this {
    probe(this.blame, count, silent, this.now);
    return this.stall(0);
  }

  /** Lets these nodes miss so many probes, with one answer in between. */
  lose(count: number, lossy: readonly number[]): this {
    return this.probe(1, lossy)
      .probe(1)
      .probe(count - 1, lossy);
  }

  stall(ms: number, change: Partial<Situation> = {}): this {
    this.review(ms, { ...this.now, ...change });
    return this;
  }

  joinOfNode2(failed: readonly number[]): this {
    this.cJoinReceived(joinOf(2, { processors: [1, 2, 3], failed, unlisted: null }), this.now);
    return this;
  }

  joinOfOurs(sender: number, failed: readonly number[]): this {
    this.joinReceived(joinOf(sender, { failed }));
    return this;
  }

  get withdraws() {
    return this.isSilent(this.now);
  }
}

describe("a split (spec totem 6.8)", () => {
  const ofFour = () => new Node(situation({ peers: [2, 3, 4] }));

  it("follows a stall of a failover and 10 s", () => {
    const node = ofFour().lose(8, [2, 3]);
    expect(node.stall(SPLIT_MS - 1).splitFrom).toEqual([]);
    expect(node.stall(SPLIT_MS).splitFrom).toEqual([2, 3]);
  });

  describe("of two nodes", () => {
    const pair = () => new Node(situation({ peers: [2] }));

    it("needs a path that is still failing", () => {
      expect(pair().lose(4, [2]).probe(1).probe(4, [2]).probe(3).stall(SPLIT_MS).splitFrom).toEqual([2]);
      expect(pair().lose(4, [2]).probe(1).probe(4, [2]).probe(4).stall(SPLIT_MS).splitFrom).toEqual([]);
    });

    it("does not follow from an outage that is over", () => {
      const repaired = () => pair().probe(10, [2]).probe(3);
      expect(repaired().lose(7, [2]).stall(SPLIT_MS).splitFrom).toEqual([]);
      expect(repaired().lose(8, [2]).stall(SPLIT_MS).splitFrom).toEqual([2]);
    });
  });

  it("is from the nodes that have missed at least 8 probes", () => {
    expect(ofFour().lose(7, [2, 3, 4]).probe(1, [3, 4]).stall(SPLIT_MS).splitFrom).toEqual([3, 4]);
  });

  it.each([
    { peers: [2, 3], bad: [3] },
    { peers: [2, 3], bad: [2, 3] },
    { peers: [2, 3, 4], bad: [2, 3, 4] },
  ])("does not happen into unequal parts: $bad of $peers", ({ peers, bad }) => {
    expect(new Node(situation({ peers })).lose(8, bad).stall(SPLIT_MS).splitFrom).toEqual([]);
  });

  it("ends when one of the nodes is no longer listed", () => {
    const node = ofFour().lose(8, [2, 3]).stall(SPLIT_MS);
    expect(node.stall(0, { peers: [2] }).splitFrom).toEqual([]);
  });

  it("ends after 25 s, however short the quarantine time is", () => {
    const node = ofFour().lose(8, [2, 3]).stall(SPLIT_MS);
    expect(node.stall(0, { nowMs: START_MS + 25_000 - 1 }).splitFrom).toEqual([2, 3]);
    expect(node.stall(0, { nowMs: START_MS + 25_000 }).splitFrom).toEqual([]);
  });

  it("ends when one node has answered ten probes in a row, and is not repeated for old misses", () => {
    const node = ofFour().lose(8, [2, 3]).stall(SPLIT_MS);
    expect(node.probe(9, [3]).splitFrom).toEqual([2, 3]);
    expect(node.probe(1, [3]).splitFrom).toEqual([]);
    expect(node.stall(SPLIT_MS).splitFrom).toEqual([]);
  });
});

describe("a node that a quorate ring of C nodes has excluded (spec totem 6.8)", () => {
  const cutOff = (failed = [2]) => new Node(situation({ gather: { failed } })).joinOfNode2([1]).probe(5, [3]);

  it("withdraws while it does not reach one of them, and returns when it is proposed", () => {
    expect(cutOff().joinOfNode2([]).withdraws).toBe(false);
    expect(cutOff().withdraws).toBe(true);
    expect(cutOff().probe(1).withdraws).toBe(false);
  });

  it("stays while the candidates that it reaches would be quorate, because the join may be outdated or wrong", () => {
    expect(cutOff([]).withdraws).toBe(false);
    expect(cutOff([3]).withdraws).toBe(false);
  });

  it("stays if that ring would not be quorate", () => {
    const node = new Node(situation({ wouldBeQuorate: () => false })).joinOfNode2([1]).probe(5, [3]);
    expect(node.withdraws).toBe(false);
  });

  it("forgets the join when it may have missed a later one", () => {
    expect(cutOff().probe(5, [2, 3]).withdraws).toBe(false);
  });

  it.each([
    { change: { nowMs: START_MS + 15 * FAILOVER_MS - 1 }, withdraws: true },
    { change: { nowMs: START_MS + 15 * FAILOVER_MS }, withdraws: false },
    { change: { peers: [3, 4] }, withdraws: false },
  ])("keeps the join for 15 failovers, while its sender is listed: $change", ({ change, withdraws }) => {
    expect(cutOff().stall(0, change).withdraws).toBe(withdraws);
  });

  it("decides without waiting for a probe only while it retries", () => {
    const alone = situation({ members: [1], nowMs: START_MS + 15 * FAILOVER_MS });
    const decides = (reviews: Situation[], node = cutOff(), from = 2, processors = [2, 3]) => {
      for (const now of reviews) node.review(0, now);
      return node.cJoinReceived(joinOf(from, { processors }), alone);
    };
    const node = cutOff();
    expect([decides([alone], node), decides([alone], node)]).toEqual([true, false]);
    expect(decides([alone, situation()])).toBe(false);
    expect(decides([alone], cutOff().joinOfNode2([]))).toBe(false);
    expect(decides([alone], cutOff(), 1)).toBe(false);
    expect(decides([alone], cutOff(), 2, [1, 2, 3])).toBe(false);
    expect(decides([], new Node(alone).probe(5, [3]))).toBe(false);
  });

  it("forgets the join when a member is heard in another ring, after the time to form one", () => {
    const stays = (id: number, representative: number, sequence: number, heardBefore = 4) => {
      const node = cutOff();
      node.ringHeard(3, { representative: 3, sequence: heardBefore }, START_MS + 2999);
      for (const ms of [3000, 4000]) node.ringHeard(id, { representative, sequence }, START_MS + ms);
      expect(node.stall(0, { nowMs: START_MS + 5999 }).withdraws).toBe(true);
      return node.stall(0, { nowMs: START_MS + 6000 }).withdraws;
    };
    expect([stays(3, 2, 8), stays(3, 2, 16, 16), stays(4, 4, 12)]).toEqual([true, true, true]);
    expect([stays(3, 3, 8), stays(3, 2, 12), stays(2, 2, 4)]).toEqual([false, false, false]);
  });

  it("follows the failed lists of the members once C is on one, and returns only when it is needed", () => {
    const node = new Node(situation({ peers: [2, 3, 4, 5], members: [1] })).probe(5, [3]);
    node.cJoinReceived(joinOf(2, { processors: [2, 3, 4, 5] }), node.now);
    expect(node.joinOfOurs(4, [3, 5]).joinOfOurs(6, [2, 5]).joinOfOurs(4, [2]).withdraws).toBe(true);
    expect(node.joinOfOurs(4, [5]).withdraws).toBe(false);
  });

  it.each([2, 4])("forgets the join only if it is its sender that runs ours: node %i", (id) => {
    const node = cutOff();
    for (const forgotten of [id, 5]) node.forgetJoinOf(forgotten);
    node.ringHeard(5, { representative: 5, sequence: 4 }, START_MS);
    expect(node.joinOfOurs(5, []).withdraws).toBe(id !== 2);
  });
});
