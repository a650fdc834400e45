import { describe, expect, it } from "vitest";
import {
  accuse,
  FAILOVER_MS,
  type Facts,
  probe,
  QUARANTINE_MS,
  START_MS,
  situation,
} from "../../../test/situation.ts";
import { Blame } from "./blame.ts";

const FIVE_NODES = { peers: [2, 3, 4, 5] };
/** A stall time that is long enough to get the blamed peer accused. */
const LONG_STALL_MS = 3 * FAILOVER_MS;
const LATER = situation({ nowMs: START_MS + QUARANTINE_MS });

/** Returns node 1's `Blame` after each peer has missed the given number of recent probes. */
function afterMisses(misses: Record<number, number>, facts: Facts = {}): Blame {
  const blame = new Blame();
  const now = situation(facts);
  for (let left = Math.max(...Object.values(misses)); left > 0; left--) {
    const silent = now.peers.filter((id) => (misses[id] ?? 0) >= left);
    probe(blame, 1, silent, now);
  }
  return blame;
}

/** Ends an interval with a stall, and returns the nodes that are accused then. */
function stall(blame: Blame, excessMs: number, silent: readonly number[] = [], facts: Facts = {}): number[] {
  const now = situation(facts);
  for (const id of now.peers) if (!silent.includes(id)) blame.answered(id);
  blame.endInterval({ excessMs, deliveredMs: 0 }, now);
  return now.peers.filter((id) => blame.isAccused(id));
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

  it("is forgotten when the probes end", () => {
    const blame = afterMisses({ 3: 4 });
    blame.forgetProbes();
    expect(blame.isSuspect(3)).toBe(false);
  });

  it("is never a node that has not been probed", () => {
    const blame = new Blame();
    expect(blame.isSuspect(9)).toBe(false);
    expect(blame.isAccused(9)).toBe(false);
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

  it("no longer falls on a node after five answers in a row", () => {
    const accusedAfter = (answers: number) => {
      const blame = afterMisses({ 3: 20 });
      probe(blame, answers - 1, []);
      return stall(blame, LONG_STALL_MS);
    };
    expect(accusedAfter(4)).toEqual([3]);
    expect(accusedAfter(5)).toEqual([]);
  });
});

describe("an accusation ends (spec totem 6.8)", () => {
  const accusing3 = () => {
    const blame = new Blame();
    accuse(blame, 3);
    return blame;
  };

  it("when the node is no longer listed", () => {
    const blame = accusing3();
    probe(blame, 1, [], situation({ peers: [2] }));
    expect(blame.isClear).toBe(true);
  });

  it("with a pardon of that node", () => {
    const blame = accusing3();
    for (const id of [2, 9]) blame.pardon(id);
    expect(blame.isAccused(3)).toBe(true);
    blame.pardon(3);
    expect(blame.isAccused(3)).toBe(false);
  });

  it.each([
    { silent: [], ends: true },
    { silent: [3], ends: false },
  ])("after the quarantine time, if $silent were silent just before: $ends", ({ silent, ends }) => {
    const blame = accusing3();
    probe(blame, 16, silent, LATER);
    probe(blame, 5, [], LATER);
    expect(blame.isClear).toBe(ends);
  });
});
