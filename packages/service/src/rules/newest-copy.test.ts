import { describe, expect, it } from "vitest";
import {
  blank,
  CLUSTER_ID,
  decision,
  epochOf,
  member,
  plan,
  recordOf,
  sendersOf,
  votersOf,
  waiting,
} from "../../test/announcements.ts";
import { OUTLINE } from "../../test/idle-host.ts";
import { type Announced, LOSS_NOTICE, NO_QUORUM, type RoundFacts } from "../plan/round-facts.ts";
import type { Copy } from "../protocol/messages.ts";

const backup = (nodeId: number) => member(nodeId, {}, { record: recordOf({ isCopied: true }) });

describe("a round waits", () => {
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
    ["a member has a record but no copy", [member(1), member(2, null)]],
    [
      "a member's journal is shorter than its record says",
      [member(1), member(2, {}, { record: recordOf({ applied: 6 }) })],
    ],
    [
      "a member's journal is of an earlier epoch than its record",
      [member(1), member(2, { epoch: epochOf(2) }, { record: recordOf() })],
    ],
    ["a member's files are a backup", [member(1), member(2, {}, { record: recordOf({ isCopied: true }) })]],
  ])("for the absent node if %s", (_, members) => {
    expect(decision(members)).toMatchObject({ ...waiting("is waiting for node 3,"), isInactive: false });
  });

  it("for the absent members of a former nodelist", () => {
    expect(decision([member(3, {}, { voters: votersOf(3) })])).toMatchObject(
      waiting("is waiting for nodes 1, 2,"),
    );
  });

  it("with the command that forces a start without the absent node", () => {
    expect(decision([member(1), blank(2)])).toMatchObject(waiting(`corosync-service force ${OUTLINE.name}`));
  });

  it("with the advice to upgrade the absent nodes that have another format, and not to force a start", () => {
    expect(decision([member(1)], { withOtherFormat: [3] })).toMatchObject({
      reason: expect.stringMatching(/another format on node 3\. Continue the upgrade(?!.*cmapctl)/),
    });
  });

  it("for the absent node if a member's only record is of another cluster, although in format 3", () => {
    const stranger = member(2, null, { record: recordOf({ format: 3, clusterId: undefined }) });
    expect(decision([member(1), stranger])).toMatchObject(waiting("is waiting for node 3,"));
  });

  it("for a copy of format 3 that was interrupted, unless all members of its round still have that round", () => {
    const old = { record: recordOf({ format: 3 }) };
    const interrupted = member(1, { members: [1, 2], divergedOn: 1 }, old);
    expect(decision([interrupted, member(2, null, old)])).toMatchObject(waiting("is waiting for node 3,"));
    expect(decision([interrupted, member(2, { applied: 4 }, old)]).type).toBe("serve");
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

  it("and is inactive while most nodes have another format, but does not rule out their state", () => {
    expect(decision([member(1)], { withOtherFormat: [2, 3] })).toMatchObject({
      ...waiting("is waiting for nodes 2, 3,"),
      isInactive: true,
    });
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
  const withoutLists = { record: recordOf({ voterLists: [] }) };
  const firstList = { record: recordOf({ voterLists: [votersOf(1)] }) };
  const founder = (voterLists = [votersOf(1)]) =>
    member(1, { members: [1] }, { record: recordOf({ voterLists }) });

  it.each<[string, Announced[], Partial<RoundFacts>?]>([
    [
      "nodes 1, 2, 3 are missing, damaged or outdated. The service is continuing with its initial state",
      [1, 2, 3].map((nodeId) => member(nodeId, null)),
    ],
    [
      "The service is continuing with the copy on node 1",
      [member(1), member(2, null, later), member(3, null, later)],
    ],
    ["not to wait for node 3", [member(1), blank(2, { isForced: true })]],
    ["files on nodes 2, 3 are missing", [member(1), blank(2), blank(3)]],
    ["files on nodes 2, 3 are missing", [member(1), member(2, null), blank(3)]],
    ["files on nodes 1, 3 are missing", [blank(1), member(2, { history: [] }), blank(3)]],
    ["files on nodes 1, 2, 3 are missing", [blank(1), blank(2), member(3, {}, { record: null })]],
    ["files on nodes 2, 3 are missing", [member(1), ...[2, 3].map((id) => member(id, {}, { record: null }))]],
    [
      "files on nodes 1, 2, 3 are missing",
      [member(1, null, { record: recordOf({ format: 3, clusterId: undefined }) }), blank(2), blank(3)],
    ],
    ["files on nodes 1, 2, 3 are missing", [member(1, null, withoutLists), blank(2), blank(3)]],
    ["files on nodes 2, 3 are missing", [member(1, { members: [1, 2] }, withoutLists), blank(2), blank(3)]],
    ["files on nodes 2, 3 are missing", [founder(), member(2, null, firstList), blank(3)]],
    ["the state directory of nodes 1, 2, 3 is a copy, such as a backup", [1, 2, 3].map(backup)],
    [
      "a majority of the former nodelist",
      [member(3, {}, { voters: votersOf(3) })],
      { withoutService: [1, 2] },
    ],
  ])('is reported with "%s" (case %#)', (text, members, facts) => {
    const { loss } = plan(members, facts).copy;
    expect(loss).toEqual({ epoch: epochOf(100), text: expect.stringContaining(text), atMs: 0 });
    expect(loss?.text).toContain(LOSS_NOTICE);
  });

  it("is reported if one of several former nodelists lacks a majority", () => {
    const record = recordOf({ voterLists: [votersOf(1, 2, 3), votersOf(3, 4)] });
    const members = [member(3, {}, { record, voters: votersOf(3) })];
    expect(plan(members, { withoutService: [1, 2] }).copy.loss).not.toBeNull();
  });

  it.each([
    [-5000, "0 seconds"],
    [119_999, "119 seconds"],
    [120_000, "2 minutes"],
    [7_200_000, "2 hours"],
    [10 * 86_400_000, "10 days"],
  ])("describes a copy that is %i ms old as %s old", (ageMs, age) => {
    const members = [member(1, { timeMs: 9000 }, { timeOfDayMs: 9000 + ageMs }), blank(2), blank(3)];
    expect(plan(members).copy.loss?.text).toContain(`(${age} old)`);
  });

  const five = { voters: votersOf(1, 2, 3, 4, 5) };

  it.each<[string, Announced[]]>([
    ["a majority has intact files", [member(1), member(2, { epoch: epochOf(2) }), blank(3)]],
    ["the nodes without files are new", [founder(), blank(2), blank(3)]],
    ["the nodes without files are new, and there is no nodelist", [founder([]), blank(2), blank(3)]],
    [
      "new nodes outnumber the others",
      [member(1, {}, five), member(2, {}, five), ...[3, 4, 5].map((id) => blank(id, five))],
    ],
    [
      "only one node has stored the first round",
      [member(1, { history: [] }, { record: recordOf({ clusterId: undefined }) }), blank(2), blank(3)],
    ],
    [
      "new nodes have the files of another node id",
      [founder([]), ...[2, 3].map((nodeId) => blank(nodeId, { unusedFileNodeIds: [9] }))],
    ],
  ])("is not reported if %s", (_, members) => {
    expect(plan(members).copy.loss).toBeNull();
  });

  it("makes the members keep their files, which they otherwise do only if the files are not intact", () => {
    expect(plan([member(1), backup(2), blank(3)]).passedOver).toEqual([1, 2]);
    expect(plan([member(1), backup(2), member(3, { applied: 4 })]).passedOver).toEqual([2]);
  });
});

it("a member does not keep files without commands after a loss", () => {
  expect(
    plan([member(1, { applied: 6 }), member(2, { history: [] }, { record: null }), blank(3)]).passedOver,
  ).toEqual([1]);
});

describe("the cluster id", () => {
  const LATER = { epoch: epochOf(80) };
  const foreign = (nodeId: number) => member(nodeId, { ...LATER, clusterId: "staging" });
  const proposing = (nodeId: number, clusterId: string, fields: Partial<Copy> = {}) =>
    member(nodeId, { clusterId, history: [], ...fields }, { record: recordOf({ clusterId: undefined }) });

  it("is proposed by the lowest member at the first start", () => {
    expect(plan([blank(1), blank(2), blank(3)])).toMatchObject({
      copy: { clusterId: "random 1" },
      isIdRecorded: false,
    });
  });

  it("is not proposed by a minority that is forced to start", () => {
    expect(plan([blank(3, { isForced: true })]).copy.clusterId).toBeUndefined();
  });

  it("is that of the newest copy while the members have only proposed ids", () => {
    expect(plan([proposing(1, "first"), proposing(2, "second", LATER)]).copy.clusterId).toBe("second");
  });

  it("is kept if only a record is left", () => {
    expect(plan([blank(1), member(2, null), blank(3)])).toMatchObject({
      copy: { clusterId: CLUSTER_ID },
      isIdRecorded: true,
    });
  });

  it.each([false, true])("makes a round wait if two ids are recorded (forced: %s)", (isForced) => {
    const members = [member(1, {}, { isForced }), foreign(2), member(3)];
    expect(decision(members)).toMatchObject(waiting("data from different clusters: nodes 1, 3; node 2."));
  });

  it("makes a round wait if two ids are recorded, and a further member has no files", () => {
    expect(decision([member(1), foreign(2), blank(3)])).toMatchObject(waiting("clusters: node 1; node 2."));
  });

  it.each([undefined, "proposed"])("outranks a later copy with the id %s", (clusterId) => {
    const stranger = member(
      1,
      { ...LATER, clusterId },
      { record: recordOf({ ...LATER, clusterId: undefined }) },
    );
    expect(sendersOf(plan([stranger, member(2), member(3)]))).toEqual([2]);
  });

  it("of a minority does not outrank the commands of a majority without an id", () => {
    const members = [...[1, 2].map((nodeId) => member(nodeId, { clusterId: undefined })), foreign(3)];
    expect(decision(members)).toMatchObject(waiting("data from different clusters: node 3; nodes 1, 2."));
  });
});
