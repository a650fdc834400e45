import { assert, describe, expect, it } from "vitest";
import { OUTLINE as outline } from "../../test/idle-host.ts";
import type { Copy, EpochRecord } from "./messages.ts";
import {
  type Announced,
  decide,
  isAhead,
  LOSS_NOTICE,
  NO_QUORUM,
  type Plan,
  type RoundFacts,
} from "./plan.ts";

const MERGING = { outline: { ...outline, requireQuorum: false } };

const epochOf = (sequence: number, round = 1) => ({ sequence, round, id: `${sequence}.${round}` });
const releaseOf = (version: number, ...operations: string[]) => ({ version, operations });
const votersOf = (...nodeIds: number[]) => nodeIds.map((nodeId) => ({ nodeId, votes: 1 }));
const historyOf = (...rounds: [sequence: number, commands: number][]) =>
  rounds.map(([sequence, commands]) => ({ epochId: epochOf(sequence).id, commands, nodeIds: [1, 2, 3] }));

const recordOf = (fields: Partial<EpochRecord> = {}): EpochRecord => ({
  format: 3,
  members: [1, 2, 3],
  epoch: epochOf(4),
  release: releaseOf(1),
  voterLists: [votersOf(1, 2, 3)],
  ...fields,
});

/** A node of three that has served in the ring 4. Without `copy` it has restarted since. */
function member(nodeId: number, copy: Partial<Copy> | null = {}, fields: Partial<Announced> = {}): Announced {
  const epoch = copy?.epoch ?? epochOf(4);
  const defaults: Copy = {
    epoch,
    applied: 5,
    baseId: "base",
    release: releaseOf(1),
    members: [1, 2, 3],
    lastCommands: [{ nodeId: 1, incarnation: 1, number: 1 }],
    quorateSequence: 4,
    history: [{ epochId: epoch.id, commands: 1, nodeIds: [1, 2, 3] }],
    lostCopies: [],
    hasTimers: false,
    interruption: null,
    loss: null,
  };
  return {
    type: "announcement",
    nodeId,
    release: releaseOf(1),
    copy: copy && { ...defaults, ...copy },
    record: recordOf({ epoch }),
    unusedFileNodeIds: [],
    finalProgress: [],
    nowMs: 0,
    timeOfDayMs: 0,
    hasCallers: false,
    isQuorate: true,
    isForced: false,
    waitsAfterLoss: false,
    voters: votersOf(1, 2, 3),
    ...fields,
  };
}

const blank = (nodeId: number, fields: Partial<Announced> = {}) =>
  member(nodeId, null, { record: null, ...fields });

function decision(members: Announced[], facts: Partial<RoundFacts> = {}) {
  return decide({ outline, epoch: epochOf(100), members, withoutService: [], ...facts });
}

function plan(members: Announced[], facts?: Partial<RoundFacts>): Plan {
  const result = decision(members, facts);
  assert(result.type === "serve", JSON.stringify(result));
  return result;
}

const sendersOf = ({ parts }: Plan) => parts.map(({ sender }) => sender);
const waiting = (text: string) => ({ type: "wait", reason: expect.stringContaining(text) });
const interruptedAt = (at: number, nodeId: number, applied = 9) => ({
  applied,
  interruption: { at, nodeId },
});

describe("with requireQuorum, the state that continues", () => {
  it.each<[string, Partial<Copy>, Partial<Copy>]>([
    ["is of the later ring", { epoch: epochOf(8), applied: 1 }, { epoch: epochOf(4, 7) }],
    ["is of the later round", { epoch: epochOf(4, 2), applied: 1 }, {}],
    ["has more entries", { applied: 6 }, {}],
    ["has completed an entry at which another was interrupted", {}, interruptedAt(5, 0)],
    ["has more entries before its interruption than another has at all", interruptedAt(7, 0), {}],
    ["was not interrupted, if both have the same complete entries", {}, interruptedAt(6, 0)],
    ["was interrupted later", interruptedAt(4, 0, 4), interruptedAt(3, 1)],
    ["has more entries after the same interruption", interruptedAt(3, 0), interruptedAt(3, 1, 8)],
  ])("%s", (_, better, worse) => {
    for (const sender of [1, 2, 3]) {
      const members = [1, 2, 3].map((nodeId) => member(nodeId, nodeId === sender ? better : worse));
      expect(plan(members).parts).toMatchObject([{ sender, holders: [sender] }]);
    }
  });

  it("is not sent to a node that has accepted it in a round that applied nothing", () => {
    const accepted = member(2, { epoch: epochOf(8), applied: 0, baseId: "4.1/5" });
    expect(plan([member(1), accepted, member(3, { applied: 4 })]).parts).toMatchObject([{ holders: [1, 2] }]);
  });

  it("is sent to a node that has it in an earlier version", () => {
    const upgraded = { epoch: epochOf(8), applied: 0, baseId: "4.1/5", release: releaseOf(2) };
    const members = [{}, upgraded].map((copy, at) => member(at + 1, copy, { release: releaseOf(2) }));
    expect(plan(members).parts).toMatchObject([{ holders: [2] }]);
  });

  it("is sent to nodes that were interrupted at the same entry", () => {
    const members = [1, 2, 3].map((nodeId) => member(nodeId, interruptedAt(3, nodeId)));
    expect(plan(members)).toMatchObject({
      parts: [{ holders: [1] }],
      copy: { loss: null, interruption: null },
    });
  });

  it("is made by the lowest node at the first start", () => {
    const { parts, copy } = plan([blank(1), blank(2), blank(3)]);
    expect(parts).toEqual([{ copy: null, holders: [], sender: 1 }]);
    expect(copy).toMatchObject({
      baseId: "100.1",
      lastCommands: [],
      history: [],
      lostCopies: [],
      loss: null,
      hasTimers: false,
    });
  });

  it("keeps its name, its last commands and its loss", () => {
    const loss = { epoch: epochOf(2), text: "earlier" };
    const { copy } = plan([member(1, { loss }), member(2, null)]);
    expect(copy).toMatchObject({
      baseId: "4.1/5",
      applied: 0,
      members: [1, 2],
      lastCommands: [{ number: 1 }],
      loss,
    });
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

describe("with requireQuorum, a round waits", () => {
  it("unless one member is quorate", () => {
    const without = (nodeId: number) => member(nodeId, {}, { isQuorate: false });
    expect(decision([without(1), without(2)])).toEqual({
      type: "wait",
      reason: NO_QUORUM,
      isInactive: false,
    });
    expect(plan([without(1), member(2)]).copy.quorateSequence).toBe(100);
  });

  it("if the nodes of the cluster are not known", () => {
    expect(decision([member(1, {}, { voters: [] })])).toMatchObject(waiting("Configure a nodelist"));
  });

  it.each<[string, Announced[]]>([
    [
      "a member has recorded a later epoch",
      [member(1), member(2, null, { record: recordOf({ epoch: epochOf(4, 2) }) })],
    ],
    ["no member has a copy", [member(1, null), member(2, null)]],
    ["a member has lost its disk", [member(1), blank(2)]],
    ["a member has a copy but no record", [member(1), member(2, {}, { record: null })]],
    ["it is the first start", [blank(1), blank(2)]],
    ["the copies were interrupted", [member(1, interruptedAt(3, 1)), member(2, interruptedAt(3, 2))]],
  ])("for the absent node if %s", (_, members) => {
    expect(decision(members)).toMatchObject({ ...waiting("is waiting for node 3,"), isInactive: false });
  });

  it("for the absent members of a former nodelist", () => {
    expect(decision([member(3, {}, { voters: votersOf(3) })])).toMatchObject(
      waiting("is waiting for nodes 1, 2,"),
    );
  });

  it("for an administrator after a loss, if one member's code says so", () => {
    const members = [member(1, null), member(2, null, { waitsAfterLoss: true }), member(3, null)];
    expect(decision(members)).toMatchObject(waiting("is waiting for an administrator"));
    expect(plan(members.with(0, member(1, null, { isForced: true }))).copy.loss).not.toBeNull();
  });

  it("and is inactive while most nodes run without the service", () => {
    expect(decision([member(1)], { withoutService: [2, 3] })).toMatchObject({
      ...waiting("majority"),
      isInactive: true,
    });
    const members = [1, 2].map((nodeId) =>
      blank(nodeId, { isQuorate: nodeId === 1, voters: votersOf(1, 2, 3, 4, 5) }),
    );
    expect(decision(members, { withoutService: [3] })).toMatchObject({ isInactive: true });
  });

  it.each<[string, Announced[], number[]]>([
    ["the others are absent", [member(1)], []],
    ["the ring is not quorate", [member(1, {}, { isQuorate: false })], [2]],
    [
      "the node without it has no vote",
      [member(1, {}, { voters: [...votersOf(1, 2, 3), { nodeId: 4, votes: 0 }] })],
      [4],
    ],
    [
      "a majority runs it",
      [1, 2, 3].map((nodeId) => blank(nodeId, { voters: votersOf(1, 2, 3, 4, 5) })),
      [4],
    ],
  ])("and is not inactive if %s", (_, members, withoutService) => {
    expect(decision(members, { withoutService })).toMatchObject({ type: "wait", isInactive: false });
  });
});

describe("a loss", () => {
  const later = { record: recordOf({ epoch: epochOf(8) }) };

  it.each<[string, Announced[], Partial<RoundFacts>?]>([
    [
      "stopped without saving it. The service is continuing with its initial state",
      [1, 2, 3].map((nodeId) => member(nodeId, null)),
    ],
    [
      "The service is continuing with the newest state that is left",
      [member(1), member(2, null, later), member(3, null, later)],
    ],
    ["not to wait for node 3", [member(1), blank(2, { isForced: true })]],
    ["state directory of nodes 2, 3", [member(1), blank(2), blank(3)]],
    ["state directory of nodes 1, 3", [blank(1), member(2, { history: [] }), blank(3)]],
    ["state directory of nodes 1, 2", [blank(1), blank(2), member(3, {}, { record: null })]],
    [
      "state directory of nodes 1, 2, 3",
      [blank(1), blank(2), blank(3, { saved: { copy: member(3, { history: [] }).copy!, nowMs: 0 } })],
    ],
    [
      "nodes 2, 3 may have completed it",
      [member(1, interruptedAt(3, 1)), member(2, null), member(3, { epoch: epochOf(2) })],
    ],
    [
      "a majority of the former nodelist",
      [member(3, {}, { voters: votersOf(3) })],
      { withoutService: [1, 2] },
    ],
    ["stopped without saving it", [member(1, null), blank(2), blank(3)], MERGING],
  ])('is reported with "%s"', (text, members, facts) => {
    const { loss } = plan(members, facts).copy;
    expect(loss).toEqual({ epoch: epochOf(100), text: expect.stringContaining(text) });
    expect(loss?.text).toContain(LOSS_NOTICE);
  });

  it("is reported if one of several former nodelists lacks a majority", () => {
    const record = recordOf({ voterLists: [votersOf(1, 2, 3), votersOf(3, 4)] });
    const members = [member(3, {}, { record, voters: votersOf(3) })];
    expect(plan(members, { withoutService: [1, 2] }).copy.loss).not.toBeNull();
  });

  it.each([
    ["is not reported", "the entries before it", { epochId: epochOf(4).id, completed: 2 }],
    ["is reported", "that entry", { epochId: epochOf(4).id, completed: 3 }],
    ["is reported", "nothing of another round", { epochId: epochOf(2).id, completed: 0 }],
  ])("%s after an interruption if a lost state machine had completed %s", (verdict, _, progress) => {
    const interrupted = [1, 2].map((nodeId) => member(nodeId, interruptedAt(3, nodeId)));
    const { loss } = plan([
      ...interrupted,
      member(3, null, { finalProgress: [{ nodeId: 3, ...progress }] }),
    ]).copy;
    expect(loss === null ? "is not reported" : "is reported").toBe(verdict);
  });

  const five = { voters: votersOf(1, 2, 3, 4, 5) };

  it.each<[string, Announced[], Partial<RoundFacts>?]>([
    ["a majority has its records", [member(1), member(2, null), blank(3)]],
    ["the nodes without records are new", [member(1, { members: [1] }), blank(2), blank(3)]],
    [
      "the nodes without records have copies",
      [member(1), ...[2, 3].map((id) => member(id, {}, { record: null }))],
    ],
    [
      "new nodes outnumber the others",
      [
        member(1, { members: [1, 2] }, five),
        member(2, null, five),
        ...[3, 4, 5].map((id) => blank(id, five)),
      ],
    ],
    ["a merging service starts", [blank(1), blank(2), blank(3)], MERGING],
    ["an absent node may have the state of a merging service", [member(1, null), member(2, null)], MERGING],
    ["a member has the state of a merging service", [member(1, null), member(2, null), member(3)], MERGING],
  ])("is not reported if %s", (_, members, facts) => {
    expect(plan(members, facts).copy.loss).toBeNull();
  });
});

describe("without requireQuorum, a round whose members have lost their copies", () => {
  const crashed = (nodeId: number, ...members: number[]) =>
    member(nodeId, null, { record: recordOf({ epoch: epochOf(8), members }) });
  const lacking = (...otherNodeIds: number[]) => [{ epochId: "8.1", otherNodeIds }];

  it.each<[string, Announced[], string]>([
    ["their records", [member(1), crashed(2, 2, 3), crashed(3, 2, 3)], "the newest state that is left"],
    [
      "a later copy",
      [member(2, { lostCopies: lacking(3) }), crashed(3, 2, 3)],
      "the newest state that is left",
    ],
    [
      "one of several records",
      [crashed(2, 2), member(3, null, { record: recordOf({ members: [1, 3] }) })],
      "its initial state",
    ],
  ])("is a loss by %s", (_, members, remainder) => {
    const { loss, lostCopies } = plan(members, MERGING).copy;
    expect(loss?.text).toContain(`without saving it. The service is continuing with ${remainder}.`);
    expect(lostCopies).not.toContainEqual(lacking()[0]);
  });

  it("is remembered while all its other members are absent", () => {
    const members = [crashed(1, 1, 2, 3), crashed(2, 1, 2, 3)];
    expect(plan(members, MERGING).copy).toMatchObject({ loss: null, lostCopies: lacking(3) });
  });

  it("is forgotten when one of them has kept its copy", () => {
    const members = [member(1), crashed(2, 1, 2, 3)];
    expect(plan(members, MERGING).copy).toMatchObject({ loss: null, lostCopies: [] });
  });
});

describe("a saved copy", () => {
  const copyOf = (fields: Partial<Copy>) => member(1, fields).copy!;
  const saved = { copy: copyOf({ epoch: epochOf(2) }), nowMs: 0 };

  it("does not replace a live state, even in a minority", () => {
    expect(plan([member(1, {}, { saved }), member(2, null)]).parts).toMatchObject([{ holders: [1] }]);
    expect(plan([member(1)], MERGING).copy.isProvisional).toBe(false);
  });

  it("is merged with the commands of a provisional state, once a majority runs the service", () => {
    const members = [member(1, { isProvisional: true }), member(2, null, { saved }), member(3, null)];
    expect(sendersOf(plan(members, MERGING))).toEqual([1, 2]);
    const { postponement } = plan([blank(1, { saved })], { ...MERGING, withoutService: [2, 3] });
    expect(postponement).toContain("because the other nodes may");
  });

  it("counts as restored until it meets a live state, or all nodes", () => {
    const restored = (nodeId: number) => member(nodeId, { isRestored: true, epoch: epochOf(8) });
    const rounds = [[restored(1)], [restored(1), member(2)], [1, 2, 3].map(restored), [blank(1)]];
    expect(rounds.map((each) => plan(each, MERGING).copy.isRestored)).toEqual([true, false, false, false]);
  });

  it("that was interrupted is ahead only of a state without commands", () => {
    const interrupted = copyOf({ history: historyOf([4, 2]), ...interruptedAt(2, 1) });
    const initial = copyOf({ history: [], ...interruptedAt(1, 2) });
    expect([isAhead(interrupted, initial), isAhead(interrupted, copyOf({}))]).toEqual([true, false]);
    expect(isAhead(initial, initial)).toBe(false);
  });

  it("is a loss if all nodes come from backups", () => {
    const record = recordOf({ epoch: epochOf(2), isCopied: true });
    const { copy } = plan([1, 2, 3].map((nodeId) => member(nodeId, null, { saved, record })));
    expect(copy.loss?.text).toContain("such as a backup");
  });
});

describe("the nodelist", () => {
  const four = votersOf(1, 2, 3, 4);

  it("is that of the holder of the state, and the recorded one is a former list", () => {
    const members = [member(1, null), member(2, {}, { voters: four }), member(3, null)];
    expect(plan(members)).toMatchObject({ voters: four, formerVoters: [votersOf(1, 2, 3)] });
  });

  it.each<[string, Partial<EpochRecord>]>([
    ["an earlier epoch", { epoch: epochOf(2), voterLists: [four] }],
    ["the same epoch that still has both lists", { voterLists: [votersOf(1, 2, 3), four] }],
  ])("of a record of %s no longer counts", (_, fields) => {
    const outdated = (nodeId: number) => member(nodeId, null, { record: recordOf(fields) });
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
      inRing(8, { applied: 0, baseId: "4.1/5", history: historyOf([4, 1]) }),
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

  it("include a part that an interrupted one seems to contain, but not an earlier one", () => {
    const interrupted = member(1, { ...active, ...interruptedAt(3, 1) });
    const completed = member(2, inRing(12, { history: historyOf([8, 1]), members: [2] }));
    const { parts, copy } = plan([interrupted, completed, member(3, { members: [3] })], MERGING);
    expect(parts.map(({ sender }) => sender)).toEqual([1, 2]);
    expect(copy.history).toContainEqual({ epochId: "8.1/9/1", commands: 0, nodeIds: [1, 2, 3] });
  });

  it("are one state with timers if no command has run, and otherwise a new one", () => {
    const unused = (nodeId: number, hasTimers: boolean) =>
      member(nodeId, inRing(nodeId, { history: [], hasTimers }));
    expect(sendersOf(plan([unused(1, false), unused(2, true), unused(3, true)], MERGING))).toEqual([2]);
    expect(plan([unused(1, false), unused(2, false)], MERGING).parts).toMatchObject([{ copy: null }]);
  });

  it("start at the latest time at which a command may have been answered", () => {
    const unused = member(3, inRing(16, { history: [] }), { nowMs: 900 });
    expect(plan([member(1, active), member(2, idle, { nowMs: 7 }), unused], MERGING).nowMs).toBe(7);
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

it("does not wait for the files of another node id if it has a state and no loss", () => {
  const served = member(1, {}, { record: recordOf({ voterLists: [] }), voters: votersOf(1, 2, 3) });
  const added = [2, 3].map((nodeId) => blank(nodeId, { unusedFileNodeIds: [9] }));
  expect(plan([{ ...served, copy: { ...served.copy!, members: [1] } }, ...added]).copy.loss).toBeNull();
});
