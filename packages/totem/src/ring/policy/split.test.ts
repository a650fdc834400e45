import { describe, expect, it } from "vitest";
import { FAILOVER_MS, probe, START_MS, situation } from "../../../test/situation.ts";
import { Blame } from "./blame.ts";
import { Peer } from "./peer.ts";
import type { Situation } from "./situation.ts";
import { Split } from "./split.ts";

const SPLIT_MS = FAILOVER_MS + 10_000;

/** The split logic of node 1, in a cluster of three by default. */
class Node extends Split {
  constructor(
    readonly now: Situation = situation(),
    readonly blame = new Blame(),
  ) {
    super(blame, () => new Peer("ours"));
  }

  probe(count: number, silent: readonly number[] = []): this {
    probe(this.blame, count, silent, this.now);
    return this.stall(0);
  }

  /** Makes these nodes miss the given number of probes, with one answer in between. */
  lose(count: number, lossy: readonly number[]): this {
    return this.probe(1, lossy)
      .probe(1)
      .probe(count - 1, lossy);
  }

  stall(ms: number, change: Partial<Situation> = {}): this {
    this.review(ms, { ...this.now, ...change });
    return this;
  }
}

describe("a split (spec totem 6.8)", () => {
  const ofFour = () => new Node(situation({ peers: [2, 3, 4] }));

  it("follows a stall of a failover and 10 s", () => {
    const node = ofFour().lose(8, [2, 3]);
    expect(node.stall(SPLIT_MS - 1).otherHalf).toEqual([]);
    expect(node.stall(SPLIT_MS).otherHalf).toEqual([2, 3]);
  });

  describe("of two nodes", () => {
    const pair = () => new Node(situation({ peers: [2] }));

    it("needs a path that is still failing", () => {
      expect(pair().lose(4, [2]).probe(1).probe(4, [2]).probe(3).stall(SPLIT_MS).otherHalf).toEqual([2]);
      expect(pair().lose(4, [2]).probe(1).probe(4, [2]).probe(4).stall(SPLIT_MS).otherHalf).toEqual([]);
    });

    it("does not follow from an outage that is over", () => {
      const repaired = () => pair().probe(10, [2]).probe(3);
      expect(repaired().lose(7, [2]).stall(SPLIT_MS).otherHalf).toEqual([]);
      expect(repaired().lose(8, [2]).stall(SPLIT_MS).otherHalf).toEqual([2]);
    });
  });

  it("is from the nodes that have missed at least 8 probes", () => {
    expect(ofFour().lose(7, [2, 3, 4]).probe(1, [3, 4]).stall(SPLIT_MS).otherHalf).toEqual([3, 4]);
  });

  it.each([
    { peers: [2, 3], bad: [3] },
    { peers: [2, 3], bad: [2, 3] },
    { peers: [2, 3, 4], bad: [2, 3, 4] },
  ])("does not happen into unequal parts: $bad of $peers", ({ peers, bad }) => {
    expect(new Node(situation({ peers })).lose(8, bad).stall(SPLIT_MS).otherHalf).toEqual([]);
  });

  it("ends when one of the nodes is no longer listed", () => {
    const node = ofFour().lose(8, [2, 3]).stall(SPLIT_MS);
    expect(node.stall(0, { peers: [2] }).otherHalf).toEqual([]);
  });

  it("ends after 25 s, however short the quarantine time is", () => {
    const node = ofFour().lose(8, [2, 3]).stall(SPLIT_MS);
    expect(node.stall(0, { nowMs: START_MS + 25_000 - 1 }).otherHalf).toEqual([2, 3]);
    expect(node.stall(0, { nowMs: START_MS + 25_000 }).otherHalf).toEqual([]);
  });

  it("ends when one node has answered ten probes in a row, and is not repeated for old misses", () => {
    const node = ofFour().lose(8, [2, 3]).stall(SPLIT_MS);
    expect(node.probe(9, [3]).otherHalf).toEqual([2, 3]);
    expect(node.probe(1, [3]).otherHalf).toEqual([]);
    expect(node.stall(SPLIT_MS).otherHalf).toEqual([]);
  });
});
