import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { hasTieBreaker, parseTieBreakerNode, TIE_BREAKER, winsTie } from "./tie-breaker.ts";
import { calculateQuorum, possibleVotes, type VoteCount } from "./vote-calculation.ts";

const count = (votes: readonly number[], more: Partial<VoteCount> = {}): VoteCount => ({
  members: votes.map((own) => ({ votes: own, expectedVotes: 0 })),
  deviceVotes: 0,
  deviceCasts: false,
  twoNode: false,
  allowDownscale: false,
  expectedVotesBarrier: 0,
  quorum: 0,
  ...more,
});
const expecting = (expected: number, votes: readonly number[], more: Partial<VoteCount> = {}): VoteCount => ({
  ...count(votes, more),
  members: votes.map((own) => ({ votes: own, expectedVotes: expected })),
});
const calculate = (votes: VoteCount, allowDecrease = true, maxExpected = 0) =>
  calculateQuorum(votes, { allowDecrease, maxExpected });

describe("the calculation of quorum (spec services-quorum-cmap-cfg 3.5)", () => {
  it.each([
    [1, 1],
    [2, 2],
    [3, 2],
    [4, 3],
    [5, 3],
    [255, 128],
  ])("of %i expected votes a majority is %i", (expected, quorum) => {
    expect(calculate(expecting(expected, [1])).quorum).toBe(quorum);
  });

  it("never decreases by itself", () => {
    expect(calculate(expecting(3, [1], { quorum: 4 }), false).quorum).toBe(4);
    expect(calculate(expecting(3, [1], { quorum: 4 }), true).quorum).toBe(2);
  });

  it("is 1 with two_node for at most two voters", () => {
    expect(calculate(expecting(2, [1], { twoNode: true })).quorum).toBe(1);
    expect(calculate(expecting(3, [1, 1, 1], { twoNode: true })).quorum).toBe(2);
    expect(calculate(expecting(2, [1, 1], { twoNode: true, deviceCasts: true })).quorum).not.toBe(1);
  });

  it("counts this node's device only when it casts its vote", () => {
    expect(calculate(expecting(3, [1, 1], { deviceVotes: 1 })).totalVotes).toBe(2);
    expect(calculate(expecting(3, [1, 1], { deviceVotes: 1, deviceCasts: true })).totalVotes).toBe(3);
  });

  it("does not go below the barrier of a downscale", () => {
    const votes = expecting(4, [1, 1, 1], { allowDownscale: true, expectedVotesBarrier: 4 });
    expect(calculate(votes, true, 3).quorum).toBe(3);
    expect(calculate({ ...votes, allowDownscale: false }, true, 3).quorum).toBe(2);
  });

  it("never makes two disjoint halves both quorate without two_node", async () => {
    const votes = fc.array(fc.integer({ min: 0, max: 20 }), { minLength: 1, maxLength: 12 });
    await fc.assert(
      fc.property(votes, fc.array(fc.boolean(), { minLength: 12, maxLength: 12 }), (all, sides) => {
        const total = all.reduce((sum, own) => sum + own, 0);
        const halves = [true, false].map((side) => all.filter((_, i) => sides[i] === side));
        const enough = halves.map((half) => {
          const { quorum, totalVotes } = calculate(expecting(total, half), false);
          return half.length > 0 && quorum <= totalVotes;
        });
        expect(enough.filter(Boolean).length).toBeLessThanOrEqual(1);
      }),
    );
  });
});

describe("the tie breaker", () => {
  const split = { memberIds: [1, 2], ring: [1, 2], previousRing: [1, 2, 3, 4], lowestId: 1, highestId: 4 };

  it("takes lowest and highest from the last membership that had enough votes", () => {
    expect(hasTieBreaker({ type: TIE_BREAKER.lowest, nodeIds: [] }, split)).toBe(true);
    expect(hasTieBreaker({ type: TIE_BREAKER.highest, nodeIds: [] }, split)).toBe(false);
    const first = { ...split, lowestId: -1, highestId: -1 };
    expect(hasTieBreaker({ type: TIE_BREAKER.lowest, nodeIds: [] }, first)).toBe(false);
  });

  it("picks the first present node of a list, unless an earlier one was in the previous membership", () => {
    const list = (...nodeIds: number[]) => hasTieBreaker({ type: TIE_BREAKER.list, nodeIds }, split);
    expect([list(2, 4), list(4, 2), list(7, 2), list(7), list()]).toEqual([true, false, true, false, false]);
  });

  it("compares ids as signed numbers", () => {
    const ids = { ...split, memberIds: [3_000_000_000], lowestId: 3_000_000_000 | 0 };
    expect(hasTieBreaker({ type: TIE_BREAKER.lowest, nodeIds: [] }, ids)).toBe(true);
  });

  it("favours only one half, for any list and split", async () => {
    const all = [1, 2, 3, 4, 5, 6];
    await fc.assert(
      fc.property(fc.shuffledSubarray(all), fc.subarray(all), (nodeIds, left) => {
        const right = all.filter((nodeId) => !left.includes(nodeId));
        const wins = [left, right].map((ring) =>
          hasTieBreaker({ type: TIE_BREAKER.list, nodeIds }, { ...split, ring, previousRing: all }),
        );
        expect(wins.filter(Boolean).length).toBeLessThanOrEqual(1);
      }),
    );
  });

  it("parses the same values as C", () => {
    expect(parseTieBreakerNode("3 1")?.nodeIds).toEqual([3, 1]);
    expect(parseTieBreakerNode("+3\n1 0 5")?.nodeIds).toEqual([3, 1]);
    expect(parseTieBreakerNode("12abc 4")?.nodeIds).toEqual([12]);
    expect(["", "abc", "Lowest"].map(parseTieBreakerNode)).toEqual([null, null, null]);
  });
});

it("allow_downscale keeps the members' expected votes unless a node has left", () => {
  expect(calculate(expecting(7, [1], { allowDownscale: true, expectedVotesBarrier: 3 })).quorum).toBe(4);
});

it("a quorum device is one possible voter, whatever its votes", () => {
  expect(possibleVotes(count([1, 1, 1], { deviceVotes: 2 }))).toEqual({ votes: 5, voters: 4 });
});

describe("the half with the tie breaker (spec services-quorum-cmap-cfg 3.5)", () => {
  const half = {
    votes: 2,
    expectedVotes: 4,
    quorum: 3,
    votesGone: 2,
    memberIds: [1, 2],
    ring: [1, 2],
    previousRing: [1, 2, 3, 4],
    lowestId: 1,
    highestId: 4,
  };

  it.each([
    ["wins an even split", {}, true],
    ["loses if the other half has enough nodes", { previousRing: [1, 2, 3, 4, 5] }, false],
    ["loses if the other half has enough votes", { votesGone: 3 }, false],
  ])("%s", (_, change, expected) => {
    expect(winsTie({ type: TIE_BREAKER.lowest, nodeIds: [] }, { ...half, ...change })).toBe(expected);
  });

  it("may be named in a list with any white space", () => {
    expect(parseTieBreakerNode("1\t2\v3")?.nodeIds).toEqual([1, 2, 3]);
  });
});
