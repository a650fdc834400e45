import { readFileSync } from "node:fs";
import { join } from "node:path";
import { TestClient } from "@corosync/engine/testing";
import { CS_OK, csErrorCode } from "@corosync/ipc/internal";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type Backup, readBackup } from "../src/internal.ts";
import { piecesOf } from "../src/protocol/transfer-lines.ts";
import { backUp, backupWith, lastAnswer, send } from "./backup-steps.ts";
import { command } from "./direct-calls.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";
import {
  crash,
  expectLines,
  KINDS,
  keptFiles,
  LONGEST_DELAY_MS,
  lossReports,
  movedDisk,
  sendLine,
  startAgain,
} from "./recovery-steps.ts";

const REPLACE = { replacesData: true };

/** Begins a restore, and delivers nothing. */
function beginRestore(ring: JournalRing, nodeId: number, backup: Backup, replacesData = true): TestClient {
  const admin = new TestClient(ring.node(nodeId).engines[0]!);
  for (const { text } of backup.lines.flatMap(piecesOf)) send(admin, { type: "write", text });
  admin.responses.length = 0;
  send(admin, { type: "restore", version: 1, timeMs: 0, hasTimers: false, replacesData, isDryRun: false });
  return admin;
}

describe.each(KINDS)("a restore $kind", ({ service }) => {
  async function ringWith(line: string, nodeIds?: number[]): Promise<JournalRing> {
    const ring = JournalRing.formed(service, nodeIds);
    await ring.on(1).add(line);
    return ring;
  }

  it.each([[[1]], [[1, 2]], [[1, 2, 3]]])("replaces the state on the nodes %j, also on disk", async (ids) => {
    const ring = await ringWith("kept", ids);
    const backup = await backUp(ring, 1);
    // Each node has a connected caller, for whose sake a partition's state would be merged.
    for (const nodeId of ids) await ring.on(nodeId).add("replaced");
    await ring.admin(ids.at(-1)!).restore(backup, REPLACE);
    await ring.on(1).add("later");
    await expectLines(ring, ["kept", "later"]);
    await startAgain(ring, ids);
    await expectLines(ring, ["kept", "later"]);
  });

  it("withdraws the size of the replaced state, and measures the backup without a pause", async () => {
    const ring = await ringWith("x".repeat(50_000));
    const sizeOn = (nodeId: number) => ring.node(nodeId).engines[0]!.status!().bytes;
    ring.run(2000);
    expect(sizeOn(1)).toBeCloseTo(50_000, -3);
    ring.stall(1, "measure");
    beginRestore(ring, 2, await backupWith(["x".repeat(20_000)]));
    ring.settle();
    expect(sizeOn(1)).toBe(0);
    ring.resume(1);
    for (const nodeId of ring.nodeIds) expect(sizeOn(nodeId)).toBeCloseTo(20_000, -3);
    // A node that keeps its state keeps the size too.
    ring.stall(1, "measure");
    ring.form(1, 2, 3);
    expect(sizeOn(1)).toBeCloseTo(20_000, -3);
  });

  it("keeps the journal on each node, logs the restore once, and tells the subscribers", async () => {
    const ring = await ringWith("old");
    const reasons: string[] = [];
    const subscription = await ring.on(3).subscribe();
    subscription.on("stateLost", ({ reason }) => reasons.push(reason));
    subscription.on("error", () => undefined);
    const { keptFile } = await ring.admin(2).restore(await backupWith(["new"]), REPLACE);
    ring.form(1, 2, 3);
    await expectLines(ring, ["new"]);
    expect(ring.nodeIds.map((nodeId) => keptFiles(ring, nodeId))).toEqual([
      [keptFile],
      [keptFile],
      [keptFile],
    ]);
    expect(lossReports(ring)).toEqual([]);
    for (const nodeId of ring.nodeIds)
      expect(ring.node(nodeId).log.filter((line) => /^notice .* has restored/.test(line))).toHaveLength(1);
    expect(reasons).toEqual([expect.stringContaining("An administrator has restored a backup")]);
  });

  it("takes a node's journal, with its entries", async () => {
    const journalFile = (await ringWith("from a journal")).disk(1).journal.bytes!;
    const ring = JournalRing.formed(service);
    await ring.admin(1).restore(await readBackup([journalFile]));
    await expectLines(ring, ["from a journal"]);
  });

  it("replaces data only if it may", async () => {
    const ring = await ringWith("old");
    await expect(ring.admin(1).restore(await backupWith(["new"]))).rejects.toMatchObject({
      code: "CS_ERR_EXIST",
    });
    await expectLines(ring, ["old"]);
  });

  it("does not replace a command that arrives while the backup is being tried", async () => {
    const ring = JournalRing.formed(service);
    const admin = beginRestore(ring, 1, await backupWith(["new"]), false);
    sendLine(ring, 1, "first");
    ring.settle();
    expect(lastAnswer(admin).error).toBe(csErrorCode("CS_ERR_EXIST"));
    await expectLines(ring, ["first"]);
  });

  it("counts a restored state as data", async () => {
    const ring = JournalRing.formed(service);
    const backup = await backupWith(["new"]);
    await ring.admin(1).restore(backup);
    await expect(ring.admin(2).restore(backup)).rejects.toMatchObject({ code: "CS_ERR_EXIST" });
  });

  it("restores one of two backups that are given at once, and says which", async () => {
    const ring = await ringWith("old");
    const backups = [await backupWith(["one"]), await backupWith(["two"])];
    const admins = backups.map((backup, at) => beginRestore(ring, at + 1, backup));
    for (const node of ring.nodes.values()) for (let step = 0; step < 5; step++) node.pass(0);
    ring.settle();
    expect(admins.map((admin) => lastAnswer(admin).error === CS_OK)).toEqual([true, false]);
    await expectLines(ring, ["one"]);
  });

  it("is complete only when every node has stored the backup", async () => {
    const ring = await ringWith("old");
    const admin = beginRestore(ring, 1, await backupWith(["new"]));
    ring.disk(3).stall();
    ring.settle();
    expect(admin.responses).toHaveLength(0);
    ring.disk(3).resume();
    ring.settle();
    expect(lastAnswer(admin).error).toBe(CS_OK);
  });

  it("changes nothing if a member withdraws just before the backup is announced", async () => {
    const ring = await ringWith("old");
    const admin = beginRestore(ring, 1, await backupWith(["new"]));
    while (ring.node(1).sent.length === 0) ring.node(1).pass(0);
    const request = ring.node(1).sent.splice(0);
    ring.killProcess(3);
    ring.node(1).sent.push(...request);
    ring.settle();
    expect(lastAnswer(admin).error).toBe(csErrorCode("CS_ERR_TRY_AGAIN"));
    await expectLines(ring, ["old"], [1, 2]);
  });

  it("never answers wrongly, wherever it is interrupted", { tags: "slow" }, async () => {
    const backup = await backupWith(["new"]);
    const node = fc.integer({ min: 1, max: 3 });
    const fault = fc.constantFrom("ring", "crash", "crashAll", "process");
    const outcomes = new Set<string>();
    const property = fc.asyncProperty(fc.nat(28), fault, node, async (steps, kind, nodeId) => {
      const ring = await ringWith("old");
      const admin = beginRestore(ring, 2, backup);
      for (let step = 0; step < steps; step++) ring.step();
      if (kind === "process") ring.killProcess(nodeId);
      else {
        if (kind !== "ring") crash(ring, ...(kind === "crash" ? [nodeId] : ring.nodeIds));
        ring.form(1, 2, 3);
      }
      ring.pass(LONGEST_DELAY_MS);
      ring.pass(0);
      const lines = await ring.on(1).all();
      await expectLines(ring, lines);
      const hasCrashed = kind === "crashAll" || (kind === "crash" && nodeId === 2);
      const error = hasCrashed && admin.responses.length === 0 ? null : lastAnswer(admin).error;
      const isUnknown = error === null || error === csErrorCode("CS_ERR_LIBRARY");
      if (error === CS_OK) expect(new Set(lines)).toEqual(new Set(["new"]));
      else if (!isUnknown) expect(lines).not.toContain("new");
      // Without requireQuorum, a crash is like a partition, after which states may be merged.
      if (service.definition.requireQuorum) expect([["old"], ["new"]]).toContainEqual(lines);
      outcomes.add(error === CS_OK ? "restored" : isUnknown ? "unknown" : "unchanged");
    });
    await fc.assert(property, { numRuns: 30 });
    expect(outcomes).toEqual(new Set(["restored", "unknown", "unchanged"]));
  });
});

describe("a restore", () => {
  it("upgrades a backup of an earlier version, and refuses one of a later version", async () => {
    const second = journal({ version: 2, upgrades: { 2: ({ lines }) => ({ lines: [...lines, "v2"] }) } });
    const ring = JournalRing.formed(second);
    await ring.admin(1).restore(await backupWith(["a"]));
    await expectLines(ring, ["a", "v2"]);
    await expect(
      JournalRing.formed()
        .admin(1)
        .restore(await backUp(ring, 1)),
    ).rejects.toThrow("The backup has version 2, but the service runs at version 1.");
  });

  it("is refused before any node stops serving, if the code cannot load the file", async () => {
    const ring = JournalRing.formed();
    const oldJournal = readFileSync(
      join(import.meta.dirname, "recorded/0.3.0-crashed/service_journal_1.journal"),
    );
    const rounds = ring.messages(1, "announcement").length;
    await expect(ring.admin(1).restore(await readBackup([oldJournal]))).rejects.toThrow(
      /cannot load the backup.*a call of pay/,
    );
    expect(ring.messages(1, "announcement")).toHaveLength(rounds);
    await ring.admin(1).restore(await backupWith(["a"]));
    await expectLines(ring, ["a"]);
  });

  it("reaches a node that was absent, with requireQuorum", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("old");
    ring.form(3);
    ring.form(1, 2);
    await ring.admin(1).restore(await backupWith(["new"]), REPLACE);
    ring.form(1, 2, 3);
    await expectLines(ring, ["new"]);
    expect(keptFiles(ring, 3)).toHaveLength(1);
  });

  it("reports no loss for the unacknowledged command of a node that has left just before", async () => {
    const backup = await backupWith(["backup"]);
    const ring = JournalRing.formed();
    await ring.on(1).add("first");
    ring.flows = false;
    command(ring, 3, "add", "unacknowledged");
    ring.node(3).confirmsSafe = false;
    ring.node(3).deliver(3, ring.node(3).sent.shift()!);
    ring.flows = true;
    ring.settle();
    ring.start(3);
    ring.form(1, 2);
    await ring.admin(1).restore(backup, REPLACE);
    await ring.formWithDisks(1, 2, 3);
    await expectLines(ring, ["backup"]);
    expect(lossReports(ring)).toEqual([]);
  });

  it("waits for all nodes without requireQuorum", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    ring.form(1, 2);
    await expect(ring.admin(1).restore(await backupWith([]))).rejects.toThrow("waiting for node 3");
  });

  it("continues the agreed time of a backup from a cluster whose clocks were ahead", async () => {
    const source = JournalRing.formed();
    source.pass(3_600_000);
    await source.on(1).later({ line: "timer", ms: 1000 });
    const ring = JournalRing.formed();
    await ring.admin(1).restore(await backUp(source, 1));
    ring.run(1250);
    await expectLines(ring, ["timer"]);
  });
});

describe("a service that is waiting", () => {
  /** Node 1 is gone, and node 2 has lost its disk. */
  async function waitingForNode1(): Promise<JournalRing> {
    const ring = JournalRing.formed();
    await ring.on(1).add("old");
    ring.start(2, { hasLostDisk: true });
    ring.form(2, 3);
    expect(ring.status(2, "state")).toBe("waiting");
    return ring;
  }

  it("says what a forced start would lose, and continues only when it is forced", async () => {
    const ring = await waitingForNode1();
    const admin = ring.admin(2);
    const forecast = await admin.forecast();
    expect(forecast).toMatchObject({ absentNodeIds: [1], remainder: { nodeId: 3 } });
    expect(ring.status(2, "state")).toBe("waiting");
    await admin.force(forecast);
    await expectLines(ring, ["old"], [2, 3]);
    expect(lossReports(ring).join()).toContain(forecast.loss);
    await expect(admin.forecast()).rejects.toThrow("nothing to force");
  });

  it("is not forced by a forecast of other members, or without quorum", async () => {
    const ring = await waitingForNode1();
    const forecast = await ring.admin(2).forecast();
    ring.start(3, { hasLostDisk: true });
    ring.form(2, 3);
    await expect(ring.admin(2).force(forecast)).rejects.toThrow("members have changed");
    ring.form(2);
    await expect(ring.admin(2).forecast()).rejects.toThrow("would not help. The cluster is not quorate");
  });

  it("serves from a backup without serving from its old state first", async () => {
    const ring = await waitingForNode1();
    const backup = await backupWith(["new"]);
    await expect(ring.admin(2).restore(backup)).rejects.toMatchObject({
      code: "CS_ERR_TRY_AGAIN",
      cause: "The restore is waiting for node 1. To restore without those nodes, add --force.",
    });
    const firstAnswer = ring.on(3).all();
    await ring.admin(2).restore(backup, REPLACE);
    expect(await firstAnswer).toEqual(["new"]);
    expect(keptFiles(ring, 3)).toHaveLength(1);
    ring.form(1, 2, 3);
    await expectLines(ring, ["new"]);
  });

  it("stays forced in the later rounds of its ring, also without a majority", async () => {
    const ring = JournalRing.formed();
    ring.isQuorate = () => true;
    ring.form(3);
    await ring.admin(3).restore(await backupWith(["new"]), REPLACE);
    ring.forge(3, { type: "nextRound" });
    await expectLines(ring, ["new"], [3]);
  });

  it("keeps waiting if the restore is interrupted", async () => {
    const ring = await waitingForNode1();
    const admin = beginRestore(ring, 2, await backupWith(["new"]));
    while (ring.messages(2, "piece").length === 0) ring.step();
    ring.stall(2, "prepare");
    ring.stall(3, "prepare");
    ring.settle();
    ring.form(2, 3);
    ring.resume(2);
    ring.resume(3);
    expect(ring.status(3, "state")).toBe("waiting");
    expect(lastAnswer(admin).error).toBe(csErrorCode("CS_ERR_LIBRARY"));
  });

  it("takes a backup in place of the files of another cluster identity", async () => {
    const ring = new JournalRing();
    for (const nodeId of ring.nodeIds) {
      ring.node(nodeId).storage = movedDisk(nodeId);
      ring.start(nodeId);
    }
    ring.form(1, 2, 3);
    await expect(ring.admin(1).restore(await backupWith([]))).rejects.toMatchObject({ code: "CS_ERR_EXIST" });
    await ring.admin(1).restore(await backupWith(["new"]), REPLACE);
    await startAgain(ring, [1, 2, 3]);
    await expectLines(ring, ["new"]);
  });
});

it.each([
  [0, true],
  [1000, true],
  [1001, false],
])("lets the user %i read, restore and force a node of the user 1000: %s", (uid, isAllowed) => {
  const ring = JournalRing.formed();
  ring.node(1).ownerUid = 1000;
  const admin = Object.assign(new TestClient(ring.node(1).engines[0]!), {
    credentials: { uid, gid: 0, pid: 1 },
  });
  for (const request of [
    { type: "read" },
    { type: "resetTime", isDryRun: true },
    { type: "write", text: "a" },
    { type: "restore", version: 1, timeMs: 0, hasTimers: false, replacesData: true, isDryRun: true },
    { type: "force", forecastId: null },
    { type: "journals", isLocal: false },
    { type: "readJournal", file: 0, offset: 0, length: 1 },
    { type: "export", path: null, isLocal: false },
    { type: "export", path: ["lines"], isLocal: true },
  ]) {
    send(admin, request);
    ring.settle();
    expect(lastAnswer(admin).error !== csErrorCode("CS_ERR_ACCESS"), request.type).toBe(isAllowed);
  }
});
