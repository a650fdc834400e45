import { describe, expect, it, vi } from "vitest";
import { Journal } from "../src/journal/journal.ts";
import { command, MEGABYTE, query } from "./direct-calls.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";
import { failSnapshots, startAgain } from "./recovery-steps.ts";

/** A snapshot is due when a small journal has grown by this much. JSON allows the spaces before an entry. */
const PADDING = " ".repeat(8 * 2 ** 20);
const LINES = Array.from({ length: 20 }, (_, at) => `${at}`.padEnd(100, "x"));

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
}

/** Leaves node 1 at the beginning of its snapshot. */
function pauseInSnapshot(ring: JournalRing): void {
  addLargeEntry(ring, [1], [1]);
  expect(ring.isStalled(1)).toBe(true);
}

/** Lets a node that pauses before each slice take one slice, and then run the tasks that have been waiting. */
const takeSlice = (ring: JournalRing, nodeId: number) => ring.resume(nodeId, "write");

/** Returns a function that counts how often each node has replaced its journal since this call. */
function countSnapshots(ring: JournalRing): () => number[] {
  const spies = ring.nodeIds.map((nodeId) => vi.spyOn(ring.disk(nodeId).journal, "replace"));
  return () => spies.map(({ mock }) => mock.calls.length);
}

/** Returns a ring whose state has 20 lines, each of which fills a slice and a write. */
function withManySlices(nodeIds?: number[]): JournalRing {
  const ring = JournalRing.formed(journal(), nodeIds, { sliceCharacters: 100, portionBytes: 100 });
  for (const line of LINES) command(ring, 1, "add", line);
  return ring;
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
    command(ring, 2, "add", "after");
    expect(ring.disk(2).journal.bytes!.length).toBeLessThan(3 * MEGABYTE.length);
    expect(linesAfterCrash(ring, 2)).toEqual(["before", "after"]);
  });

  it("lets the only node answer between its slices, and the new journal has those commands", () => {
    const ring = withManySlices([1]);
    const snapshots = countSnapshots(ring);
    pauseInSnapshot(ring);
    const added: number[] = [];
    while (ring.isStalled(1)) {
      const answer = command(ring, 1, "add", added.length);
      takeSlice(ring, 1);
      expect(answer()).toBe(LINES.length + 1 + added.push(added.length));
    }
    expect(added.length).toBeGreaterThan(5);
    expect(snapshots()).toEqual([1]);
    expect(linesAfterCrash(ring, 1)).toEqual([...LINES, "large", ...added]);
  });

  it("goes to the disk while its slices are produced", () => {
    const ring = withManySlices([1]);
    pauseInSnapshot(ring);
    const stage = vi.spyOn(ring.disk(1).journal, "stage");
    for (let count = 0; count < 10; count++) takeSlice(ring, 1);
    expect(ring.isStalled(1)).toBe(true);
    expect(stage.mock.calls.length).toBeGreaterThan(2);
  });

  it("takes more slices in each step when the journal grows faster", () => {
    const ring = withManySlices([1]);
    pauseInSnapshot(ring);
    command(ring, 1, "cancel", "x".repeat(10_000));
    for (let count = 0; count < 3; count++) takeSlice(ring, 1);
    expect(ring.isStalled(1)).toBe(false);
  });

  it("ends although the disk gets more new batches than one portion in each step", () => {
    const ring = withManySlices([1]);
    const snapshots = countSnapshots(ring);
    pauseInSnapshot(ring);
    ring.disk(1).stall();
    ring.resume(1);
    for (let step = 0; step < 200 && snapshots()[0] === 0; step++) {
      command(ring, 1, "cancel", "x".repeat(1000));
      ring.disk(1).finishWrite();
      ring.settle();
    }
    expect(snapshots()).toEqual([1]);
  });

  it.each([journal(), journal({ merge: concatenate })])("is taken by all members at once (%#)", (service) => {
    const ring = JournalRing.formed(service);
    const snapshots = countSnapshots(ring);
    addLargeEntry(ring, ring.nodeIds, ring.nodeIds);
    expect(ring.nodeIds.filter((nodeId) => ring.isStalled(nodeId))).toEqual(ring.nodeIds);
    for (const nodeId of ring.nodeIds) ring.resume(nodeId);
    expect(snapshots()).toEqual([1, 1, 1]);
    for (const nodeId of ring.nodeIds) expect(linesAfterCrash(ring, nodeId)).toEqual(["large"]);
  });

  it("continues across a membership change", () => {
    const ring = withManySlices();
    const snapshots = countSnapshots(ring);
    pauseInSnapshot(ring);
    takeSlice(ring, 1);
    ring.form(1, 2);
    ring.resume(1);
    command(ring, 1, "add", "after");
    expect(snapshots()).toEqual([1, 0, 0]);
    expect(linesAfterCrash(ring, 1)).toEqual([...LINES, "large", "after"]);
  });

  it("does not replace the journal while another node is receiving it", () => {
    const ring = withManySlices();
    const snapshots = countSnapshots(ring);
    pauseInSnapshot(ring);
    ring.start(3, { hasLostDisk: true });
    ring.form(1, 2, 3);
    ring.node(1).room = 2;
    takeSlice(ring, 1);
    ring.resume(1);
    expect(snapshots()[0]).toBe(0);
    ring.node(1).room = Number.POSITIVE_INFINITY;
    ring.settle();
    expect([snapshots()[0], query(ring, 3, "count")()]).toEqual([1, LINES.length + 1]);
  });

  it("is due earlier when the heap has little room for loading the batches", () => {
    const ring = JournalRing.formed(journal(), [1]);
    const snapshots = countSnapshots(ring);
    for (const [share, count] of [
      [0.5, 0],
      [0.88, 1],
    ]) {
      ring.reportHeap(1, share!);
      command(ring, 1, "cancel", MEGABYTE);
      expect(snapshots()).toEqual([count]);
    }
  });

  it("keeps a journal that could not be read once, and replaces it all the same", () => {
    const ring = JournalRing.formed();
    command(ring, 1, "add", "before");
    vi.spyOn(ring.disk(3).journal, "read").mockImplementationOnce((_offset, _length, done) =>
      done(new Error("EIO")),
    );
    ring.start(3);
    ring.killProcess(3);
    ring.pass(250);
    ring.form(1, 2, 3);
    const snapshots = countSnapshots(ring);
    addLargeEntry(ring);
    expect([snapshots(), ring.disk(3).journal.setAsideCount]).toEqual([[1, 1, 1], 1]);
  });

  it("is not begun while the heap is nearly full", () => {
    const ring = JournalRing.formed(journal(), [1]);
    const snapshots = countSnapshots(ring);
    ring.reportHeap(1, 0.95);
    addLargeEntry(ring);
    expect(snapshots()).toEqual([0]);
    ring.reportHeap(1, 0.8);
    command(ring, 1, "add", "after");
    expect(snapshots()).toEqual([1]);
  });
});

it("a full disk first costs the previous journal and an unfinished snapshot", () => {
  const ring = withManySlices([1]);
  const disk = ring.disk(1);
  addLargeEntry(ring);
  pauseInSnapshot(ring);
  for (let count = 0; count < 5; count++) takeSlice(ring, 1);
  expect([disk.journal.previous !== null, disk.journal.hasStaged]).toEqual([true, true]);
  disk.error = new Error("ENOSPC");
  command(ring, 1, "add", "after");
  ring.resume(1);
  ring.pass(250);
  expect([disk.journal.previous !== null, disk.journal.hasStaged]).toEqual([false, false]);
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

  it("and makes room for the next attempt", () => {
    const ring = JournalRing.formed(journal(), [1]);
    const file = ring.disk(1).journal;
    addLargeEntry(ring);
    expect(file.previous).not.toBeNull();
    vi.spyOn(file, "stage").mockImplementationOnce((_offset, _bytes, done) => done(new Error("ENOSPC")));
    addLargeEntry(ring);
    expect(file.previous).toBeNull();
  });

  it("if the state cannot be serialized", () => {
    const ring = JournalRing.formed();
    const snapshots = countSnapshots(ring);
    failSnapshots();
    addLargeEntry(ring);
    expect([command(ring, 1, "add", "after")(), snapshots()]).toEqual([2, [0, 0, 0]]);
    expect(linesAfterCrash(ring, 1)).toEqual(["large", "after"]);
  });

  it("if something removes its file", () => {
    const ring = withManySlices([1]);
    pauseInSnapshot(ring);
    for (let count = 0; count < 5; count++) takeSlice(ring, 1);
    ring.disk(1).journal.discard("staged", () => undefined);
    ring.resume(1);
    expect(ring.node(1).log.at(-1)).toContain("something has removed the new file");
    expect(linesAfterCrash(ring, 1)).toEqual([...LINES, "large"]);
  });

  it("if its node's process is killed", () => {
    const ring = JournalRing.formed();
    pauseInSnapshot(ring);
    ring.killProcess(1);
    ring.pass(250);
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

  it("and leaves no file after a crash", () => {
    const ring = withManySlices([1]);
    pauseInSnapshot(ring);
    for (let count = 0; count < 5; count++) takeSlice(ring, 1);
    expect(ring.disk(1).journal.hasStaged).toBe(true);
    ring.start(1);
    expect(ring.disk(1).journal.hasStaged).toBe(false);
  });
});

describe("change records that compress well count with their full size", () => {
  /** Each call has a record of 3 MiB, of which the journal stores 20 KB. */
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
    for (const digit of [1, 2]) command(ring, 1, "add", digit);
    if (restarts) await startAgain(ring, [1]);
    expect(replace).not.toHaveBeenCalled();
    command(ring, 1, "add", 3);
    expect(replace).toHaveBeenCalledOnce();
  });
});
