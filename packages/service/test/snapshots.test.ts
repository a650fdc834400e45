import { describe, expect, it, vi } from "vitest";
import { Journal } from "../src/journal/journal.ts";
import { command, MEGABYTE, query } from "./direct-calls.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";
import { failSnapshots, startAgain } from "./recovery-steps.ts";

/** A snapshot is due when a small journal has grown by this much. JSON allows the spaces before an entry. */
const PADDING = " ".repeat(8 * 2 ** 20);

/**
 * Adds the line "large" with an entry that is so large on these nodes that their snapshots are due.
 *
 * @param pausing the nodes that then pause at the beginning of their snapshots
 */
function addLargeEntry(ring: JournalRing, nodeIds = ring.nodeIds, pausing: number[] = []): void {
  const { append } = Journal.prototype;
  for (const nodeId of nodeIds) ring.stall(nodeId, "command");
  command(ring, nodeIds[0]!, "add", "large");
  for (const nodeId of nodeIds) {
    using spy = vi.spyOn(Journal.prototype, "append");
    spy.mockImplementationOnce(function (this: Journal, entry, ...rest) {
      append.call(this, PADDING + entry, ...rest);
    });
    ring.resume(nodeId, pausing.includes(nodeId) ? "write" : undefined);
  }
  keepBusy(ring, nodeIds.at(-1)!);
}

/** Sends some commands, because a member asks for its turn only when it has seen the other members keep up. */
function keepBusy(ring: JournalRing, nodeId: number): void {
  for (let count = 0; count < 6; count++) command(ring, nodeId, "context");
}

/** Leaves node 1 at the beginning of its snapshot. */
function pauseInSnapshot(ring: JournalRing): void {
  addLargeEntry(ring, [1], [1]);
  expect(ring.isStalled(1)).toBe(true);
}

/** Returns a function that counts how often each node has replaced its journal since this call. */
function countSnapshots(ring: JournalRing): () => number[] {
  const spies = ring.nodeIds.map((nodeId) => vi.spyOn(ring.disk(nodeId).journal, "replace"));
  return () => spies.map(({ mock }) => mock.calls.length);
}

function linesAfterCrash(ring: JournalRing, nodeId: number): unknown[] {
  ring.start(nodeId);
  expect(ring.errors(nodeId)).toEqual([]);
  return ring.linesOf(nodeId);
}

/** Sends commands until the journals have grown by more than 8 MiB. */
function growJournals(ring: JournalRing): void {
  for (let count = 0; count < 9; count++) expect(command(ring, 2, "cancel", MEGABYTE)()).toBe(false);
}

describe("a snapshot", () => {
  it("replaces a journal that has grown, and later commands are appended to it", () => {
    const ring = JournalRing.formed(journal(), [2]);
    command(ring, 2, "add", "before");
    growJournals(ring);
    // The only node postpones its snapshot until the snapshot is overdue.
    growJournals(ring);
    command(ring, 2, "add", "after");
    expect(ring.disk(2).journal.bytes!.length).toBeLessThan(3 * MEGABYTE.length);
    expect(linesAfterCrash(ring, 2)).toEqual(["before", "after"]);
  });

  it.each([journal(), journal({ merge: concatenate })])(
    "is taken by one member at a time, while the other members serve (%#)",
    (service) => {
      const ring = JournalRing.formed(service);
      const snapshots = countSnapshots(ring);
      addLargeEntry(ring, ring.nodeIds, ring.nodeIds);
      const turns: number[] = [];
      for (const count of [1, 2, 3]) {
        const pausing = ring.nodeIds.filter((nodeId) => ring.isStalled(nodeId));
        expect(pausing).toHaveLength(1);
        const [nodeId] = pausing as [number];
        turns.push(nodeId);
        expect(command(ring, (nodeId % 3) + 1, "add", count)()).toBe(count + 1);
        ring.resume(nodeId);
        keepBusy(ring, nodeId);
      }
      expect([turns.sort(), snapshots()]).toEqual([ring.nodeIds, [1, 1, 1]]);
      for (const nodeId of ring.nodeIds) expect(linesAfterCrash(ring, nodeId)).toEqual(["large", 1, 2, 3]);
    },
  );

  it("waits while a node is receiving the state", () => {
    const ring = JournalRing.formed(journal(), [1, 2, 3, 4, 5]);
    ring.start(5, { hasLostDisk: true });
    ring.stall(5, "prepare");
    ring.form(...ring.nodeIds);
    const snapshots = countSnapshots(ring);
    addLargeEntry(ring, [1]);
    expect(snapshots()[0]).toBe(0);
    ring.resume(5);
    keepBusy(ring, 1);
    expect(snapshots()[0]).toBe(1);
  });

  it("waits until it is overdue if the majority needs its node", () => {
    const ring = JournalRing.formed();
    ring.form(1, 2);
    const snapshots = countSnapshots(ring);
    addLargeEntry(ring, [1]);
    expect(snapshots()).toEqual([0, 0, 0]);
    addLargeEntry(ring, [1]);
    expect(snapshots()).toEqual([1, 0, 0]);
  });

  it("does not pause the majority that is left beside a stalled disk", () => {
    const ring = JournalRing.formed();
    ring.disk(3).stall();
    addLargeEntry(ring, [1], [1]);
    expect(command(ring, 2, "add", "line")()).toBe(2);
  });

  it("passes the turn on when its node's process is killed, and loses nothing", () => {
    const ring = JournalRing.formed();
    const snapshots = countSnapshots(ring);
    pauseInSnapshot(ring);
    addLargeEntry(ring, [2, 3]);
    expect(snapshots()).toEqual([0, 0, 0]);
    ring.killProcess(1);
    ring.pass(250);
    keepBusy(ring, 2);
    expect([snapshots().slice(1), query(ring, 1, "all")()]).toEqual([
      [1, 1],
      ["large", "large"],
    ]);
  });
});

describe("a snapshot that fails loses nothing", () => {
  it("if the disk has no room for it, and is not repeated at once", () => {
    const ring = JournalRing.formed();
    const replace = vi.spyOn(ring.disk(1).journal, "replace");
    replace.mockImplementation((_chunks, done) => done(new Error("ENOSPC")));
    addLargeEntry(ring);
    expect(command(ring, 1, "add", "after")()).toBe(2);
    expect(replace).toHaveBeenCalledTimes(1);
    expect(ring.node(1).log.at(-1)).toContain("A snapshot cannot be written");
    expect(linesAfterCrash(ring, 1)).toEqual(["large", "after"]);
  });

  it("if the state cannot be serialized", () => {
    const ring = JournalRing.formed();
    const snapshots = countSnapshots(ring);
    failSnapshots();
    addLargeEntry(ring);
    expect([command(ring, 1, "add", "after")(), snapshots()]).toEqual([2, [0, 0, 0]]);
    expect(linesAfterCrash(ring, 1)).toEqual(["large", "after"]);
  });

  it("if a new ring cancels it", () => {
    const ring = JournalRing.formed();
    pauseInSnapshot(ring);
    ring.form(1, 2, 3);
    ring.resume(1);
    expect(command(ring, 1, "add", "after")()).toBe(2);
    expect(linesAfterCrash(ring, 1)).toEqual(["large", "after"]);
  });

  it("if its node crashes before the disk has it", () => {
    const ring = JournalRing.formed();
    pauseInSnapshot(ring);
    ring.disk(1).stall();
    ring.resume(1);
    expect(linesAfterCrash(ring, 1)).toEqual(["large"]);
  });
});

describe("change records that compress well count with their full size", () => {
  /** Each call has a record of 3 MiB, of which the journal stores 20 KB. A single node takes its snapshot at 16 MiB. */
  function withLargeRecords(): JournalRing {
    const { definition } = journal();
    const add = (state: object, digit: number) =>
      void Object.assign(state, { text: `${digit}`.repeat(3 * 2 ** 20) });
    const commands = { ...definition.commands, add };
    return JournalRing.formed({ definition: { ...definition, commands } } as never, [1]);
  }

  it.each([false, true])("also across a restart: %s", async (restarts) => {
    const ring = withLargeRecords();
    const replace = vi.spyOn(ring.disk(1).journal, "replace");
    for (const digit of [1, 2, 3]) command(ring, 1, "add", digit);
    if (restarts) await startAgain(ring, [1]);
    expect(replace).not.toHaveBeenCalled();
    for (const digit of [4, 5, 6]) command(ring, 1, "add", digit);
    expect(replace).toHaveBeenCalledOnce();
  });
});
