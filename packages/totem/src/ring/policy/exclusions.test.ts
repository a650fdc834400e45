import { describe, expect, it } from "vitest";
import { byNodeId, type Facts, JOINS_LOST_MS, joinOf, START_MS, situation } from "../../../test/situation.ts";
import type { Join } from "../../wire/join.ts";
import { without } from "../node-set.ts";
import { LONG_AGO } from "../times.ts";
import { chooseExclusions, type Evidence, isResponsive } from "./exclusions.ts";
import { Attempt, Peer } from "./peer.ts";

type Peers = Record<number, Partial<Peer>>;

const ALL = [1, 2, 3, 4, 5];
const SILENT = { heardMs: START_MS - JOINS_LOST_MS };

/** What node 1 of five knows. Unless the arguments differ, all are members and candidates, and send joins. */
function evidence(peers: Peers, facts: Facts = {}): Evidence {
  return {
    ...situation({ peers: [2, 3, 4, 5], ...facts, gather: { processors: ALL, ...facts.gather } }),
    nodeId: 1,
    observe: (id) => Object.assign(new Peer("ours"), id === 1 ? {} : { heardMs: START_MS }, peers[id]),
  };
}

const excluded = (peers: Peers, facts?: Facts) => chooseExclusions(evidence(peers, facts));
const unstable = (...ids: number[]): Facts => ({ instabilityOf: (id) => Number(ids.includes(id)) });

/** Returns the facts about a peer whose latest join has this failed list. */
function failing(failed: readonly number[], fields: Partial<Join> = {}): Partial<Peer> {
  return { attempt: { ...new Attempt(), join: joinOf(0, { failed, ...fields }) } };
}

function reporting(...unheard: number[]): Partial<Peer> {
  return { report: new Map(unheard.map((id) => [id, "unheard"])) };
}

/** Returns the facts about a peer that reports broken paths, and has put the nodes behind them on its failed list. */
const cutFrom = (...ids: number[]) => ({ ...reporting(...ids), ...failing(ids) });

describe("a candidate (spec totem 6.7)", () => {
  const UNHEARD: Partial<Peer> = { state: { name: "unheard", untilMs: Infinity } };

  it("with a verdict is excluded once, and its reports no longer count", () => {
    expect(excluded({ 2: { ...UNHEARD, ...cutFrom(3) } })).toEqual([2]);
    expect(excluded({ 2: UNHEARD }, { gather: { failed: [2] } })).toEqual([]);
  });

  it("is asserted to be another node if it is excluded", () => {
    expect(() => excluded({ 1: UNHEARD })).toThrow("excludes itself");
  });

  it("need not have sent a join at the start of GATHER, if it is a member", () => {
    expect(isResponsive(2, evidence({ 2: SILENT }))).toBe(false);
    expect(isResponsive(2, evidence({ 2: SILENT }, { isGatherNew: true }))).toBe(true);
    expect(isResponsive(2, evidence({ 2: SILENT }, { isGatherNew: true, members: [1] }))).toBe(false);
  });
});

describe("a false accuser (spec totem 6.7 and 6.8)", () => {
  const excludesUnstable2 = (peers: Peers, facts: Facts = {}) =>
    excluded(peers, { ...unstable(2), ...facts }).includes(2);

  it("is an unstable node whose failed list has a healthy node", () => {
    expect(excluded({ 2: failing([3, 4]), 4: SILENT }, unstable(2))).toEqual([2]);
  });

  it("is such a node even if its list also has one that has failed here", () => {
    expect(excludesUnstable2({ 2: failing([3, 4]) }, { gather: { failed: [4] } })).toBe(true);
  });

  it("is any node whose failed list leaves it without a majority", () => {
    expect(excluded({ 2: failing([3, 4]) })).toEqual([]);
    expect(excluded({ 2: failing([3, 4, 5]) })).toEqual([2]);
  });

  it("is not a stable node that has given up only on unstable ones", () => {
    expect(excluded({ 2: failing([3, 4, 5]) }, unstable(4, 5))).toEqual([2]);
    expect(excluded({ 2: failing([3, 4, 5]) }, unstable(3, 4, 5))).toEqual([]);
  });

  it("is not a member of the majority that names only newcomers", () => {
    expect(excludesUnstable2({ 2: failing([5]) }, { members: [1, 2, 3] })).toBe(false);
    expect(excludesUnstable2({ 2: failing([5]) }, { members: [1, 2] })).toBe(true);
    expect(excludesUnstable2({ 2: failing([5]) }, { members: [1, 3, 4] })).toBe(true);
  });

  it("is not a node that leaves, or names nobody", () => {
    expect(excludesUnstable2({ 2: failing([3, 2], { leave: true }) })).toBe(false);
    expect(excludesUnstable2({ 2: failing([]) })).toBe(false);
    expect(excludesUnstable2({})).toBe(false);
  });

  it("is not one that names an equally unstable node, or a node that has failed here too", () => {
    expect(excludesUnstable2({ 2: failing([3]) }, unstable(2, 3))).toBe(false);
    expect(excludesUnstable2({ 2: failing([3]) }, { gather: { failed: [3] } })).toBe(false);
  });

  it("may name a node that sends no joins, if it calls that unheard although it answers here", () => {
    const answering = { isAnswering: () => true };
    expect(excludesUnstable2({ 2: failing([3], { unheard: [3] }), 3: SILENT }, answering)).toBe(true);
    expect(excludesUnstable2({ 2: failing([3], { unheard: [3] }), 3: SILENT })).toBe(false);
    expect(excludesUnstable2({ 2: failing([3]), 3: SILENT }, answering)).toBe(false);
  });

  it("need not call such nodes unheard if it has given up on the majority", () => {
    const peers = { 2: failing([3, 4, 5]), 3: SILENT, 4: SILENT, 5: SILENT };
    expect(excluded(peers, { isAnswering: () => true })).toEqual([2]);
  });

  it("need not do so either once the ring has ended", () => {
    const gathering: Facts = { state: "gather", isAnswering: () => true };
    expect(excludesUnstable2({ 2: failing([3]), 3: SILENT }, gathering)).toBe(true);
  });

  it("exists only if the other candidates are a majority", () => {
    expect(excludesUnstable2({ 2: failing([3]) }, { gather: { failed: [5] } })).toBe(true);
    expect(excludesUnstable2({ 2: failing([3]) }, { gather: { failed: [4, 5] } })).toBe(false);
  });
});

describe("of the two ends of a broken path, a node excludes (spec totem 6.7)", () => {
  it("first the one that sends no joins", () => {
    expect(excluded({ 2: SILENT, 3: cutFrom(2) }, { members: [1, 3], ...unstable(3) })).toEqual([2]);
    expect(excluded({ 3: SILENT, 2: cutFrom(3) }, { members: [1, 2], ...unstable(2) })).toEqual([3]);
  });

  it("that one too if it had reported the path itself", () => {
    expect(excluded({ 2: { ...SILENT, ...cutFrom(3) } }, unstable(3))).toEqual([2]);
  });

  it("that one too if no majority is within reach", () => {
    const facts = { members: [1, 3], gather: { processors: [1, 2, 3] }, ...unstable(3) };
    expect(excluded({ 2: SILENT, 3: cutFrom(2) }, facts)).toEqual([2]);
  });

  it("then the one outside a ring of the majority", () => {
    expect(excluded({ 3: cutFrom(2, 4) }, { members: [1, 3, 5], ...unstable(3) })).toEqual([4, 2]);
  });

  it("then the less stable one", () => {
    expect(excluded({ 3: cutFrom(2, 4) }, unstable(2, 4))).toEqual([4, 2]);
    expect(excluded({ 2: cutFrom(3) }, unstable(3))).toEqual([3]);
  });

  it("then the one with more broken paths", () => {
    expect(excluded({ 3: cutFrom(2, 4) }, { members: [1, 3] })).toEqual([3]);
  });

  it("then the one from the smaller ring, which a restarted member is too", () => {
    expect(excluded({ 2: { ringSequence: 4 }, 3: cutFrom(2) }, { members: [1] })).toEqual([2]);
    expect(excluded({ 2: cutFrom(3) }, { members: [1, 2] })).toEqual([2]);
    expect(excluded({ 2: { ringSequence: 12 }, 3: cutFrom(2) })).toEqual([2]);
  });

  it("then the one with the higher id", () => {
    expect(excluded({ 2: cutFrom(3) })).toEqual([3]);
    expect(excluded({ 3: cutFrom(2) }, { gather: { processors: ALL.toReversed() } })).toEqual([3]);
  });

  it("never a silent bystander, which may still be quorate", () => {
    expect(excluded({ 2: cutFrom(3), 5: SILENT })).toEqual([3]);
  });

  it("never itself", () => {
    expect(excluded({ 2: cutFrom(1), 3: reporting(1) })).toEqual([3, 2]);
  });

  it("neither, until a reporter has acted on a path between two candidates", () => {
    expect(excluded({ 2: reporting(3), 4: cutFrom(9) })).toEqual([]);
  });

  it("neither if a candidate runs C, which may have chosen the other end", () => {
    expect(excluded({ 2: cutFrom(3), 5: { kind: "c" } })).toEqual([]);
  });

  it("neither for a report that is no verdict", () => {
    expect(excluded({ 2: { ...failing([3]), report: byNodeId({ 3: "refused" }) } })).toEqual([]);
  });
});

describe("nodes that are a majority and all reach each other (spec totem 6.7)", () => {
  type Path = readonly [number, number];
  const subsetsOf = <T>(all: readonly T[]) =>
    Array.from({ length: 2 ** all.length }, (_, bits) => all.filter((_, i) => bits & (1 << i)));
  const PATTERNS = subsetsOf(ALL.flatMap((one) => ALL.slice(one).map((other): Path => [one, other])));
  const MAJORITIES = subsetsOf(ALL).filter(({ length }) => length >= 3);
  const areConnected = (ids: readonly number[], cuts: readonly Path[]) =>
    !cuts.some((cut) => cut.every((id) => ids.includes(id)));

  /**
   * Returns the candidates that a node keeps when these broken paths have been reported. Each reporter has put the
   * other end of its first broken path on its failed list.
   */
  function keptBy(nodeId: number, cuts: readonly Path[], facts: Facts): readonly number[] {
    const peers: Peers = {};
    for (const id of ALL) {
      const unheard = cuts.filter(([one]) => one === id).map(([, other]) => other);
      peers[id] = {
        heardMs: id === nodeId ? LONG_AGO : START_MS,
        ...reporting(...unheard),
        ...failing(unheard.slice(0, 1)),
      };
    }
    return without(ALL, chooseExclusions({ ...evidence(peers, facts), nodeId }));
  }

  it.each<[string, Facts]>([
    ["equally stable", {}],
    ["of slightly different stability", { instabilityOf: (id) => 10 - id }],
  ])("stay together in every pattern of cuts among five nodes that are %s", { tags: "slow" }, (_, facts) => {
    const failures = PATTERNS.filter((cuts) => {
      const choices = ALL.map((id) => keptBy(id, cuts, facts).join());
      const possible = MAJORITIES.filter((ids) => areConnected(ids, cuts));
      return (
        possible.length > 0 && !possible.some((ids) => ids.every((id) => choices[id - 1] === ids.join()))
      );
    });
    expect(failures).toEqual([]);
  });

  it("exclude one end of every cut, and no node that reaches all who remain", { tags: "slow" }, () => {
    const failures = PATTERNS.filter((cuts) => {
      const kept = keptBy(1, cuts, {});
      return !areConnected(kept, cuts) || without(ALL, kept).some((id) => areConnected([...kept, id], cuts));
    });
    expect(failures).toEqual([]);
  });

  it("stay together when only the probes show the other cuts so far", () => {
    const isBadPath = (...path: Path) => ["1,4", "2,5"].includes(path.join());
    expect(excluded({ 3: cutFrom(4, 5) })).toEqual([3]);
    expect(excluded({ 3: cutFrom(4, 5) }, { isBadPath })).toEqual([5, 4]);
  });

  it("do not count on a node that sends no joins", () => {
    expect(excluded({ 2: cutFrom(3, 4) }, unstable(3, 4))).toEqual([4, 3]);
    expect(excluded({ 2: cutFrom(3, 4), 5: SILENT }, unstable(3, 4))).toEqual([2]);
  });

  it("exclude nobody for the probes alone", () => {
    expect(excluded({ 2: cutFrom(3) }, { isBadPath: (_, other) => other === 5 })).toEqual([3]);
  });
});

describe("a failed list from another ring (spec totem 6.7)", () => {
  const inPair = { members: [1, 2] };

  it("is adopted although this node has a part of it already", () => {
    expect(excluded({ 3: failing([4, 5]) }, { members: [1, 2], gather: { failed: [5] } })).toEqual([4]);
  });

  it("is not adopted if it has this node, or its author has fallen silent", () => {
    expect(excluded({ 3: failing([1, 4]) }, inPair)).toEqual([]);
    expect(excluded({ 3: { ...failing([4]), ...SILENT } }, inPair)).toEqual([]);
  });

  it("is not adopted from a node that another such list has excluded", () => {
    expect(excluded({ 3: failing([4]), 4: failing([3]) }, inPair)).toEqual([4]);
  });

  it("excludes its author for a single member, unless that is silent", () => {
    expect(excluded({ 3: failing([2, 4]) }, inPair)).toEqual([3]);
    expect(excluded({ 3: failing([2, 4]), 2: SILENT }, inPair)).toEqual([4]);
  });
});
