import { createHash } from "node:crypto";
import { describe, expect, it } from "vitest";
import { command, resumeDisk, UNANSWERED } from "./direct-calls.ts";
import { JournalRing, type journal } from "./journal-ring.ts";
import { changeStorage, crash, expectLines, KINDS, lossReports, startAgain } from "./recovery-steps.ts";
import { TestDisk } from "./test-disk.ts";

async function watchedRing(service?: ReturnType<typeof journal>): Promise<JournalRing> {
  const ring = new JournalRing(service);
  for (const nodeId of ring.nodeIds) ring.start(nodeId, { disk: new TestDisk(true) });
  ring.form(1, 2, 3);
  await ring.on(1).add("first");
  ring.run(3000);
  return ring;
}

function purge(ring: JournalRing, nodeIds = ring.nodeIds): void {
  for (const nodeId of nodeIds) ring.disk(nodeId).purge();
}

/** Restarts the process of node 1, which then pauses before a task of loading the journal. */
function restartUntil(ring: JournalRing, task: "ping" | "prepare"): void {
  ring.killProcess(1);
  ring.stall(1, task);
  while (!ring.isStalled(1)) ring.pass(250);
}

describe.each(KINDS)("files that are deleted under a service $kind", ({ service }) => {
  it("are reported and written again within a second", async () => {
    const ring = await watchedRing(service);
    purge(ring);
    ring.run(1000);
    expect(ring.status(2, "problem")).toContain("has removed or replaced journal and journal.journal");
    await startAgain(ring, ring.nodeIds);
    await expectLines(ring, ["first"]);
    expect(lossReports(ring)).toEqual([]);
  });

  it("fail no call", async () => {
    const ring = await watchedRing(service);
    purge(ring);
    expect(await ring.on(1).add("second")).toBe(2);
    await startAgain(ring, ring.nodeIds);
    await expectLines(ring, ["first", "second"]);
  });

  it("store no entry until they have been written again", async () => {
    const ring = await watchedRing(service);
    purge(ring, [1, 2]);
    for (const nodeId of [1, 2]) ring.stall(nodeId, "write");
    const answer = command(ring, 1, "add", "second");
    ring.run(1000);
    expect(answer()).toBe(UNANSWERED);
    ring.resume(1);
    expect(answer()).toBe(2);
  });

  it("store no entry until an append has synced the name of the new journal", async () => {
    const ring = await watchedRing(service);
    purge(ring);
    // The second name and the replacement are the first two writes after the failed append.
    for (const nodeId of ring.nodeIds) ring.disk(nodeId).stallAfter(3);
    const answer = command(ring, 1, "add", "second");
    ring.run(1000);
    expect(ring.disk(1).journal.bytes).not.toBeNull();
    expect(answer()).toBe(UNANSWERED);
    for (const nodeId of ring.nodeIds) resumeDisk(ring, nodeId);
    expect(answer()).toBe(2);
  });

  it("are written again before a clean stop", async () => {
    const ring = await watchedRing(service);
    purge(ring);
    await ring.stop(1, 2, 3);
    await startAgain(ring, ring.nodeIds);
    await expectLines(ring, ["first"]);
  });

  it("are fetched from the other nodes if the process dies first", async () => {
    const ring = await watchedRing(service);
    purge(ring, [3]);
    ring.stall(3, "write");
    await ring.on(1).add("second");
    ring.killProcess(3);
    ring.run(1000);
    expect(await ring.on(3).add("third")).toBe(3);
    await startAgain(ring, ring.nodeIds);
    await expectLines(ring, ["first", "second", "third"]);
  });
});

it("a node that is waiting for quorum writes its deleted files again", async () => {
  const ring = await watchedRing();
  await startAgain(ring, [1], "waiting");
  purge(ring, [1]);
  ring.run(1000);
  await startAgain(ring, [1, 2]);
  await expectLines(ring, ["first"], [1, 2]);
});

it("a node that is loading a transferred state writes that state again, and not its old one", async () => {
  const ring = await watchedRing();
  ring.form(3);
  ring.form(1, 2);
  await ring.on(1).add("second");
  ring.stall(3, "prepare");
  ring.form(1, 2, 3);
  purge(ring, [3]);
  ring.run(1000);
  ring.resume(3);
  ring.start(3);
  expect(ring.linesOf(3)).toEqual(["first", "second"]);
});

it("a node that has read its journal, but has no state yet, writes its deleted files again", async () => {
  const ring = await watchedRing();
  await startAgain(ring, [1], "waiting");
  restartUntil(ring, "prepare");
  purge(ring, [1]);
  ring.run(1000);
  ring.resume(1);
  await startAgain(ring, [1, 2]);
  await expectLines(ring, ["first"], [1, 2]);
});

it("a journal that is deleted while it is being read does not pass for the whole state", async () => {
  const ring = await watchedRing();
  ring.form(3);
  ring.form(1, 2);
  // This line does not compress, so it ends beyond the first portion that is read.
  const line = createHash("shake256", { outputLength: 400_000 }).digest("base64");
  await ring.on(1).add(line);
  ring.form(1);
  ring.form(2);
  restartUntil(ring, "ping");
  purge(ring, [1]);
  ring.resume(1);
  ring.run(5000);
  ring.form(1, 3);
  expect(ring.status(1, "state")).toBe("waiting");
  ring.form(1, 2, 3);
  await expectLines(ring, ["first", line]);
});

it("a file that has taken the journal's place is kept", async () => {
  const ring = await watchedRing();
  purge(ring, [1]);
  ring.disk(1).journal.replace([Uint8Array.of(1)], () => undefined);
  ring.run(1000);
  expect(ring.disk(1).journal.setAsideCount).toBe(1);
});

it("a restarted node writes its last line again before it stores more, even if that fails at first", async () => {
  const ring = JournalRing.formed(undefined, [1]);
  await ring.on(1).add("maybe only in the cache");
  const before = Buffer.from(ring.disk(1).journal.bytes!);
  const lastLineAt = before.lastIndexOf("\n", -2) + 1;
  const rewritten: unknown[] = [];
  ring.disk(1).error = new Error("EIO");
  changeStorage(ring, 1, ({ journal: file }) => ({
    journal: {
      ...file,
      rewrite(offset, bytes, done) {
        rewritten.push([offset, Buffer.from(bytes), ring.disk(1).journal.bytes!.length]);
        file.rewrite(offset, bytes, done);
      },
    },
  }));
  ring.disk(1).error = null;
  ring.run(2000);
  expect(await ring.on(1).add("next")).toBe(2);
  expect(rewritten).toEqual(new Array(2).fill([lastLineAt, before.subarray(lastLineAt), before.length]));
});

it("a crash after any write of the repair leaves the state on the other nodes in use", async () => {
  for (let writes = 0; writes < 4; writes++) {
    const ring = await watchedRing();
    purge(ring, [1]);
    ring.disk(1).stallAfter(writes);
    ring.run(1000);
    crash(ring, 1);
    resumeDisk(ring, 1);
    ring.form(1, 2, 3);
    await expectLines(ring, ["first"]);
  }
});
