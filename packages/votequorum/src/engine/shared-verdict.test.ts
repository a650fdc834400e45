import { describe, expect, it } from "vitest";
import type { QuorumHistory } from "../protocol/ring-messages.ts";
import { SharedVerdict } from "./shared-verdict.ts";
import { parseTieBreakerNode } from "./tie-breaker.ts";
import { VoteOptions } from "./vote-options.ts";

const FOUR = [1, 2, 3, 4];
const STARTED: QuorumHistory = { quorate: false, leastExpectedVotes: 0, last: null, attempts: [] };

const ring = (sequence: number, members: number[]) => ({ sequence, members, expectedVotes: members.length });
const tieBreaker = (node: string) => ({ tieBreaker: parseTieBreakerNode(node)! });

/** The verdict of a cluster whose nodes have one vote each. */
class Verdict extends SharedVerdict {
  constructor(options: Partial<VoteOptions> = {}, nodeIds = FOUR) {
    super(Object.assign(new VoteOptions(), { listedVotes: new Map(nodeIds.map((id) => [id, 1])) }, options));
  }

  /** Decides about a new ring. The histories are in the order of the members; the last one stands for the rest. */
  of(members: number[], ...histories: Partial<QuorumHistory>[]): boolean | null {
    this.begin(members);
    for (const [i, id] of members.entries())
      this.tell(id, { ...STARTED, ...(histories[i] ?? histories.at(-1)) });
    return this.decide();
  }

  tell(nodeId: number, history: QuorumHistory | null): void {
    this.heard(nodeId, { nodeId, votes: 1, expectedVotes: this.options.nodeIds.length, flags: 0 }, history);
  }
}

describe("the shared verdict", () => {
  it("exists only while each member has stated its history in this ring", () => {
    const verdict = new Verdict();
    expect(verdict.decide()).toBeNull();
    verdict.of(FOUR);
    verdict.tell(4, null);
    expect(verdict.decide()).toBeNull();
    verdict.begin([1, 2, 3]);
    expect(verdict.decide()).toBeNull();
  });

  it("goes by the highest expected votes that a member insists on", () => {
    expect(new Verdict().of([1, 2, 3], { leastExpectedVotes: 6 }, {})).toBe(false);
  });

  it.each<[string, (verdict: Verdict) => void, boolean]>([
    ["a member leaves", (verdict) => verdict.left(3), false],
    ["a member loses its vote", (verdict) => verdict.votesChanged(3, 0), false],
    ["an absent node loses its vote", (verdict) => verdict.votesChanged(4, 0), true],
    ["more votes are expected", (verdict) => verdict.expectedVotesChanged(6), false],
  ])("of a bare majority is counted again when %s", (_, change, quorate) => {
    const verdict = new Verdict();
    verdict.of([1, 2, 3]);
    change(verdict);
    expect(verdict.decide()).toBe(quorate);
  });

  it("needs one vote with two_node, but a majority once there are more than two members", () => {
    const verdict = new Verdict({ twoNode: true });
    expect(verdict.of([1, 2, 3], { leastExpectedVotes: 7 })).toBe(false);
    expect(verdict.of([1, 2])).toBe(true);
    expect(verdict.of([1])).toBe(true);
    verdict.votesChanged(1, 0);
    expect(verdict.decide()).toBe(false);
  });
});

describe("wait_for_all", () => {
  it("ends when one member comes from a quorate ring", () => {
    expect(new Verdict({ waitForAll: true }).of([1, 2, 3], { quorate: true }, {})).toBe(true);
  });

  it("does not begin again within a quorate ring", () => {
    const verdict = new Verdict({ waitForAll: true });
    verdict.of(FOUR);
    verdict.left(4);
    expect(verdict.decide()).toBe(true);
  });

  it("is implied by last_man_standing while no member remembers a quorate ring", () => {
    expect(new Verdict({ lastManStanding: true }).of([1, 2, 3])).toBe(false);
  });

  it("is cancelled for one ring only", () => {
    const verdict = new Verdict({ waitForAll: true });
    verdict.of([1, 2, 3]);
    verdict.release();
    expect(verdict.decide()).toBe(true);
    expect(verdict.of([1, 2, 3])).toBe(false);
  });
});

describe("of two halves", () => {
  it.each([
    ["lowest", [true, false]],
    ["highest", [false, true]],
    ["9 3 1", [false, true]],
    ["9", [false, false]],
  ])("the tie breaker %s makes these quorate: %j", (node, quorate) => {
    const decide = (...half: number[]) => new Verdict(tieBreaker(node)).of(half, { last: ring(1, []) }, {});
    expect([decide(1, 2), decide(3, 4)]).toEqual(quorate);
  });

  it("one that has only just started needs a tie breaker that is named by its id", () => {
    expect(new Verdict(tieBreaker("lowest")).of([1, 2])).toBe(false);
    expect(new Verdict(tieBreaker("1")).of([1, 2])).toBe(true);
  });
});

describe("an interrupted ring that the members do not outweigh", () => {
  const last = ring(1, [1, 2, 3, 4, 5, 6, 7]);
  const verdict = () => new Verdict({ lastManStanding: true }, last.members);

  it("does not count if one of its members does not remember it", () => {
    const unsure = { last, attempts: [ring(2, [1, 2, 3, 4]), ring(3, [3, 4])] };
    expect(verdict().of([3, 4, 5, 6], unsure, unsure, { last })).toBe(false);
    expect(verdict().of([3, 4, 5, 6], unsure, { last, attempts: [ring(3, [3, 4])] }, { last })).toBe(true);
  });

  it.each([
    [2, true],
    [3, true],
    [4, false],
  ])(
    "counts only if it follows the quorate ring 3: with the number %i, quorate is %s",
    (sequence, quorate) => {
      const unsure = { last, attempts: [ring(sequence, [2, 3, 4, 5])] };
      expect(verdict().of([1, 2], { last: ring(3, [1, 2, 3]) }, unsure)).toBe(quorate);
    },
  );

  it("counts if it may descend from an earlier interrupted ring, but not from a later one", () => {
    const decide = (sequence: number) => {
      const [large, small] = [ring(3, [1, 2, 3, 4]), ring(sequence, [1, 4])];
      const inLarge = { last, attempts: [large] };
      const withTieBreaker = new Verdict({ lastManStanding: true, ...tieBreaker("highest") }, last.members);
      return withTieBreaker.of([1, 2, 3, 5], { last, attempts: [small, large] }, inLarge, inLarge, { last });
    };
    expect(decide(4)).toBe(false);
    expect(decide(2)).toBe(true);
  });
});
