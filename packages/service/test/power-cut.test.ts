import { CS_OK } from "@corosync/ipc/internal";
import { describe, expect, it } from "vitest";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";
import {
  crash,
  expectLines,
  KINDS,
  keptFiles,
  LONGEST_DELAY_MS,
  lossReports,
  sendLine,
  startAgain,
} from "./recovery-steps.ts";

describe("with requireQuorum, after a crash of all nodes", () => {
  const MAJORITIES = [
    [1, 2],
    [1, 3],
    [2, 3],
    [1, 2, 3],
  ];
  const cases = MAJORITIES.flatMap((members) => [1, 2, 3].map((slow) => ({ members, slow })));

  it.each(cases)(
    "nodes $members have every command, although node $slow stored none",
    async ({ members, slow }) => {
      const ring = JournalRing.formed();
      ring.disk(slow).stall();
      for (const nodeId of ring.nodeIds) await ring.on(nodeId).add(nodeId);
      crash(ring, 1, 2, 3);
      ring.form(...members);
      await expectLines(ring, [1, 2, 3], members);
      await ring.on(members[0]!).add("later");
      ring.form(1, 2, 3);
      await expectLines(ring, [1, 2, 3, "later"]);
      for (const nodeId of ring.nodeIds)
        expect([ring.errors(nodeId), keptFiles(ring, nodeId)]).toEqual([[], []]);
    },
  );

  it.each([
    { nodeIds: [1, 2], lower: [1], upper: [2] },
    { nodeIds: [1, 2, 3, 4], lower: [1, 4], upper: [2, 3] },
  ])("the half $lower continues, and the half $upper waits", async ({ nodeIds, lower, upper }) => {
    const ring = JournalRing.formed(journal(), nodeIds);
    ring.isQuorate = () => true;
    for (const nodeId of upper) ring.disk(nodeId).stall();
    await ring.on(2).add("line");
    crash(ring, ...nodeIds);
    await startAgain(ring, upper, "waiting");
    ring.form(...lower);
    await ring.settleWithDisks();
    await expectLines(ring, ["line"], lower);
  });

  it("only a command that has had no answer may be missing", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("answered");
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    const client = sendLine(ring, 1, "on one disk");
    ring.settle();
    expect(client.responses).toEqual([]);
    crash(ring, 1, 2, 3);
    ring.form(2, 3);
    ring.form(1, 2, 3);
    await expectLines(ring, ["answered"]);
    expect(lossReports(ring)).toEqual([]);
  });

  it("a command that a query has shown survives the next crash, although only one disk had it at first", async () => {
    const ring = JournalRing.formed();
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    sendLine(ring, 1, "on one disk");
    ring.settle();
    crash(ring, 1, 2, 3);
    ring.form(1, 2);
    await expectLines(ring, ["on one disk"], [1, 2]);
    await startAgain(ring, [2, 3]);
    await expectLines(ring, ["on one disk"], [2, 3]);
  });

  it("the agreed time continues, however long a node has run before the first round", async () => {
    const ring = JournalRing.formed(journal(), [1]);
    ring.pass(5000);
    await ring.on(1).add("line");
    crash(ring, 1);
    ring.node(1).pass(700);
    ring.form(1);
    expect(await ring.on(1).context()).toMatchObject({ now: 5700 });
  });
});

describe.each(KINDS)("$kind, every command is kept", ({ service }) => {
  it("when all processes die", async () => {
    const ring = JournalRing.formed(service);
    await ring.on(1).add("in the snapshot");
    await ring.stop(1, 2, 3);
    await startAgain(ring, [1, 2, 3]);
    await ring.on(1).add("after the snapshot");
    // Without `requireQuorum`, the copy of a node with callers would be merged, as after a partition.
    await ring.disconnect(1);
    for (const nodeId of ring.nodeIds) ring.killProcess(nodeId);
    ring.pass(LONGEST_DELAY_MS);
    await expectLines(ring, ["in the snapshot", "after the snapshot"]);
    expect(lossReports(ring)).toEqual([]);
  });

  it("when the process dies while it reads the journal", async () => {
    const ring = JournalRing.formed(service, [1]);
    await ring.on(1).add("line");
    ring.killProcess(1);
    ring.stall(1, "prepare");
    ring.pass(LONGEST_DELAY_MS);
    expect(ring.isStalled(1)).toBe(true);
    ring.killProcess(1);
    ring.pass(LONGEST_DELAY_MS);
    await expectLines(ring, ["line"]);
    expect(ring.errors(1)).toEqual(Array(2).fill(expect.stringContaining("process was killed")));
  });

  it.each([0, 1, 2, 3])("when a node that catches up crashes after %i writes", async (writes) => {
    const ring = JournalRing.formed(service);
    ring.form(3);
    ring.form(1, 2);
    await ring.on(1).add("missed");
    ring.disk(3).stallAfter(writes);
    ring.form(1, 2, 3);
    crash(ring, 1, 2, 3);
    ring.form(2, 3);
    await expectLines(ring, ["missed"], [2, 3]);
  });
});

describe("without requireQuorum, a crash is like a partition", () => {
  const service = journal({ merge: concatenate });

  it("in that a node serves alone with every command that it has answered", async () => {
    const ring = JournalRing.formed(service);
    for (const nodeId of [1, 2]) ring.disk(nodeId).stall();
    const [unanswered, answered] = [sendLine(ring, 1, "first"), sendLine(ring, 3, "second")];
    ring.settle();
    expect([unanswered.responses, answered.error()]).toEqual([[], CS_OK]);
    crash(ring, 1, 2, 3);
    for (const nodeId of ring.nodeIds) ring.form(nodeId);
    expect([await ring.on(1).all(), await ring.on(3).all()]).toEqual([[], ["first", "second"]]);
    ring.form(1, 2, 3);
    await expectLines(ring, ["first", "second"]);
    expect(lossReports(ring)).toEqual([]);
  });

  it("in that the commands of nodes that start apart are merged once", async () => {
    const ring = JournalRing.formed(service);
    for (const nodeId of ring.nodeIds) {
      await startAgain(ring, [nodeId]);
      await ring.on(nodeId).add(nodeId);
    }
    ring.form(1, 2, 3);
    await startAgain(ring, [1, 2, 3]);
    await expectLines(ring, [1, 2, 3]);
  });

  it.each([[[]], [[[1], [2], [3]]], [[[3], [1, 3]]], [[[3], [1, 2]]]])(
    "in that an older copy brings no deleted data back after the rings %j",
    async (rings) => {
      const ring = JournalRing.formed(service);
      await ring.on(1).add("deleted");
      crash(ring, 3);
      ring.form(1, 2);
      await ring.on(1).removeLast();
      await ring.on(1).add("newest");
      crash(ring, 1, 2);
      for (const members of [...rings, [1, 2, 3]]) ring.form(...members);
      await expectLines(ring, ["newest"]);
      expect(lossReports(ring)).toEqual([]);
    },
  );

  it("in that nodes which only start alone and stop have nothing to merge", async () => {
    const ring = JournalRing.formed(service);
    await ring.on(1).add("line");
    for (const nodeId of ring.nodeIds) {
      await startAgain(ring, [nodeId]);
      await ring.stop(nodeId);
    }
    await startAgain(ring, [1, 2, 3]);
    await expectLines(ring, ["line"]);
    expect(lossReports(ring)).toEqual([]);
  });

  it("in that an older copy stays older if its node has stopped last", async () => {
    const ring = JournalRing.formed(service);
    await ring.on(1).add("old");
    await ring.stop(3);
    await ring.on(1).add("newest");
    crash(ring, 1, 2);
    await startAgain(ring, [3]);
    await ring.stop(3);
    await startAgain(ring, [1, 2, 3]);
    await expectLines(ring, ["old", "newest"]);
  });

  it.each([
    { merge: concatenate, lines: [1, 2], state: "serving" },
    { merge: () => expect.unreachable(), lines: [1], state: "stopped" },
  ])(
    "in that the first part serves if the parts cannot be merged: $lines",
    async ({ merge, lines, state }) => {
      const ring = JournalRing.formed(journal({ merge }), [1, 2]);
      for (const nodeId of ring.nodeIds) ring.form(nodeId);
      for (const nodeId of ring.nodeIds) await ring.on(nodeId).add(nodeId);
      crash(ring, 1, 2);
      ring.form(1, 2);
      expect(ring.states).toEqual(["serving", state]);
      expect(await ring.on(1).all()).toEqual(lines);
    },
  );
});

describe("without requireQuorum, a copy that was read from disk", () => {
  it("counts its timers as changes again once a client has run a command", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    await ring.on(1).later({ line: "due", ms: 100 });
    await ring.stop(1, 2, 3);
    await startAgain(ring, [1, 2]);
    await ring.on(1).removeLast();
    for (const nodeId of [1, 2]) ring.form(nodeId);
    ring.pass(100);
    ring.form(1, 2);
    expect(await ring.on(1).all()).toEqual(["due", "due"]);
  });

  it.each([
    ["is not merged if only a timer has run on it", [], ["due"]],
    ["is merged if a client has run a command on it", ["alone"], ["due", "deleted", "due", "alone"]],
  ])("and is older than the others %s", async (_, commands, expected) => {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    await ring.on(1).add("deleted");
    await ring.on(1).later({ line: "due", ms: 3000 });
    await ring.stop(3);
    await ring.on(1).removeLast();
    await ring.stop(1, 2);
    for (const nodeId of ring.nodeIds) ring.start(nodeId, { timeOfDayMs: 5000 });
    ring.form(3);
    for (const line of commands) await ring.on(3).add(line);
    ring.form(1, 2);
    ring.form(1, 2, 3);
    expect(await ring.on(1).all()).toEqual(expected);
  });
});
