import { describe, expect, it } from "vitest";
import {
  FAILOVER_MS,
  type Facts,
  failTwice,
  INTERVAL_MS,
  probe,
  QUARANTINE_MS,
  START_MS,
  situation,
} from "../../../test/situation.ts";
import { Blame } from "./blame.ts";

const FIVE_NODES = { peers: [2, 3, 4, 5] };
/** Enough for an accusation, even in a single outage. */
const LONG_STALL_MS = 3 * FAILOVER_MS;
const LATER = situation({ nowMs: START_MS + QUARANTINE_MS });

/** The view of node 1 after each peer has missed so many of the latest probes. */
function afterMisses(misses: Record<number, number>, facts: Facts = {}): Blame {
  const blame = new Blame(1);
  const now = situation(facts);
  for (let left = Math.max(...Object.values(misses)); left > 0; left--) {
    const silent = now.peers.filter((id) => (misses[id] ?? 0) >= left);
    probe(blame, 1, silent, now);
  }
  return blame;
}

/** Ends an interval with a stall, and returns the nodes that are accused then. */
function stall(blame: Blame, stalledMs: number, silent: readonly number[] = [], facts: Facts = {}): number[] {
  const now = situation(facts);
  for (const id of now.peers) if (!silent.includes(id)) blame.answered(id, "inTime");
  blame.endInterval(INTERVAL_MS, stalledMs, now);
  return [1, ...now.peers].filter((id) => blame.accusationOf(id) !== null);
}

describe("a suspect (spec totem 6.8)", () => {
  it("has missed four probes more than three times the baseline", () => {
    expect(afterMisses({ 3: 3 }).isSuspect(3)).toBe(false);
    expect(afterMisses({ 3: 4 }).isSuspect(3)).toBe(true);
    expect(afterMisses({ 2: 9, 3: 2 }).isSuspect(2)).toBe(false);
    expect(afterMisses({ 2: 10, 3: 2 }).isSuspect(2)).toBe(true);
  });

  it("is compared with the worst node of the best majority", () => {
    expect(afterMisses({ 2: 20, 3: 20 }, FIVE_NODES).isSuspect(2)).toBe(true);
    expect(afterMisses({ 2: 20, 3: 20 }, { peers: [2, 3, 4] }).isSuspect(2)).toBe(false);
  });

  it("does not exist when all paths are equally bad, or among two nodes", () => {
    expect(afterMisses({ 2: 20, 3: 20 }).isSuspect(2)).toBe(false);
    expect(afterMisses({ 2: 20 }, { peers: [2] }).isSuspect(2)).toBe(false);
  });

  it("may be a node that answers late", () => {
    const blame = afterMisses({ 3: 3 });
    blame.answered(3, "late");
    probe(blame, 1, [3]);
    expect(blame.isSuspect(3)).toBe(true);
  });

  it("is forgotten when the probes end", () => {
    const blame = afterMisses({ 3: 4 });
    blame.forgetProbes();
    expect(blame.isSuspect(3)).toBe(false);
  });

  it("is never a node that has only been heard", () => {
    const blame = new Blame(1);
    blame.heard(9, START_MS);
    expect(blame.isSuspect(9)).toBe(false);
    expect(blame.accusationOf(9)).toBeNull();
  });
});

describe("the blame for a stall (spec totem 6.8)", () => {
  it("falls on a suspect, whose loss alone is no harm", () => {
    const blame = afterMisses({ 3: 20 });
    expect(blame.isClear).toBe(true);
    expect(stall(blame, LONG_STALL_MS)).toEqual([3]);
    expect(blame.isClear).toBe(false);
  });

  it("does not fall on a node for which the ring does not wait", () => {
    expect(stall(afterMisses({ 3: 20 }), LONG_STALL_MS, [], { members: [1, 2] })).toEqual([]);
    expect(stall(afterMisses({ 3: 20 }), LONG_STALL_MS, [], { gather: { failed: [3] } })).toEqual([]);
  });

  it("falls only on a suspect that is down, if there is one", () => {
    expect(stall(afterMisses({ 4: 20, 5: 4 }, FIVE_NODES), LONG_STALL_MS, [5], FIVE_NODES)).toEqual([5]);
  });

  it("falls on the suspects with at least half the misses of the worst", () => {
    expect(stall(afterMisses({ 4: 12, 5: 6 }, FIVE_NODES), LONG_STALL_MS, [], FIVE_NODES)).toEqual([4, 5]);
    expect(stall(afterMisses({ 4: 12, 5: 5 }, FIVE_NODES), LONG_STALL_MS, [], FIVE_NODES)).toEqual([4]);
  });

  it("falls on this node when its baseline is at least 8", () => {
    expect(stall(afterMisses({ 2: 7, 3: 7 }), LONG_STALL_MS)).toEqual([]);
    expect(stall(afterMisses({ 2: 8, 3: 8 }), LONG_STALL_MS)).toEqual([1]);
  });

  it.each([
    { culprit: 3, misses: { 2: 0, 3: 20 }, silent: [] },
    { culprit: 1, misses: { 2: 20, 3: 20 }, silent: [3] },
  ])("no longer falls on node $culprit after five answers in a row", ({ culprit, misses, silent }) => {
    const accusedAfter = (answers: number) => {
      const blame = afterMisses(misses);
      probe(blame, answers - 1, silent);
      return stall(blame, LONG_STALL_MS, silent);
    };
    expect(accusedAfter(4)).toEqual([culprit]);
    expect(accusedAfter(5)).toEqual([]);
  });

  it.each([
    { culprit: 3, misses: { 2: 0, 3: 8 }, ring: [1, 2] },
    { culprit: 1, misses: { 2: 8, 3: 8 }, ring: [1] },
  ])("is reduced when node $culprit drops out of the ring", ({ culprit, misses, ring }) => {
    const accusedAfter = (members: readonly number[]) => {
      const blame = afterMisses(misses);
      stall(blame, LONG_STALL_MS - 1);
      blame.installed(members, [], situation());
      return stall(blame, 1);
    };
    expect(accusedAfter([1, 2, 3])).toEqual([culprit]);
    expect(accusedAfter(ring)).toEqual([]);
  });

  it("counts a second outage of a node after even a late answer", () => {
    const blame = afterMisses({ 3: 4 });
    expect(stall(blame, 2 * FAILOVER_MS, [3])).toEqual([]);
    blame.answered(3, "late");
    expect(stall(blame, 1, [3])).toEqual([3]);
  });

  it("counts a second outage of this node only if it has reached a majority in between", () => {
    const blame = afterMisses({ 2: 8, 3: 8 });
    stall(blame, FAILOVER_MS, [2, 3]);
    expect(stall(blame, FAILOVER_MS, [2, 3])).toEqual([]);
    expect(stall(blame, 1, [3])).toEqual([]);
    expect(stall(blame, 1, [2, 3])).toEqual([1]);
  });
});

describe("the blame for failures (spec totem 6.8)", () => {
  it("falls on the node without which a majority continues", () => {
    const blame = new Blame(1);
    failTwice(blame, 3);
    expect(blame.accusationOf(3)).toBe("failures");
    expect(blame.accusationOf(1)).toBeNull();
  });

  it("falls on this node when it is left in a minority", () => {
    const blame = new Blame(1);
    failTwice(blame, 1);
    expect(blame.accusationOf(1)).toBe("failures");
    expect(blame.accusationOf(3)).toBeNull();
  });

  it("does not fall on this node when others have left cleanly", () => {
    const blame = new Blame(1);
    failTwice(blame, 1, situation({ gather: { leavers: new Set([2, 3]) } }));
    expect(blame.isClear).toBe(true);
  });

  it("is cleared without a new ring when the node is no longer listed", () => {
    const blame = new Blame(1);
    failTwice(blame, 3);
    probe(blame, 1, [], situation({ peers: [2] }));
    expect(blame.isClear).toBe(true);
  });

  it("ends with a pardon, which costs other nodes nothing", () => {
    const blame = new Blame(1);
    probe(blame, 1, []);
    for (const id of [2, 9]) blame.pardon(id, situation());
    expect(blame.isClear).toBe(true);
    failTwice(blame, 3);
    blame.pardon(3, situation());
    expect(blame.accusationOf(3)).toBeNull();
  });

  it.each<Facts & { event: string }>([
    { event: "a leave message", gather: { leavers: new Set([3]) } },
    { event: "removal from the member list", peers: [2] },
  ])("is cleared by $event", (facts) => {
    const blame = new Blame(1);
    failTwice(blame, 3);
    blame.installed([1, 2], [], situation(facts));
    expect(blame.isClear).toBe(true);
  });
});

describe("after the quarantine time (spec totem 6.8)", () => {
  it.each([
    { accused: 3, who: "a suspect that misses a probe", misses: { 3: 3 }, silent: [3], stays: true },
    { accused: 3, who: "a suspect that answers", misses: { 3: 9 }, silent: [], stays: false },
    { accused: 3, who: "a node that misses one by chance", misses: { 3: 2 }, silent: [3], stays: false },
    {
      accused: 1,
      who: "this node, missing the majority,",
      misses: { 2: 3, 3: 3 },
      silent: [2, 3],
      stays: true,
    },
    { accused: 1, who: "this node, reaching a majority,", misses: { 2: 9, 3: 9 }, silent: [3], stays: false },
    {
      accused: 1,
      who: "this node, missing it by chance,",
      misses: { 2: 2, 3: 2 },
      silent: [2, 3],
      stays: false,
    },
  ])("$who stays accused: $stays", ({ accused, misses, silent, stays }) => {
    const blame = afterMisses({ 2: 0, ...misses });
    failTwice(blame, accused);
    blame.heard(3, LATER.nowMs);
    probe(blame, 1, silent, LATER);
    expect(blame.accusationOf(accused)).toBe(stays ? "failures" : null);
  });

  it.each([
    { accused: 3, silent: [3] },
    { accused: 1, silent: [2, 3] },
  ])("node $accused is no longer accused if it has been cut off completely", ({ accused, silent }) => {
    const blame = new Blame(1);
    failTwice(blame, accused);
    probe(blame, 8, silent);
    probe(blame, 1, silent, LATER);
    expect(blame.accusationOf(accused)).toBeNull();
  });

  it.each([
    { accused: 3, lossy: [3], down: [3], stays: false },
    { accused: 1, lossy: [2, 3], down: [2, 3], stays: false },
    { accused: 1, lossy: [2, 3], down: [3], stays: true },
  ])(
    "light loss keeps node $accused accused after $down were down: $stays",
    ({ accused, lossy, down, stays }) => {
      const blame = new Blame(1);
      failTwice(blame, accused);
      probe(blame, 5, down);
      probe(blame, 1, []);
      probe(blame, 3, lossy);
      blame.heard(3, LATER.nowMs);
      probe(blame, 1, lossy, LATER);
      expect(blame.accusationOf(accused)).toBe(stays ? "failures" : null);
    },
  );

  it("this node stays accused if its process has just paused", () => {
    const blame = new Blame(1);
    failTwice(blame, 1);
    blame.thisNodePaused(LATER);
    blame.heard(2, LATER.nowMs);
    probe(blame, 1, [], LATER);
    expect(blame.accusationOf(1)).toBe("failures");
  });
});
