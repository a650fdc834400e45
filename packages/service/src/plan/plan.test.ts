import { describe, expect, it } from "vitest";
import {
  blank,
  decision,
  epochOf,
  historyOf,
  MERGING,
  member,
  plan,
  recordOf,
  releaseOf,
  sendersOf,
  votersOf,
} from "../../test/announcements.ts";
import type { Copy, Culprit, EpochRecord } from "../protocol/messages.ts";
import type { Announced } from "./round-facts.ts";

const HUNG: Culprit = { type: "membersChanged", members: [] };

describe("with requireQuorum, the state that continues", () => {
  it.each<[string, Partial<Copy>, Partial<Copy>]>([
    ["is of the later ring", { epoch: epochOf(8), applied: 1 }, { epoch: epochOf(4, 7) }],
    ["is of the later round", { epoch: epochOf(4, 2), applied: 1 }, {}],
    ["has more entries", { applied: 6 }, {}],
    ["has more entries, although it has diverged", { applied: 6, divergedOn: 9 }, {}],
    ["has not diverged, if both have the same entries", {}, { divergedOn: 9 }],
  ])("%s", (_, better, worse) => {
    for (const sender of [1, 2, 3]) {
      const members = [1, 2, 3].map((nodeId) => member(nodeId, nodeId === sender ? better : worse));
      expect(plan(members).parts).toMatchObject([{ sender, holders: [sender] }]);
    }
  });

  it("is not sent to a node that has accepted it in a round that applied nothing", () => {
    const accepted = member(2, { epoch: epochOf(8), applied: 0, baseId: "4.1/5/0" });
    expect(plan([member(1), accepted, member(3, { applied: 4 })]).parts).toMatchObject([{ holders: [1, 2] }]);
  });

  it("is sent to a node that has it in an earlier version", () => {
    const upgraded = { epoch: epochOf(8), applied: 0, baseId: "4.1/5/0", release: releaseOf(2) };
    const members = [{}, upgraded].map((copy, at) => member(at + 1, copy, { release: releaseOf(2) }));
    expect(plan(members).parts).toMatchObject([{ holders: [2] }]);
  });

  it("is sent to nodes that have diverged at the same entry", () => {
    const members = [1, 2, 3].map((nodeId) => member(nodeId, { divergedOn: nodeId }));
    expect(plan(members)).toMatchObject({ parts: [{ holders: [1] }], copy: { loss: null } });
    expect(plan(members).copy.divergedOn).toBeUndefined();
  });

  it("is made by the lowest node at the first start", () => {
    const { parts, copy } = plan([blank(1), blank(2), blank(3)]);
    expect(parts).toEqual([{ copy: null, holders: [], sender: 1 }]);
    expect(copy).toMatchObject({
      baseId: "100.1",
      lastCommands: [],
      history: [],
      loss: null,
      hasTimers: false,
    });
  });

  it("keeps its name, its last commands and its loss", () => {
    const loss = { epoch: epochOf(2), text: "earlier" };
    const { copy } = plan([member(1, { loss }), member(2, { applied: 4 })]);
    expect(copy).toMatchObject({
      baseId: "4.1/5/0",
      applied: 0,
      members: [1, 2],
      lastCommands: [{ number: 1 }],
      loss,
    });
  });

  it("drops the culprits that any member names if it is the initial state", () => {
    expect(plan([blank(1), blank(2, { culprits: [HUNG] }), blank(3)]).culprits).toEqual([HUNG]);
  });

  it("drops only the culprits that its own holders name", () => {
    const naming = (caller: string) => ({ culprits: [{ type: "callerLeft" as const, caller }] });
    const members = [member(1, {}, naming("first")), member(2, { applied: 4 }, naming("second"))];
    expect(plan(members).culprits).toEqual(naming("first").culprits);
  });

  it("sets the time, whatever an outdated copy says", () => {
    expect(plan([member(1, { applied: 1 }, { nowMs: 900 }), member(2, {}, { nowMs: 7 })]).nowMs).toBe(7);
  });
});

describe("the epoch", () => {
  it("is that of the ring", () => {
    expect(plan([member(1), member(2)]).copy.epoch).toEqual(epochOf(100));
  });

  it.each<[string, Announced]>([
    ["a copy", member(2, { epoch: epochOf(100, 1) }, { record: recordOf() })],
    ["a record", member(2, null, { record: recordOf({ epoch: epochOf(100, 1) }) })],
  ])("is above that of %s, although the ring's number has been used before", (_, other) => {
    expect(plan([member(1), other, member(3)]).copy.epoch).toEqual({ sequence: 100, round: 2, id: "100.1" });
  });
});

describe("the nodelist", () => {
  const four = votersOf(1, 2, 3, 4);

  it("is that of the holder of the state, and the recorded one is a former list", () => {
    const members = [member(1), member(2, { applied: 6 }, { voters: four }), member(3)];
    expect(plan(members)).toMatchObject({ voters: four, formerVoters: [votersOf(1, 2, 3)] });
  });

  it.each<[string, Partial<EpochRecord>]>([
    ["an earlier epoch", { epoch: epochOf(2), voterLists: [four] }],
    ["the same epoch that still has both lists", { voterLists: [votersOf(1, 2, 3), four] }],
  ])("of a record of %s no longer counts", (_, fields) => {
    const outdated = (nodeId: number) => member(nodeId, { applied: 1 }, { record: recordOf(fields) });
    for (const members of [
      [outdated(1), member(2)],
      [member(1), outdated(2)],
    ])
      expect(plan(members).formerVoters).toEqual([]);
  });
});

describe("the parts of a merge", () => {
  const inRing = (sequence: number, fields: Partial<Copy> = {}) => ({ epoch: epochOf(sequence), ...fields });

  it.each<[string, Partial<Copy>, Partial<Copy>]>([
    ["was quorate last", { quorateSequence: 8, members: [1] }, {}],
    ["has more members", { applied: 1 }, { members: [1, 2] }],
    ["has more entries", { applied: 6 }, {}],
  ])("begin with the one that %s", (_, better, worse) => {
    expect(sendersOf(plan([member(1, inRing(8, better)), member(2, inRing(12, worse))], MERGING))).toEqual([
      1, 2,
    ]);
    expect(sendersOf(plan([member(1, inRing(12, worse)), member(2, inRing(8, better))], MERGING))).toEqual([
      2, 1,
    ]);
  });

  it("make a state with a new name, which contains them all", () => {
    const members = [member(1, inRing(8)), member(2, inRing(12, { hasTimers: true }))];
    const { copy } = plan(
      members.map((each) => ({ ...each, isQuorate: false })),
      MERGING,
    );
    expect(copy).toMatchObject({ baseId: "100.1", quorateSequence: 4, hasTimers: true });
    expect(copy.history.map(({ epochId }) => epochId)).toEqual(["8.1", "12.1", "100.1"]);
  });

  it.each<[string, Partial<Copy>]>([
    ["an earlier copy of the same round", { applied: 4 }],
    [
      "the same state of a later round",
      inRing(8, { applied: 0, baseId: "4.1/5/0", history: historyOf([4, 1]) }),
    ],
  ])("have neither %s, whatever its callers", (_, copy) => {
    const members = [
      member(1),
      member(2, copy, { hasCallers: true }),
      member(3, inRing(12, { members: [3] })),
    ];
    expect(sendersOf(plan(members, MERGING))).toEqual([1, 3]);
  });

  const active = inRing(8, { history: historyOf([4, 1], [8, 1]) });
  const idle = inRing(12, { history: historyOf([4, 1]) });

  it.each<[string, Announced[], number[]]>([
    ["a later part that is idle", [member(1, active), member(2, idle)], [1]],
    ["a first part that is idle", [member(1, idle), member(2, active)], [2]],
    ["the second of two idle parts", [member(1), member(2, idle)], [1]],
    [
      "an idle part if only another has callers",
      [member(1, active, { hasCallers: true }), member(2, idle)],
      [1],
    ],
    ["an initial state", [member(1, inRing(12, { history: [], hasTimers: true })), member(2)], [2]],
  ])("leave out %s", (_, members, senders) => {
    expect(sendersOf(plan(members, MERGING))).toEqual(senders);
  });

  it("include an idle part if one of its nodes has callers", () => {
    const members = [member(1, active), member(2, idle), member(3, idle, { hasCallers: true })];
    expect(sendersOf(plan(members, MERGING))).toEqual([1, 2]);
  });

  it("are one state with timers if no command has run, and otherwise a new one", () => {
    const unused = (nodeId: number, hasTimers: boolean) =>
      member(nodeId, inRing(nodeId, { history: [], hasTimers }));
    expect(sendersOf(plan([unused(1, false), unused(2, true), unused(3, true)], MERGING))).toEqual([2]);
    expect(plan([unused(1, false), unused(2, false)], MERGING).parts).toMatchObject([{ copy: null }]);
  });

  it("drop a call of membersChanged only if it has hung in all of them, but other culprits always", () => {
    const left: Culprit = { type: "callerLeft", caller: "1.1.1" };
    const culpritsWith = (...culprits: Culprit[]) =>
      plan([member(1, {}, { culprits: [HUNG, left] }), member(2, inRing(8), { culprits })], MERGING).culprits;
    expect([culpritsWith(), culpritsWith(HUNG)]).toEqual([[left], [HUNG, left, HUNG]]);
  });

  it("start at the latest time at which a command may have been answered", () => {
    const unused = member(3, inRing(16, { history: [] }), { nowMs: 900 });
    expect(
      plan([member(1, active, { nowMs: 7 }), member(2, idle, { nowMs: 9 }), unused], MERGING).nowMs,
    ).toBe(7);
  });
});

describe("without requireQuorum", () => {
  const backup = (nodeId: number) => member(nodeId, { epoch: epochOf(2), isOutdated: true });

  it("an outdated copy is passed over while another copy has commands", () => {
    const result = plan([backup(1), member(2), blank(3)], MERGING);
    expect(result).toMatchObject({ parts: [{ sender: 2 }], passedOver: [1], copy: { loss: null } });
  });

  it("a copy that was read from disk does not replace a running state that contains it, even in a minority", () => {
    const five = { voters: votersOf(1, 2, 3, 4, 5), isQuorate: false };
    const running = member(2, { epoch: epochOf(8), members: [2], history: historyOf([4, 1], [8, 1]) }, five);
    const result = plan([member(1, { isRestored: true }, five), running], MERGING);
    expect(result).toMatchObject({ parts: [{ holders: [2] }], passedOver: [], copy: { loss: null } });
  });

  it("an outdated copy is not reported as passed over if the state contains its commands", () => {
    const current = member(2, { history: historyOf([2, 1], [4, 1]) });
    expect(plan([backup(1), current], MERGING).passedOver).toEqual([]);
  });

  it("an outdated copy is not reported as passed over if one of several parts contains its commands", () => {
    const current = member(2, { history: historyOf([2, 1], [4, 1]) });
    expect(plan([backup(1), current, member(3, { epoch: epochOf(8) })], MERGING).passedOver).toEqual([]);
  });

  it("a new state counts as outdated while a node is absent, if a member has lost its journal", () => {
    expect(plan([member(1, null), blank(2)], MERGING).copy.isOutdated).toBe(true);
  });

  const later = { record: recordOf({ epoch: epochOf(8) }) };

  it.each<[string, Announced]>([
    ["no journal", member(1, null, later)],
    ["an outdated journal of an earlier round", member(1, { isOutdated: true }, later)],
    ["an outdated journal without commands", member(1, { epoch: epochOf(8), isOutdated: true, history: [] })],
  ])("a loss is reported if the only node of the latest round has %s", (_, damaged) => {
    expect(plan([damaged, member(2), member(3)], MERGING).copy.loss?.text).toContain("the copy on node 2");
  });

  it("a state that starts from an outdated copy stays outdated while a node is absent", () => {
    const result = plan([backup(1), blank(2)], MERGING);
    expect(result).toMatchObject({ parts: [{ sender: 1 }], copy: { loss: null, isOutdated: true } });
  });

  it.each<[string, Announced[]]>([
    ["the copy on node 1", [backup(1), blank(2), blank(3)]],
    ["its initial state", [member(1, null), blank(2), blank(3)]],
  ])("a loss is reported if all nodes are present, and only %s is left", (remainder, members) => {
    const { loss, isOutdated } = plan(members, MERGING).copy;
    expect(loss?.text).toContain(`restored from a backup. The service is continuing with ${remainder}`);
    expect(isOutdated).toBe(false);
  });

  it.each<[string, Announced[]]>([
    ["the service starts for the first time", [blank(1), blank(2), blank(3)]],
    ["an absent node may have the state", [member(1, null), member(2, null)]],
    ["a member has the state", [member(1, null), member(2, null), member(3)]],
    [
      "one of two parts has the lost round",
      [member(1, null, later), member(2, { epoch: epochOf(8) }), member(3)],
    ],
  ])("no loss is reported if %s", (_, members) => {
    expect(plan(members, MERGING).copy.loss).toBeNull();
  });

  it("a state counts as restored until it meets a running state, or all nodes", () => {
    const restored = (nodeId: number) => member(nodeId, { isRestored: true, epoch: epochOf(8) });
    const rounds = [[restored(1)], [restored(1), member(2)], [1, 2, 3].map(restored), [blank(1)]];
    expect(rounds.map((each) => plan(each, MERGING).copy.isRestored)).toEqual([true, false, false, false]);
  });

  it("a state has no cluster id", () => {
    expect(plan([blank(1), blank(2), blank(3)], MERGING).copy.clusterId).toBeUndefined();
  });
});

describe("the release", () => {
  const declaring = (version: number, ...operations: string[]) => ({
    release: releaseOf(version, ...operations),
  });

  it("is what all nodes have", () => {
    const members = [declaring(3, "a", "b"), declaring(2, "b", "c"), declaring(4, "a", "b", "c")];
    expect(plan(members.map((fields, at) => member(at + 1, {}, fields))).copy.release).toEqual(
      releaseOf(2, "b"),
    );
  });

  it("does not rise above that of the state while a node is absent", () => {
    const members = [1, 2].map((nodeId) => member(nodeId, declaring(2, "a"), declaring(3, "a", "b")));
    expect(plan(members).copy.release).toEqual(releaseOf(2, "a"));
    expect(plan(members, { withoutService: [3] }).copy.release).toEqual(releaseOf(3, "a", "b"));
  });

  it.each([
    [[1, 2], 2],
    [[2, 1], 2],
    [[], 1],
  ])("of a new state is the highest of the records %j while a node is absent", (recorded, version) => {
    const members = [0, 1].map((at) => {
      const record = at < recorded.length ? recordOf(declaring(recorded[at]!, "a")) : null;
      return member(at + 1, null, { ...declaring(3, "a"), record });
    });
    expect(plan(members, MERGING).copy.release).toEqual(releaseOf(version, "a"));
  });

  it("excludes the nodes that are too old for the first part", () => {
    const members = [member(1, declaring(2), declaring(2)), member(2, null), member(3, null, declaring(2))];
    expect(decision(members)).toMatchObject({ type: "exclude", nodeIds: [2] });
  });

  it("excludes the holders of a later part that is too new for the others", () => {
    const upgraded = member(2, { ...declaring(2), epoch: epochOf(8), members: [2] }, declaring(2));
    expect(decision([member(1), upgraded], MERGING)).toMatchObject({ type: "exclude", nodeIds: [2] });
  });
});
