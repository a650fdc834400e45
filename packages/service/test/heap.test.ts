import { TestClient } from "@corosync/engine/testing";
import { csErrorCode } from "@corosync/ipc/internal";
import { describe, expect, it, vi } from "vitest";
import { readBackup, StateMachine } from "../src/internal.ts";
import { backupWith, lastAnswer, send } from "./backup-steps.ts";
import { command } from "./direct-calls.ts";
import { ignoringCallers, JournalRing, journal } from "./journal-ring.ts";
import { expectLines, KINDS } from "./recovery-steps.ts";

const statusOf = (ring: JournalRing) => ring.node(1).engines[0]!.status!();

/** Takes a backup on a node, and expects that another cluster gets these lines from it. Returns its `isJournal`. */
async function expectBackup(ring: JournalRing, nodeId: number, lines: unknown[]): Promise<true | undefined> {
  const { bytes, isJournal } = await ring.admin(nodeId).backup();
  const target = JournalRing.formed(ring.service, [1]);
  await target.admin(1).restore(await readBackup(bytes));
  await expectLines(target, lines);
  return isJournal;
}

/** Kills the processes of some nodes, and kills their next processes while those load the journal. */
function failToLoad(ring: JournalRing, nodeIds: number[]): void {
  for (const nodeId of nodeIds) ring.killProcess(nodeId);
  for (const nodeId of nodeIds) ring.stall(nodeId, "read");
  ring.pass(250);
  for (const nodeId of nodeIds) ring.killProcess(nodeId);
}

it("the heap is in the status, and is a problem from three quarters on, until it is below 70 %", () => {
  const ring = JournalRing.formed();
  const kindsAt = (share: number) => {
    ring.reportHeap(1, share);
    return statusOf(ring).problems.map(({ kind }) => kind);
  };
  expect([0.74, 0.76, 0.71, 0.5].map(kindsAt)).toEqual([[], ["heap"], ["heap"], []]);
  expect(statusOf(ring)).toMatchObject({ heapBytes: 50 * 2 ** 20, heapLimitBytes: 100 * 2 ** 20 });
});

describe.each(KINDS)("a backup $kind", ({ service }) => {
  it("needs nothing of a heap that is nearly full", async () => {
    const ring = JournalRing.formed(service);
    await ring.on(2).add("a");
    ring.reportHeap(1, 0.85);
    expect(await expectBackup(ring, 1, ["a"])).toBeUndefined();
    ring.reportHeap(1, 0.95);
    ring.stall(1, "write");
    expect(await expectBackup(ring, 1, ["a"])).toBe(true);
  });

  it("works while no node can load the state", async () => {
    const ring = JournalRing.formed(ignoringCallers(service));
    await ring.on(2).add("a");
    failToLoad(ring, ring.nodeIds);
    expect(await expectBackup(ring, 3, ["a"])).toBe(true);
    ring.run(1000);
    expect(await expectBackup(ring, 3, ["a"])).toBeUndefined();
  });
});

it("a node that cannot load the state gives no backup that lacks acknowledged commands", async () => {
  const ring = JournalRing.formed();
  failToLoad(ring, [3]);
  await ring.on(1).add("a");
  await expect(ring.admin(3).backup()).rejects.toThrow("Run the command on node 1");
});

describe("a backup that is being read", () => {
  const LINES = Array.from({ length: 10 }, (_, at) => `${at}`.repeat(100));

  /** Returns a ring whose node 1 has taken one slice of a backup, and pauses before each further slice. */
  async function begin() {
    const ring = JournalRing.formed(journal(), [1, 2, 3], { sliceCharacters: 100 });
    for (const line of LINES) command(ring, 1, "add", line);
    ring.stall(1, "write");
    const backup = ring.admin(1).backup();
    await ring.settleUntil(() => ring.isStalled(1));
    ring.resume(1, "write");
    return { ring, bytes: (await backup).bytes };
  }

  it("shows its moment although commands and rounds follow", async () => {
    const { ring, bytes } = await begin();
    const removed = command(ring, 1, "removeLast");
    ring.resume(1, "write");
    expect([removed(), ring.isStalled(1)]).toEqual([undefined, true]);
    ring.form(1, 2);
    ring.resume(1);
    const target = JournalRing.formed();
    await target.admin(1).restore(await readBackup(bytes));
    await expectLines(target, LINES);
  });

  it("fails, and can be repeated, if the node takes another state", async () => {
    const { ring, bytes } = await begin();
    ring.form(2, 3);
    command(ring, 2, "add", "missed");
    ring.form(1, 2, 3);
    for (let count = 0; count < 4; count++) ring.resume(1, "write");
    ring.resume(1);
    await expect(readBackup(bytes)).rejects.toMatchObject({ code: "CS_ERR_TRY_AGAIN" });
  });

  it("fails if the process ends", async () => {
    const { ring, bytes } = await begin();
    ring.killProcess(1);
    await expect(readBackup(bytes)).rejects.toThrow("The service's process has ended");
  });

  it("is released when its connection closes", () => {
    const ring = JournalRing.formed(journal(), [1], { sliceCharacters: 1 });
    const admin = new TestClient(ring.node(1).engines[0]!);
    ring.stall(1, "write");
    send(admin, { type: "export", path: null, isLocal: false });
    ring.settle();
    admin.close();
    using run = vi.spyOn(StateMachine.prototype, "run");
    ring.resume(1);
    expect(run.mock.calls.map(([{ type }]) => type)).toEqual(["write", "release"]);
    expect(lastAnswer(admin).error).toBe(csErrorCode("CS_ERR_TRY_AGAIN"));
  });
});

it("a backup is tried without the serving state machine", async () => {
  const ring = JournalRing.formed();
  const { lines, ...backup } = await backupWith(["a"]);
  ring.stall(1, "read");
  await expect(ring.admin(1).restore({ ...backup, lines: ["AAAA"] })).rejects.toThrow(
    "cannot load the backup",
  );
  expect(ring.isStalled(1)).toBe(false);
});
