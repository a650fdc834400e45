import { describe, expect, it } from "vitest";
import { type ElectionInput, elect, isSameLog, type Plan, type Report } from "../../src/protocol/election.ts";
import type { TermEntry } from "../../src/protocol/log.ts";
import { report, term, voters } from "./samples.ts";

/** A member whose log has a letter for each entry. Those after "|" are not certain. */
function holder(
  id: string,
  log: string,
  lastTerm: TermEntry = term(1),
  changes: Partial<Report> = {},
): Report {
  const entries = log.replace("|", "");
  const digests = [...entries].map((_, i) => Number.parseInt(entries.slice(0, i + 1), 36));
  const certain = log.includes("|") ? log.indexOf("|") : log.length;
  const known = { lastIndex: entries.length, digests: digests.slice(certain - 1) };
  return report(id, { lastTerm, ...known, ...changes });
}

function run(reports: Report[], changes: Partial<ElectionInput> = {}) {
  const input = { isComplete: true, ringNodes: [1, 2, 3], requestedVoters: null, isForced: false };
  return elect({ reports, ...input, ...changes });
}

/** Such as "b by ab" for a base and its electors, or "noMajority 2,3 null" for a reason and what is lost. */
function outcome(...args: Parameters<typeof run>): string {
  const result = run(...args);
  if ("base" in result) return `${result.base.id} by ${result.electors.join("")}`;
  return `${result.reason.code} ${result.reason.nodes} ${result.lost}`;
}

const planOf = (...args: Parameters<typeof run>) => run(...args) as Plan;
const FORCED = { isForced: true };

it("takes two logs for the same if their lengths and last digests are", () => {
  const one = holder("a", "t|xy");
  const others = [holder("b", "txy"), holder("b", "t|xz"), { ...one, lastIndex: 4 }];
  expect(others.map((other) => isSameLog(one, other))).toEqual([true, false, false]);
});

describe("the base", () => {
  it("has the highest last term, and then the longest log", () => {
    expect(outcome([holder("a", "txyz"), holder("b", "tu", term(2)), report("x")])).toBe("b by abx");
    expect(outcome([holder("a", "t"), holder("b", "t|xy"), holder("c", "tx")])).toBe("b by abc");
    expect(outcome([holder("a", "tu", term(2)), holder("b", "tv", term(3)), holder("c", "t")])).toBe(
      "b by abc",
    );
  });

  it("needs a quorum of its own voters, in both lists", () => {
    const joint = term(2, { voters: voters("..cde", "abc") });
    const on = (ids: string) => outcome([...ids].map((id) => holder(id, "tu", joint)));
    expect(["cde", "abc", "bcd"].map(on)).toEqual([
      "noMajority 1,2 null",
      "copiesGone 4,5 majority",
      "b by bcd",
    ]);
  });

  it("may be an older log if the newest has no quorum, whose holder then has no say", () => {
    const joint = holder("a", "tu", term(2, { voters: voters("...de", "abc") }));
    expect(outcome([joint, holder("b", "t"), holder("c", "t")])).toBe("b by bc");
    expect(outcome([joint, holder("b", "t")])).toBe("copiesGone 4,5 majority");
  });

  it("does not cover a log of another term with the same number", () => {
    expect(outcome([holder("a", "tx"), holder("b", "t", term(1, { id: 9 }))])).toBe("noMajority 3 null");
  });

  it("has writes if a member reports writes of another epoch", () => {
    const written = (last: TermEntry) => holder("x", "tx", last, { hasWrites: true });
    const others = (hasWrites: boolean) => [..."ab"].map((id) => holder(id, "u", term(5), { hasWrites }));
    const foreign = term(1, { epoch: 8, voters: voters("xyz") });
    expect(outcome([...others(false), written(foreign)])).toBe("noMajority 2,3 null");
    expect(outcome([...others(false), written({ ...foreign, epoch: 7 })])).toBe("a by abx");
    expect(outcome([...others(true), written({ ...foreign, term: 6 })])).toBe("a by ab");
    expect(outcome([...others(false), holder("x", "t", { ...foreign, term: 6 })])).toBe("a by ab");
  });
});

describe("logs of one term that differ after holes", () => {
  const five = term(1, { voters: voters("abcde") });
  it.each([
    // The other log ends before the certain entries of the base, or differs from them.
    ["txy t", "a by ab"],
    ["txy t|z", "a by ab"],
    ["tx|y t|z", "a by ab"],
    ["tx t|yz", "a by ab"],
    ["t|xyz tx", "a by ab"],
    ["t|xyz tw", "b by ab"],
    // Either entry may be on the absent member, too.
    ["t|x t|y", "noMajority 3 null"],
    ["t|xyz tx|w", "noMajority 3 null"],
    // With all present, no entry that only one member has is committed.
    ["t|x t|y t|z", "a by abc"],
    ["t|x t|y t|zw", "c by abc"],
    ["t|wx t|wy t|wz", "a by abc"],
    ["t|wxx t|wyy tw|z", "a by abc"],
    ["t|xw t|y t|y", "b by bc"],
    ["t|xww t|yu t|yv", "b by abc"],
    // A log is refused if the digests do not show where the others part from it.
    ["t|xww ty|u t|z", "b by abc"],
    ["t|xyww txy|z t|u", "b by bc"],
    ["t|xww t|yu ty|v", "b by abc"],
    ["t|xww ty|u t|yv", "b by ab"],
  ])("%s: %s", (logs, expected) => {
    expect(outcome(logs.split(" ").map((log, i) => holder("abc"[i]!, log)))).toBe(expected);
  });

  it.each([
    ["t|x t|y t|z t|w", "a by abcd"],
    ["t|xw t|yu t|yv t|z", "b by abcd"],
    ["t|x t|y t|z", "noMajority 4,5 null"],
    ["t|xwww t|yu tyv|w t|z", "c by abcd"],
    ["t|xyw tx|zu t|xzv t|w", "b by abcd"],
  ])("with five voters, %s: %s", (logs, expected) => {
    expect(outcome(logs.split(" ").map((log, i) => holder("abcde"[i]!, log, five)))).toBe(expected);
  });

  it("leave no base if a voter has a later term", () => {
    const later = holder("a", "t|u", term(2, { voters: voters("...de", "abc") }));
    expect(outcome([later, holder("b", "t|x"), holder("c", "t|y")])).toBe("copiesGone 4,5 majority");
  });

  it("do not count if their member has no vote", () => {
    const others = [holder("b", "t|y"), holder("c", "t|z"), holder("x", "u", term(1, { id: 9 }))];
    expect(outcome([holder("a", "t|xw"), ...others])).toBe("a by abcx");
  });

  it("are a lost majority if all voters have reported and no log qualifies", () => {
    const reports = [..."abc"].map((id, i) => holder(id, "t", term(1, { id: i })));
    expect(outcome(reports)).toBe("logsConflict  majority");
  });
});

describe("the new term", () => {
  it("is above every promise and every last term", () => {
    const number = (promised: number) =>
      planOf([holder("a", "t", term(4)), report("b"), report("x", { promised })]).entry.term;
    expect([number(2), number(8)]).toEqual([5, 9]);
  });

  it("keeps epoch, mode, voters and the limit, whatever limit a member asks for", () => {
    const reports = [holder("a", "t"), holder("b", "t"), report("c", { limitBytes: 500 })];
    expect(planOf(reports).entry).toEqual(term(2, { id: 1001 }));
  });

  it("of a new state has the smallest limit of all but the learners", () => {
    const reports = [
      report("a"),
      report("b", { limitBytes: 500 }),
      report("y", { mode: null, limitBytes: 1 }),
    ];
    expect(planOf(reports).entry.limitBytes).toBe(500);
  });

  it.each([
    ["enters a joint consensus", voters("abc"), voters("abx", "abc"), true],
    ["leaves one", voters("abc", "ab-"), voters("abc"), true],
    ["skips one", voters("abc"), voters("abx"), false],
    ["enters one from another list", voters("abc"), voters("abx", "aby"), false],
    ["enters one from within one", voters("abc", "ab-"), voters("abx", "abc"), false],
    ["leaves one to its old list", voters("abc", "ab-"), voters("ab-"), false],
  ])("takes a request that %s, or not", (_, old, requestedVoters, isTaken) => {
    const last = term(2, { voters: old });
    const reports = [holder("a", "tu", last), holder("b", "tu", last, { isEstablished: true })];
    const { entry, quorumOf } = planOf(reports, { requestedVoters });
    expect([entry.voters, quorumOf]).toEqual([isTaken ? requestedVoters : old, old]);
  });

  it("keeps the voters until the last term of the base is established", () => {
    const reports = [
      holder("a", "tu", term(2)),
      holder("b", "t", term(1), { isEstablished: true }),
      report("x"),
    ];
    expect(planOf(reports, { requestedVoters: voters("abx", "abc") }).entry.voters).toEqual(voters("abc"));
  });

  it("has the lower median of the nodes' shared times in its epoch, or else of their wall clocks", () => {
    const at = (id: string, timeMs: number, changes = {}) => holder(id, "t", term(1), { timeMs, ...changes });
    const timeOf = (...reports: Report[]) => planOf(reports).entry.timeMs;
    const shared = { hasSharedTime: true };
    expect(timeOf(at("a", 30), at("b", 100), at("c", 4))).toBe(30);
    expect(timeOf(at("a", 40), at("b", 30), at("c", 20), at("d", 10), at("x", 40, { nodeId: 1 }))).toBe(20);
    const foreign = at("x", 1, { ...shared, lastTerm: term(1, { epoch: 8 }) });
    expect(timeOf(at("a", 3), at("b", 50, shared), at("c", 4), foreign, report("y", shared))).toBe(50);
    expect(timeOf(report("a", { timeMs: 9, ...shared }), report("b", { timeMs: 2 }))).toBe(9);
  });
});

describe("without a quorum", () => {
  const a = holder("a", "t");
  const on = (nodeId: number, changes: Partial<Report> = {}) =>
    report("xyz"[nodeId - 1]!, { nodeId, ...changes });

  it("the members wait while the absent holders may return", () => {
    expect(outcome([a, on(2)])).toBe("noMajority 2,3 null");
    expect(outcome([a, on(2, { mode: null }), on(3, { mode: null })])).toBe("noMajority 2,3 null");
    expect(outcome([{ ...a, mode: null }])).toBe("noMajority 2,3 null");
    expect(outcome([{ ...a, nodes: [1] }, on(1)])).toBe("noMajority 2,3 null");
    expect(outcome([holder("a", "t", term(1, { voters: voters("ab-") })), on(3)])).toBe(
      "noMajority 2,3 null",
    );
  });

  it("the majority is lost if other members run on the holders' nodes, or nobody lists those", () => {
    expect(outcome([a, on(2), on(3)])).toBe("copiesGone 2,3 majority");
    expect(outcome([{ ...a, nodes: [1] }])).toBe("copiesGone 2,3 majority");
    expect(outcome([holder("a", "t", term(1, { voters: voters("ab-") })), on(2), on(3)])).toBe(
      "copiesGone 2 majority",
    );
  });

  it("a request to recover begins an epoch from the best log, with all statuses and a majority of the nodes", () => {
    expect(planOf([on(2), a], FORCED)).toMatchObject({
      base: a,
      entry: term(2, { id: 1001, epoch: 1001, voters: voters("ay-") }),
      quorumOf: voters("ay-"),
      electors: ["y", "a"],
    });
    expect(outcome([on(2), a], { ...FORCED, isComplete: false })).toBe("noMajority 2,3 null");
    expect(outcome([a], FORCED)).toBe("noProgram 2,3 null");
  });
});

describe("a state is created", () => {
  const [a, b] = [report("a"), report("b")];
  const MEMORY = { mode: "memory" } as const;

  it("by a majority of the nodes with the same list and mode, preferably with storage", () => {
    expect(outcome([report("c", MEMORY), a, b])).toBe("a by ab");
    expect(outcome([report("c", { mode: null }), report("a", MEMORY), report("b", MEMORY)])).toBe("a by ab");
    expect(planOf([report("c", { nodes: [3, 4] }), a, b]).entry.voters).toEqual(voters("abc"));
  });

  it.each<[string, Report[]]>([
    ["noState  null", [report("a", { mode: null })]],
    ["noVoters  null", [report("a", { mayCreate: false })]],
    ["noProgram 2,3 null", [a, report("x", { nodeId: 1 }), report("d")]],
    ["otherOptions 2,3 null", [a, report("b", { mayCreate: false })]],
    ["noProgram 3,4 null", [..."ab"].map((id) => report(id, { nodes: [1, 2, 3, 4] }))],
    ["otherOptions 2,3 null", [a, report("b", { nodes: [2, 3] })]],
    ["otherOptions 2,3 null", [a, report("b", MEMORY)]],
    ["otherOptions 1,2,3 null", [..."ab"].map((id) => report(id, { isLeaving: true }))],
  ])("by no fewer: %s", (expected, reports) => {
    expect(outcome(reports)).toBe(expected);
  });

  it("only when all members have reported", () => {
    expect(outcome([a, b], { isComplete: false })).toBe("memberSilent  null");
  });

  it("only on request if a member has met one with a state", () => {
    const reports = [a, { ...b, knowsOfState: true }];
    expect(outcome(reports, { ringNodes: [1, 2] })).toBe("stateElsewhere 3 null");
    expect([outcome(reports), outcome(reports, FORCED)]).toEqual(["stateLost  state", "a by ab"]);
  });
});
