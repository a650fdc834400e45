/** Rare situations in which acknowledged commands could vanish without a report. */
import { describe, expect, it } from "vitest";
import { readBackup } from "../src/internal.ts";
import { backUp, backupWith, fileOf } from "./backup-steps.ts";
import { command } from "./direct-calls.ts";
import { JournalRing, journal } from "./journal-ring.ts";
import { crash, expectLines, force, KINDS, keptFiles, lossReports, startAgain } from "./recovery-steps.ts";

const HOUR_MS = 3_600_000;
const REPLACE = { replacesData: true };
const FULL = new Error("ENOSPC");

const kindsOf = (ring: JournalRing, nodeId: number) =>
  ring.node(nodeId).engines[0]!.status!().problems.map(({ kind }) => kind);

describe.each(KINDS)("a restore $kind", ({ service }) => {
  it.each([[[1]], [[1, 2, 3]]])(
    "leaves the old or the new state if %j crash after any write",
    async (nodeIds) => {
      const backup = await backupWith(["new"], service);
      const outcomes = new Set<string>();
      for (let writes = 0; writes < 7; writes++) {
        const ring = JournalRing.formed(service, nodeIds);
        await ring.on(1).add("old");
        for (const nodeId of nodeIds) ring.disk(nodeId).stallAfter(writes);
        let isRestored = false;
        void ring
          .admin(1)
          .restore(backup, REPLACE)
          .then(
            () => (isRestored = true),
            () => undefined,
          );
        await ring.settleUntil(() => isRestored || ring.disk(1).isStalled);
        crash(ring, ...nodeIds);
        ring.form(...nodeIds);
        expect(ring.status(1, "reason")).toBeUndefined();
        outcomes.add(`${await ring.on(1).all()}`);
      }
      expect([...outcomes]).toEqual(["old", "new"]);
    },
  );

  it("is listed as information for a day, across restarts", async () => {
    const ring = JournalRing.formed(service);
    await ring.admin(1).restore(await backupWith(["new"], service));
    for (const [hours, kinds] of [
      [0, ["restore"]],
      [23, ["restore"]],
      [24, []],
    ] as const) {
      for (const nodeId of ring.nodeIds) ring.start(nodeId, { timeOfDayMs: hours * HOUR_MS });
      ring.form(1, 2, 3);
      expect(kindsOf(ring, 2)).toEqual(kinds);
      expect(ring.node(2).engines[0]!.status!().isInformation).toBe(kinds.length > 0 || undefined);
    }
  });
});

describe("a restore that only node 1 has stored, before nodes 2 and 3 continue without it", () => {
  async function passOver(ring: JournalRing): Promise<void> {
    crash(ring, 1, 2, 3);
    for (let count = 0; count < 4; count++) ring.form(2, 3);
    ring.form(1, 2, 3);
    await expectLines(ring, ["old"]);
    expect(keptFiles(ring, 1)).toHaveLength(1);
  }

  it.each([0, 1])("is no loss if the restore has not been confirmed (later rounds: %i)", async (rounds) => {
    const ring = JournalRing.formed();
    await ring.on(1).add("old");
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    const restore = ring.admin(1).restore(await backupWith(["new"]), REPLACE);
    restore.catch(() => undefined);
    await ring.settleUntil(() => keptFiles(ring, 1).length > 0);
    if (rounds > 0) {
      crash(ring, 1, 2);
      ring.disk(2).stall();
      ring.form(1, 2);
    }
    await passOver(ring);
    expect(lossReports(ring)).toEqual([]);
  });

  it("is a loss if the restore has been forced", async () => {
    const ring = JournalRing.formed();
    ring.isQuorate = () => true;
    await ring.on(1).add("old");
    ring.form(1);
    await ring.admin(1).restore(await backupWith(["new"]), REPLACE);
    await passOver(ring);
    expect(lossReports(ring)).toHaveLength(3);
  });
});

it("a loss stays a problem after a restart, until it is a day old", async () => {
  const ring = JournalRing.formed(journal({ onLoss: "continue" }));
  await ring.on(1).add("lost");
  for (const nodeId of ring.nodeIds) ring.disk(nodeId).changeJournal(() => null);
  await startAgain(ring, ring.nodeIds);
  for (const nodeId of ring.nodeIds) ring.start(nodeId, { timeOfDayMs: 24 * HOUR_MS - 1000 });
  ring.form(1, 2, 3);
  expect(ring.node(1).engines[0]!.status!()).not.toHaveProperty("isInformation");
  expect(kindsOf(ring, 1)).toEqual(["loss"]);
  ring.pass(1000);
  expect(kindsOf(ring, 1)).toEqual([]);
});

describe("after node 1 has been forced to serve alone", () => {
  /** Lets one side serve while the other nodes are cut off. */
  async function serve(ring: JournalRing, nodeIds: number[], line: string | null): Promise<void> {
    ring.form(...nodeIds);
    if (nodeIds.length === 1) force(ring, 1);
    ring.pass(1000);
    if (line !== null) await ring.on(nodeIds[0]!).add(line);
  }

  async function forkedRing(
    forced: string | null,
    ofMajority: string | null,
    newer = [2, 3],
  ): Promise<JournalRing> {
    const ring = JournalRing.formed();
    ring.isQuorate = () => true;
    await ring.on(1).add("before");
    for (const nodeId of [2, 3]) ring.start(nodeId);
    // The side that has had more rings has the newer epoch.
    for (let count = 0; count < 4; count++) ring.form(...newer);
    await serve(ring, [1], forced);
    ring.start(1);
    await serve(ring, [2, 3], ofMajority);
    return ring;
  }

  it.each([null, "of the majority"])(
    "its commands are reported and kept (other command: %s)",
    async (line) => {
      const ring = await forkedRing("forced", line);
      ring.form(1, 2, 3);
      await expectLines(ring, line === null ? ["before"] : ["before", line]);
      expect(lossReports(ring)).toEqual(new Array(3).fill(expect.stringContaining("the commands of node 1")));
      expect(ring.nodeIds.map((nodeId) => keptFiles(ring, nodeId).length)).toEqual([1, 0, 0]);
      ring.form(1, 2, 3);
      expect(lossReports(ring)).toHaveLength(3);
    },
  );

  it("the majority's journals are kept if it has restored a backup, although they have run no command", async () => {
    const ring = await forkedRing(null, null, [1]);
    ring.setNodelist(1, [1]);
    await serve(ring, [1], null);
    await ring.admin(1).restore(await backupWith(["restored"]), REPLACE);
    // The majority's epoch is now later than the restore, and node 1 then gets a still later one.
    for (let count = 0; count < 10; count++) ring.form(2, 3);
    for (let count = 0; count < 20; count++) ring.form(1);
    ring.form(1, 2, 3);
    await expectLines(ring, ["restored"]);
    expect([2, 3].map((nodeId) => keptFiles(ring, nodeId).length)).toEqual([1, 1]);
  });

  it("no loss is reported if it has run no command", async () => {
    const ring = await forkedRing(null, "of the majority");
    ring.form(1, 2, 3);
    expect(lossReports(ring)).toEqual([]);
  });

  it("the majority's journals are kept if the forced state is newer", async () => {
    const ring = await forkedRing("forced", "of the majority", [1]);
    ring.form(1, 2, 3);
    await expectLines(ring, ["before", "forced"]);
    expect(ring.nodeIds.map((nodeId) => keptFiles(ring, nodeId).length)).toEqual([0, 1, 1]);
    expect(ring.status(1, "problem")).toContain("lacks the commands of nodes 2, 3");
    expect(ring.nodeIds.map((nodeId) => kindsOf(ring, nodeId))).toEqual(new Array(3).fill(["loss"]));
  });
});

describe.each(KINDS)("a backup $kind", ({ service }) => {
  /** The disks fill up one after another. Each node that is left then gets a command. */
  async function fullRing(nodeIds: number[], ...groups: number[][]): Promise<JournalRing> {
    const ring = JournalRing.formed(service, nodeIds);
    await ring.on(1).add("first");
    for (const group of groups) {
      for (const nodeId of group) ring.disk(nodeId).error = FULL;
      command(ring, nodeIds.at(-1)!, "add", "unknown");
      if (group !== groups.at(-1)) await ring.on(nodeIds.at(-1)!).add("later");
    }
    expect(ring.states).not.toContain("serving");
    return ring;
  }

  async function linesIn(ring: JournalRing, nodeId: number): Promise<unknown[]> {
    const other = JournalRing.formed(service, [7]);
    await other.admin(7).restore(await backUp(ring, nodeId));
    return await other.on(7).all();
  }

  it.each([[[1]], [[1, 2, 3]]])(
    "works while the disks of %j are full, also after a restart",
    async (nodeIds) => {
      const ring = await fullRing(nodeIds, nodeIds);
      for (const nodeId of nodeIds) expect(await linesIn(ring, nodeId)).toContain("first");
      await startAgain(ring, nodeIds, "stopped");
      expect(await linesIn(ring, 1)).toEqual(["first"]);
    },
  );

  it("is refused on a node that has missed commands, unless it is local", async () => {
    const ring = await fullRing([1, 2, 3], [1], [2, 3]);
    await expect(backUp(ring, 1)).rejects.toMatchObject({
      code: "CS_ERR_TRY_AGAIN",
      cause: "This node's copy may lack acknowledged commands. Run the command on node 2.",
    });
    expect(await linesIn(ring, 2)).toContain("later");
    expect((await readBackup([await fileOf(ring, 1, true)])).service).toBe("journal");
  });

  it("ends with its ring", async () => {
    const ring = await fullRing([1, 2, 3], [1, 2, 3]);
    ring.flows = false;
    const backup = backUp(ring, 1);
    await ring.requests(1);
    ring.form(1, 2);
    await expect(backup).rejects.toMatchObject({ code: "CS_ERR_TRY_AGAIN" });
  });
});

it("a node with a full disk gives no backup without a majority", async () => {
  const ring = JournalRing.formed();
  ring.disk(1).error = FULL;
  await ring.on(2).add("line");
  ring.isQuorate = () => true;
  ring.form(1);
  await expect(backUp(ring, 1)).rejects.toMatchObject({
    cause: expect.stringContaining("waiting for nodes 2, 3"),
  });
});

it("a subscriber gets synchronized before any event that follows a gap", async () => {
  const ring = JournalRing.formed(
    journal({ membersChanged: (_state, _change, { emit }) => emit({ type: "added", line: "members" }) }),
  );
  const subscription = await ring.on(3).subscribe();
  ring.killProcess(3);
  await ring.on(1).add("missed");
  // Node 3 receives the state and applies the round's start, but that round ends before the start is committed.
  for (const nodeId of [1, 2]) ring.disk(nodeId).stall();
  ring.run(1000);
  ring.form(1, 2, 3);
  for (const nodeId of [1, 2]) ring.disk(nodeId).resume();
  ring.settle();
  await ring.on(1).add("last");
  const seen: unknown[] = [];
  for await (const event of subscription)
    if (seen.push("line" in event ? event.line : event.type) && seen.includes("last")) break;
  expect(seen).toEqual(["unavailable", "synchronized", "last"]);
});
