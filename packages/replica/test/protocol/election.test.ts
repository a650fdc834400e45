import { describe, expect, it } from "vitest";
import { type ElectionInput, elect, isSameLog, type Plan, type Report } from "../../src/protocol/election.ts";
import type { TermEntry } from "../../src/protocol/log.ts";
import { ABC, NOBODY, report, term, voters } from "./samples.ts";

/** Describes a log of certain entries, followed by uncertain ones. Each letter is an entry. */
function log(certain: string, uncertain = "") {
  const entries = certain + uncertain;
  const digests = [...entries].map((_, i) => Number.parseInt(entries.slice(0, i + 1), 36));
  return { lastIndex: entries.length, digests: digests.slice(certain.length - 1) };
}

function holder(id: string, held: Partial<Report>, lastTerm = term(1), changes: Partial<Report> = {}) {
  return report(id, { lastTerm, ...held, ...changes });
}

function run(reports: Report[], changes: Partial<ElectionInput> = {}) {
  const input = { isComplete: true, ringNodes: [1, 2, 3], requestedVoters: null, isForced: false };
  return elect({ reports, ...input, ...changes });
}

const elected = (base: string, electors: readonly string[]) => ({ base, electors });
const refused = (code: string, nodes: readonly number[], lost: string | null = null) => ({
  code,
  nodes,
  lost,
});

function outcome(...args: Parameters<typeof run>) {
  const result = run(...args);
  if ("base" in result) return elected(result.base.id, result.electors);
  return refused(result.reason.code, result.reason.nodes, result.lost);
}

const planOf = (...args: Parameters<typeof run>) => run(...args) as Plan;
/** The holders if node 3 has no member, and if member "x" has replaced "c". */
const AB = { ...ABC, 3: NOBODY };
const ABX = { ...ABC, 3: "x" };
const FORCED = { isForced: true };

it("takes two logs for the same if their lengths and last digests are", () => {
  const one = holder("a", log("t", "xy"));
  const others = [holder("b", log("txy")), holder("b", log("t", "xz")), { ...one, lastIndex: 4 }];
  expect(others.map((other) => isSameLog(one, other))).toEqual([true, false, false]);
});

describe("the base", () => {
  it("has the highest last term, and then the longest log", () => {
    expect(outcome([holder("a", log("txyz")), holder("b", log("tu"), term(2)), report("x")])).toEqual(
      elected("b", ["a", "b", "x"]),
    );
    expect(outcome([holder("a", log("t")), holder("b", log("t", "xy")), holder("c", log("tx"))])).toEqual(
      elected("b", ["a", "b", "c"]),
    );
    expect(
      outcome([holder("a", log("tu"), term(2)), holder("b", log("tv"), term(3)), holder("c", log("t"))]),
    ).toEqual(elected("b", ["a", "b", "c"]));
  });

  it("needs a quorum of its own voters, in both lists", () => {
    const joint = term(2, { voters: voters({ 3: "c", 4: "d", 5: "e" }, ABC) });
    const on = (...ids: string[]) => outcome(ids.map((id) => holder(id, log("tu"), joint)));
    expect(on("c", "d", "e")).toEqual(refused("noMajority", [1, 2]));
    expect(on("a", "b", "c")).toEqual(refused("copiesGone", [4, 5], "majority"));
    expect(on("b", "c", "d")).toEqual(elected("b", ["b", "c", "d"]));
  });

  it("may be an older log if the newest has no quorum, whose holder then has no say", () => {
    const joint = holder("a", log("tu"), term(2, { voters: voters({ 4: "d", 5: "e" }, ABC) }));
    expect(outcome([joint, holder("b", log("t")), holder("c", log("t"))])).toEqual(elected("b", ["b", "c"]));
    expect(outcome([joint, holder("b", log("t"))])).toEqual(refused("copiesGone", [4, 5], "majority"));
  });

  it("does not cover a log of another term with the same number", () => {
    expect(outcome([holder("a", log("tx")), holder("b", log("t"), term(1, { id: 9 }))])).toEqual(
      refused("noMajority", [3]),
    );
  });

  describe("if a member comes from a cluster of one", () => {
    const moved = (changes?: Partial<TermEntry>) => {
      const alone = term(9, { epoch: 8, origin: 8, voters: voters({ 3: "x" }), ...changes });
      return holder("x", log("tx"), alone, { nodeId: 3, hasWrites: true });
    };
    const local = (ids: string, changes?: Partial<Report>, ofTerm?: Partial<TermEntry>) => {
      const fields = { hasWrites: true, hasServed: true, ...changes };
      return [...ids].map((id) => holder(id, log("u"), term(5, { origin: 7, ...ofTerm }), fields));
    };
    const baseOf = (...reports: Report[]) => planOf(reports).base.id;

    it.each([true, false])("is the log of the others; they have served: %s", (hasServed) => {
      expect(baseOf(...local("ab", { hasServed }), moved())).toBe("a");
    });

    it.each([true, false])(
      "is not chosen while the others may yet get their quorum; they have served: %s",
      (hasServed) => {
        const reports = [...local("a", { hasServed }), { ...moved(), hasServed }];
        expect(outcome(reports)).toEqual(refused("differentClusters", [1, 3]));
      },
    );

    it("is recovered unless one of the others has served", () => {
      const recovered = (hasServed: boolean) =>
        planOf([...local("a", { hasServed }), moved()], FORCED).base.id;
      expect([recovered(true), recovered(false)]).toEqual(["a", "x"]);
    });

    it("is inherited with its origin, which a new state takes from its first term", () => {
      expect(planOf([moved({ origin: 3 })]).entry.origin).toBe(3);
      const { entry } = planOf([report("a"), report("b"), report("c")]);
      expect(entry.origin).toBe(entry.id);
    });

    it("is the log of the others if the terms of only one side have an origin", () => {
      expect(baseOf(...local("ab", {}, { origin: undefined }), moved())).toBe("a");
      expect(baseOf(...local("ab"), moved({ origin: undefined }))).toBe("a");
    });

    it("gets the origin 0 if its terms have none, whatever its epoch is", () => {
      const origins = [8, 9].map((epoch) => planOf([moved({ epoch, origin: undefined })]).entry.origin);
      expect(origins).toEqual([0, 0]);
    });

    it.each<[string, Report[]]>([
      ["has the origin of the others'", [...local("ab"), moved({ origin: 7 })]],
      [
        "has no origin, and the others' has 0",
        [...local("ab", {}, { origin: 0 }), moved({ origin: undefined })],
      ],
      ["alone has writes", [...local("ab", { hasWrites: false }), moved()]],
      [
        "is in use, and meets one that has just started",
        [...local("a", { hasServed: false }), { ...moved(), hasServed: true }],
      ],
      ["meets one whose other voters are not listed", [...local("a", { nodes: [1, 3] }), moved()]],
      ["meets one whose other voters are replaced", [...local("a"), report("y", { nodeId: 2 }), moved()]],
      ["meets one without a quorum", [...local("ab", {}, { voters: voters({ ...ABC, 4: "d" }) }), moved()]],
      ["meets one of a single voter", [...local("a", {}, { voters: voters({ 1: "a" }) }), moved()]],
    ])("is its log if that %s", (_, reports) => {
      expect(baseOf(...reports)).toBe("x");
    });
  });

  describe("if a member comes from another cluster, and no log can get its quorum", () => {
    /** Node 2 has an empty disk. */
    const reports = (ofTerm?: Partial<TermEntry>, changes?: Partial<Report>) => {
      const foreign = term(9, { epoch: 8, origin: 8, voters: voters({ 1: "p", 2: "q", 3: "x" }), ...ofTerm });
      return [
        holder("a", log("tu"), term(5, { origin: 7 }), { hasWrites: true }),
        report("y", { nodeId: 2 }),
        holder("x", log("tx"), foreign, { nodeId: 3, hasWrites: true, ...changes }),
      ];
    };

    it.each([false, true])("is left to the administrator; a recovery was requested: %s", (isForced) => {
      expect(outcome(reports(), { isForced })).toEqual(refused("differentClusters", [1, 3]));
    });

    it("is recovered once that member has stopped", () => {
      expect(planOf(reports().slice(0, 2), FORCED).base.id).toBe("a");
    });

    it.each<[string, Report[], string]>([
      ["has no writes", reports({}, { hasWrites: false }), "a"],
      ["has the same origin", reports({ origin: 7 }), "x"],
    ])("is recovered if its log %s", (_, all, base) => {
      expect(planOf(all, FORCED).base.id).toBe(base);
    });

    it("is recovered if one log has no origin, and the other has 0", () => {
      const [own, ...others] = reports({ origin: 0 });
      const earlier = { ...own!, lastTerm: term(5, { origin: undefined }) };
      expect(planOf([earlier, ...others], FORCED).base.id).toBe("x");
    });

    it("is recovered if the logs are in memory", () => {
      const mode = "memory" as const;
      const inMemory = reports().map((one) => ({
        ...one,
        mode,
        lastTerm: one.lastTerm && { ...one.lastTerm, mode },
      }));
      expect(planOf(inMemory, FORCED).base.id).toBe("x");
    });
  });

  it("has writes if a member reports writes of another epoch", () => {
    const written = (last: TermEntry) => holder("x", log("tx"), last, { hasWrites: true });
    const others = (hasWrites: boolean) =>
      [..."ab"].map((id) => holder(id, log("u"), term(5), { hasWrites }));
    const foreign = term(1, { epoch: 8, voters: voters({ 1: "x", 2: "y", 3: "z" }) });
    expect(outcome([...others(false), written(foreign)])).toEqual(refused("noMajority", [2, 3]));
    expect(outcome([...others(false), written({ ...foreign, epoch: 7 })])).toEqual(
      elected("a", ["a", "b", "x"]),
    );
    expect(outcome([...others(true), written({ ...foreign, term: 6 })])).toEqual(elected("a", ["a", "b"]));
    expect(outcome([...others(false), holder("x", log("t"), { ...foreign, term: 6 })])).toEqual(
      elected("a", ["a", "b"]),
    );
  });
});

describe("logs of one term that differ after holes", () => {
  const five = term(1, { voters: voters({ 1: "a", 2: "b", 3: "c", 4: "d", 5: "e" }) });
  it.each([
    // The other log ends before the certain entries of the base, or differs from them.
    [[log("txy"), log("t")], elected("a", ["a", "b"])],
    [[log("txy"), log("t", "z")], elected("a", ["a", "b"])],
    [[log("tx", "y"), log("t", "z")], elected("a", ["a", "b"])],
    [[log("tx"), log("t", "yz")], elected("a", ["a", "b"])],
    [[log("t", "xyz"), log("tx")], elected("a", ["a", "b"])],
    [[log("t", "xyz"), log("tw")], elected("b", ["a", "b"])],
    // Either entry may be on the absent member, too.
    [[log("t", "x"), log("t", "y")], refused("noMajority", [3])],
    [[log("t", "xyz"), log("tx", "w")], refused("noMajority", [3])],
    // With all present, no entry that only one member has is committed.
    [[log("t", "x"), log("t", "y"), log("t", "z")], elected("a", ["a", "b", "c"])],
    [[log("t", "x"), log("t", "y"), log("t", "zw")], elected("c", ["a", "b", "c"])],
    [[log("t", "wx"), log("t", "wy"), log("t", "wz")], elected("a", ["a", "b", "c"])],
    [[log("t", "wxx"), log("t", "wyy"), log("tw", "z")], elected("a", ["a", "b", "c"])],
    [[log("t", "xw"), log("t", "y"), log("t", "y")], elected("b", ["b", "c"])],
    [[log("t", "xww"), log("t", "yu"), log("t", "yv")], elected("b", ["a", "b", "c"])],
    // A log is refused if the digests do not show where the others part from it.
    [[log("t", "xww"), log("ty", "u"), log("t", "z")], elected("b", ["a", "b", "c"])],
    [[log("t", "xyww"), log("txy", "z"), log("t", "u")], elected("b", ["b", "c"])],
    [[log("t", "xww"), log("t", "yu"), log("ty", "v")], elected("b", ["a", "b", "c"])],
    [[log("t", "xww"), log("ty", "u"), log("t", "yv")], elected("b", ["a", "b"])],
  ])("case %#", (logs, expected) => {
    expect(outcome(logs.map((held, i) => holder("abc"[i]!, held)))).toEqual(expected);
  });

  it.each([
    [[log("t", "x"), log("t", "y"), log("t", "z"), log("t", "w")], elected("a", ["a", "b", "c", "d"])],
    [[log("t", "xw"), log("t", "yu"), log("t", "yv"), log("t", "z")], elected("b", ["a", "b", "c", "d"])],
    [[log("t", "x"), log("t", "y"), log("t", "z")], refused("noMajority", [4, 5])],
    [[log("t", "xwww"), log("t", "yu"), log("tyv", "w"), log("t", "z")], elected("c", ["a", "b", "c", "d"])],
    [[log("t", "xyw"), log("tx", "zu"), log("t", "xzv"), log("t", "w")], elected("b", ["a", "b", "c", "d"])],
  ])("with five voters, case %#", (logs, expected) => {
    expect(outcome(logs.map((held, i) => holder("abcde"[i]!, held, five)))).toEqual(expected);
  });

  it("leave no base if a voter has a later term", () => {
    const later = holder("a", log("t", "u"), term(2, { voters: voters({ 4: "d", 5: "e" }, ABC) }));
    expect(outcome([later, holder("b", log("t", "x")), holder("c", log("t", "y"))])).toEqual(
      refused("copiesGone", [4, 5], "majority"),
    );
  });

  it("do not count if their member has no vote", () => {
    const others = [
      holder("b", log("t", "y")),
      holder("c", log("t", "z")),
      holder("x", log("u"), term(1, { id: 9 })),
    ];
    expect(outcome([holder("a", log("t", "xw")), ...others])).toEqual(elected("a", ["a", "b", "c", "x"]));
  });

  it("are a lost majority if all voters have reported and no log qualifies", () => {
    const reports = [..."abc"].map((id, i) => holder(id, log("t"), term(1, { id: i })));
    expect(outcome(reports)).toEqual(refused("logsConflict", [], "majority"));
  });
});

describe("the new term", () => {
  it("is above every promise and every last term", () => {
    const number = (promised: number) =>
      planOf([holder("a", log("t"), term(4)), report("b"), report("x", { promised })]).entry.term;
    expect(number(2)).toBe(5);
    expect(number(8)).toBe(9);
  });

  it("keeps epoch, mode, voters and the limit, whatever limit a member asks for", () => {
    const reports = [holder("a", log("t")), holder("b", log("t")), report("c", { limitBytes: 500 })];
    expect(planOf(reports).entry).toEqual(term(2, { id: 1001 }));
  });

  it("keeps its format while a voter is away, even if the others could use an older one", () => {
    const formats = { oldest: 1, newest: 3 };
    const reports = ["a", "b"].map((id) => holder(id, log("t"), term(1, { format: 2 }), { formats }));
    expect(planOf(reports).entry.format).toBe(2);
  });

  it("of a new state has the smallest limit of all but the learners", () => {
    const reports = [
      report("a"),
      report("b", { limitBytes: 500 }),
      report("c"),
      report("y", { mode: null, limitBytes: 1 }),
    ];
    expect(planOf(reports).entry.limitBytes).toBe(500);
  });

  it.each([
    ["enters a joint consensus", voters(ABC), voters(ABX, ABC), true],
    ["leaves one", voters(ABC, AB), voters(ABC), true],
    ["skips one", voters(ABC), voters(ABX), false],
    ["enters one from another list", voters(ABC), voters(ABX, { 1: "a", 2: "b", 3: "y" }), false],
    ["enters one from within one", voters(ABC, AB), voters(ABX, ABC), false],
    ["leaves one to its old list", voters(ABC, AB), voters(AB), false],
  ])("takes a request that %s, or not", (_, old, requestedVoters, isTaken) => {
    const last = term(2, { voters: old });
    const reports = [holder("a", log("tu"), last), holder("b", log("tu"), last, { isEstablished: true })];
    const { entry, quorumOf } = planOf(reports, { requestedVoters });
    expect(entry.voters).toEqual(isTaken ? requestedVoters : old);
    expect(quorumOf).toEqual(old);
  });

  it("keeps the voters until the last term of the base is established", () => {
    const reports = [
      holder("a", log("tu"), term(2)),
      holder("b", log("t"), term(1), { isEstablished: true }),
      report("x"),
    ];
    expect(planOf(reports, { requestedVoters: voters(ABX, ABC) }).entry.voters).toEqual(voters(ABC));
  });

  it("has the lower median of the nodes' shared times in its epoch, or else of their wall clocks", () => {
    const at = (id: string, timeMs: number, changes = {}) =>
      holder(id, log("t"), term(1), { timeMs, ...changes });
    const timeOf = (...reports: Report[]) => planOf(reports).entry.timeMs;
    const shared = { hasSharedTime: true };
    expect(timeOf(at("a", 30), at("b", 100), at("c", 4))).toBe(30);
    expect(timeOf(at("a", 40), at("b", 30), at("c", 20), at("d", 10), at("x", 40, { nodeId: 1 }))).toBe(20);
    const foreign = at("x", 1, { ...shared, lastTerm: term(1, { epoch: 8 }) });
    expect(timeOf(at("a", 3), at("b", 50, shared), at("c", 4), foreign, report("y", shared))).toBe(50);
    expect(timeOf(report("a", { timeMs: 9, ...shared }), report("b", { timeMs: 2 }), report("c"))).toBe(9);
  });
});

describe("without a quorum", () => {
  const a = holder("a", log("t"));
  const on = (nodeId: number, changes: Partial<Report> = {}) =>
    report("xyz"[nodeId - 1]!, { nodeId, ...changes });

  it("the members wait while the absent holders may return", () => {
    expect(outcome([a, on(2)])).toEqual(refused("noMajority", [2, 3]));
    expect(outcome([a, on(2, { mode: null }), on(3, { mode: null })])).toEqual(refused("noMajority", [2, 3]));
    expect(outcome([{ ...a, mode: null }])).toEqual(refused("noMajority", [2, 3]));
    expect(outcome([{ ...a, nodes: [1] }, on(1)])).toEqual(refused("noMajority", [2, 3]));
    expect(outcome([holder("a", log("t"), term(1, { voters: voters(AB) })), on(3)])).toEqual(
      refused("noMajority", [2, 3]),
    );
  });

  it("the majority is lost if other members run on the holders' nodes, or nobody lists those", () => {
    expect(outcome([a, on(2), on(3)])).toEqual(refused("copiesGone", [2, 3], "majority"));
    expect(outcome([{ ...a, nodes: [1] }])).toEqual(refused("copiesGone", [2, 3], "majority"));
    expect(outcome([holder("a", log("t"), term(1, { voters: voters(AB) })), on(2), on(3)])).toEqual(
      refused("copiesGone", [2], "majority"),
    );
  });

  it("a request to recover begins an epoch from the best log, with all statuses and a majority of the nodes", () => {
    expect(planOf([on(2), a], FORCED)).toMatchObject({
      base: a,
      entry: term(2, { id: 1001, epoch: 1001, voters: voters({ 1: "a", 2: "y", 3: NOBODY }) }),
      quorumOf: voters({ 1: "a", 2: "y", 3: NOBODY }),
      electors: ["y", "a"],
    });
    expect(outcome([on(2), a], { ...FORCED, isComplete: false })).toEqual(refused("noMajority", [2, 3]));
    expect(outcome([a], FORCED)).toEqual(refused("noProgram", [2, 3]));
  });
});

describe("a state is created", () => {
  const [a, b, c] = [report("a"), report("b"), report("c")];
  const MEMORY = { mode: "memory" } as const;
  const inMemory = (reports: Report[]) => reports.map((each) => ({ ...each, ...MEMORY }));

  it("by a majority of the nodes with the same list and mode, preferably with storage", () => {
    expect(outcome([report("d", MEMORY), a, b, c])).toEqual(elected("a", ["a", "b", "c"]));
    expect(outcome([report("c", { mode: null }), ...inMemory([a, b])])).toEqual(elected("a", ["a", "b"]));
    expect(planOf([report("c", { nodes: [3, 4] }), a, b]).entry.voters).toEqual(voters(ABC));
  });

  it.each([
    [[2, 3], [a]],
    [[3], [a, b]],
    [[3], [a, b, report("c", MEMORY)]],
    [[3], [a, b, report("c", { mode: null })]],
    [[3], [report("d", { nodes: [1, 4] }), a, b]],
  ])("on disk only when every voter has reported an empty directory: %j is missing", (absent, reports) => {
    expect(outcome(reports)).toEqual(refused("notCreated", absent));
    expect(outcome(reports, FORCED)).toEqual(refused("notCreated", absent));
  });

  it("on disk without the nodes that the option nodes leaves out", () => {
    expect(outcome([a, b].map((each) => ({ ...each, nodes: [1, 2] })))).toEqual(elected("a", ["a", "b"]));
  });

  it.each([
    [refused("noState", []), [report("a", { mode: null })]],
    [refused("noVoters", []), [report("a", { mayCreate: false })]],
    [refused("noProgram", [2, 3]), inMemory([a, report("x", { nodeId: 1 }), report("d")])],
    [refused("otherOptions", [2, 3]), inMemory([a, report("b", { mayCreate: false })])],
    [refused("noProgram", [3, 4]), inMemory([..."ab"].map((id) => report(id, { nodes: [1, 2, 3, 4] })))],
    [refused("otherOptions", [2, 3]), inMemory([a, report("b", { nodes: [2, 3] })])],
    [refused("notCreated", [2, 3]), [a, report("b", MEMORY)]],
    [refused("otherOptions", [1, 2, 3]), [..."abc"].map((id) => report(id, { isLeaving: true }))],
  ])("by no fewer: %j", (expected, reports) => {
    expect(outcome(reports)).toEqual(expected);
  });

  it("only when all members have reported", () => {
    expect(outcome([a, b], { isComplete: false })).toEqual(refused("memberSilent", []));
  });

  it("only on request if a member has met one with a state", () => {
    const reports = inMemory([a, { ...b, knowsOfState: true }]);
    expect(outcome(reports, { ringNodes: [1, 2] })).toEqual(refused("stateElsewhere", [3]));
    expect(outcome(reports)).toEqual(refused("stateLost", [], "state"));
    expect(outcome(reports, FORCED)).toEqual(elected("a", ["a", "b"]));
  });

  it("on disk only after the directories of all voters are known to have lost the state", () => {
    const reports = [a, { ...b, knowsOfState: true }];
    expect(outcome(reports)).toEqual(refused("stateElsewhere", [3]));
    expect(outcome([...reports, c])).toEqual(refused("stateLost", [], "state"));
  });
});
