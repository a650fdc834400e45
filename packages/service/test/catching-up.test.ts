import { createHash } from "node:crypto";
import { describe, expect, it, vi } from "vitest";
import { readBackup } from "../src/internal.ts";
import type { PortionEnd } from "../src/protocol/messages.ts";
import type { Sizes } from "../src/protocol/sizes.ts";
import { backUp } from "./backup-steps.ts";
import { command, query } from "./direct-calls.ts";
import { type Journal, JournalRing, journal, marking } from "./journal-ring.ts";
import { crash, expectLines, KINDS, keptFiles, lossReports } from "./recovery-steps.ts";
import { TestDisk } from "./test-disk.ts";

const SMALL: Partial<Sizes> = { sliceCharacters: 1000, portionBytes: 2000 };
/** A line that cannot be compressed. */
const lineOf = (at: number) => createHash("shake128", { outputLength: 750 }).update(`${at}`).digest("base64");
const linesOf = (count: number, first = 0) => Array.from({ length: count }, (_, at) => lineOf(first + at));

function add(ring: JournalRing, lines: readonly unknown[]): void {
  for (const line of lines) command(ring, 1, "add", line);
}

/** Returns a ring whose node 3 has been killed after the lines `before`, and has missed the lines `missed`. */
function withAbsentNode(
  before: unknown[],
  missed: unknown[],
  service = journal(),
  sizes = SMALL,
): JournalRing {
  const ring = JournalRing.formed(service, [1, 2, 3], sizes);
  add(ring, before);
  ring.start(3);
  ring.form(1, 2);
  add(ring, missed);
  return ring;
}

/** What each transfer in the present ring has consisted of. */
const transfers = (ring: JournalRing) =>
  ring.messages(1, "portion").flatMap(({ message }) => (message as PortionEnd).begins ?? []);

function sentBytes(ring: JournalRing): number {
  // A piece that was still queued when its ring ended is sent in the next ring, and ignored there.
  const present = ring.messages(1, "announcement").at(-1)!.ring;
  const pieces = ring.messages(1, "piece").filter((each) => each.ring === present);
  return pieces.reduce((sum, { message }) => sum + ("text" in message ? message.text.length : 0), 0);
}

/** Forms a ring in which the sender stops after some portions. Returns the number of bytes that it has sent. */
function interruptedTransfer(ring: JournalRing): number {
  ring.stall(3, "reset");
  ring.form(1, 2, 3);
  ring.node(1).room = 16;
  ring.resume(3);
  expect(ring.status(3, "state")).toBe("joining");
  ring.node(1).room = Number.POSITIVE_INFINITY;
  return sentBytes(ring);
}

function expectOnDisk(ring: JournalRing, nodeId: number, lines: unknown[]): void {
  ring.start(nodeId);
  expect(ring.linesOf(nodeId)).toEqual(lines);
  expect(ring.errors(nodeId)).toEqual([]);
}

describe.each(KINDS)("a node whose copy is a prefix, $kind", ({ service }) => {
  it("receives only the later entries, and appends them to its journal", async () => {
    const ring = withAbsentNode(linesOf(20), ["missed"], service);
    const replace = vi.spyOn(ring.disk(3).journal, "replace");
    ring.form(1, 2, 3);
    expect(transfers(ring)).toEqual(["entries"]);
    expect(sentBytes(ring)).toBeLessThan(2000);
    add(ring, ["after"]);
    await expectLines(ring, [...linesOf(20), "missed", "after"]);
    expect(replace).not.toHaveBeenCalled();
    expectOnDisk(ring, 3, [...linesOf(20), "missed", "after"]);
  });

  it("receives the entries of several rounds", async () => {
    const ring = withAbsentNode(["a"], ["b"], service);
    ring.form(1, 2);
    add(ring, ["c"]);
    ring.form(1, 2, 3);
    expect(transfers(ring)).toEqual(["entries"]);
    await expectLines(ring, ["a", "b", "c"]);
  });

  it("has its old copy or the new one if it crashes after any write", async () => {
    const counts = new Set<number>();
    for (let writes = 0, isStalled = true; isStalled; writes++) {
      const ring = withAbsentNode(["a"], linesOf(4), service);
      ring.disk(3).stallAfter(writes);
      ring.form(1, 2, 3);
      isStalled = ring.disk(3).isStalled;
      crash(ring, 3);
      counts.add(ring.linesOf(3).length);
      const target = JournalRing.formed(service, [1]);
      await target.admin(1).restore(await readBackup([ring.disk(3).journal.bytes!]));
      expect(target.linesOf(1)).toEqual(ring.linesOf(3));
      ring.form(1, 2, 3);
      add(ring, ["z"]);
      expect([ring.errors(3), keptFiles(ring, 3), lossReports(ring)]).toEqual([[], [], []]);
      expectOnDisk(ring, 3, ["a", ...linesOf(4), "z"]);
    }
    expect([...counts]).toEqual([1, 5]);
  });
});

describe("the missed entries", () => {
  it("may begin inside a batch", async () => {
    const ring = JournalRing.formed();
    for (const nodeId of [1, 2]) ring.disk(nodeId).stall();
    add(ring, ["a", "b"]);
    ring.disk(3).stall();
    add(ring, ["c"]);
    for (const nodeId of [1, 2]) ring.disk(nodeId).resume();
    crash(ring, 3);
    ring.form(1, 2, 3);
    expect(transfers(ring)).toEqual(["entries"]);
    await expectLines(ring, ["a", "b", "c"]);
  });

  it("are found without reading the sender's whole journal", () => {
    const long = Array.from({ length: 30 }, (_, at) => `${at}`.repeat(30_000));
    const ring = withAbsentNode(long, ["missed"], journal(), {});
    const read = vi.spyOn(ring.disk(1).journal, "read");
    ring.form(1, 2, 3);
    expect(transfers(ring)).toEqual(["entries"]);
    expect(read.mock.calls[0]![0]).toBeGreaterThan(0.7 * ring.disk(1).journal.bytes!.length);
  });

  it("can be passed on by a node that has received them itself", async () => {
    const ring = JournalRing.formed(journal(), [1, 2, 3, 4, 5]);
    ring.start(1);
    ring.form(2, 3, 4, 5);
    command(ring, 2, "add", "a");
    ring.start(5);
    ring.form(2, 3, 4);
    command(ring, 2, "add", "b");
    ring.form(1, 2, 3, 4);
    ring.form(1, 2, 3, 4, 5);
    expect(ring.messages(1, "portion")).toMatchObject([{ sender: 1, message: { begins: "entries" } }]);
    await expectLines(ring, ["a", "b"]);
  });

  it("come before the whole state that another node needs", async () => {
    const ring = JournalRing.formed(journal(), [1, 2, 3, 4, 5]);
    ring.form(1, 2, 3);
    add(ring, ["a"]);
    ring.start(4, { hasLostDisk: true });
    ring.form(1, 2, 3, 4, 5);
    expect(ring.messages(1, "portion").map(({ message }) => (message as PortionEnd).to)).toEqual([[5], [4]]);
    await expectLines(ring, ["a"]);
  });

  it("are followed by the whole state if they change a sealed object in a way that cannot be repeated", async () => {
    const grow = ({ lines }: Journal) => {
      if (lines.length === 0) lines.push(Object.preventExtensions({ a: 1, b: 2 }));
      else Reflect.deleteProperty(lines[0] as object, "a");
    };
    const ring = JournalRing.formed(journal({ timerCommands: { grow } }));
    const runGrow = () => {
      command(ring, 1, "later", { line: "grow", ms: 1, command: "grow" });
      ring.pass(1);
    };
    runGrow();
    ring.form(1, 2);
    runGrow();
    ring.form(1, 2, 3);
    expect(transfers(ring)).toEqual(["entries", "state"]);
    await expectLines(ring, [{ b: 2 }]);
    expectOnDisk(ring, 3, [{ b: 2 }]);
  });
});

describe("after the sender's snapshot", () => {
  const sizes = { ...SMALL, batchesBytesMin: 30_000 };
  /** Sends commands that leave the state as it is, until node 1 has taken this many snapshots. */
  function snapshot(ring: JournalRing, count: number): void {
    const replace = vi.spyOn(ring.disk(1).journal, "replace");
    while (replace.mock.calls.length < count) command(ring, 1, "cancel", lineOf(0));
  }

  it.each([
    [1, "entries"],
    [2, "state"],
  ])("number %i, a node receives the %s", async (count, kind) => {
    const ring = withAbsentNode(["a"], ["b"], journal(), sizes);
    snapshot(ring, count);
    add(ring, ["c"]);
    ring.form(1, 2, 3);
    expect(transfers(ring)).toEqual([kind]);
    await expectLines(ring, ["a", "b", "c"]);
  });

  it("a previous journal that has been deleted is no damage", async () => {
    const ring = withAbsentNode(["a"], ["b"], journal(), sizes);
    snapshot(ring, 1);
    ring.disk(1).journal.previous = null;
    ring.form(1, 2, 3);
    expect([transfers(ring), ring.errors(1)]).toEqual([["state"], []]);
    await expectLines(ring, ["a", "b"]);
  });

  it("an interrupted transfer continues in the previous journal", async () => {
    const ring = withAbsentNode([], linesOf(10), journal(), sizes);
    ring.start(3, { hasLostDisk: true });
    interruptedTransfer(ring);
    ring.form(3);
    ring.form(1, 2);
    snapshot(ring, 1);
    add(ring, ["after"]);
    ring.form(1, 2, 3);
    expect(transfers(ring)).toEqual(["rest"]);
    await expectLines(ring, [...linesOf(10), "after"]);
    expectOnDisk(ring, 3, [...linesOf(10), "after"]);
  });
});

describe("a node receives the whole state", () => {
  it("if its last entry has another checksum, although the others have long committed theirs", async () => {
    const ring = JournalRing.formed(marking("right"));
    ring.start(3, { service: marking("wrong") });
    ring.form(1, 2, 3);
    // Nobody hears the report of node 3.
    ring.node(3).room = 0;
    add(ring, ["odd"]);
    ring.start(3);
    ring.form(1, 2);
    add(ring, ["after"]);
    expect(ring.linesOf(3)).toEqual(["odd wrong"]);
    ring.form(1, 2, 3);
    expect(transfers(ring)).toEqual(["state"]);
    await expectLines(ring, ["odd right", "after"]);
  });

  it("if its process has died while it applied the missed entries, as when they exhaust the heap", async () => {
    const ring = withAbsentNode(["a"], ["b"]);
    ring.stall(3, "read");
    ring.form(1, 2, 3);
    ring.killProcess(3);
    ring.pass(250);
    expect(transfers(ring)).toEqual(["entries", "state"]);
    await expectLines(ring, ["a", "b"]);
  });

  it("if a backup has been restored in its absence", async () => {
    const ring = withAbsentNode(["a"], ["b"]);
    await ring.admin(1).restore(await backUp(ring, 1), { replacesData: true });
    ring.form(1, 2, 3);
    expect([transfers(ring), keptFiles(ring, 3).length]).toEqual([["state"], 1]);
  });
});

describe.each([
  ["the whole state", true],
  ["missed entries", false],
])("a transfer of %s", (_, hasLostDisk) => {
  const LINES = ["own", ...linesOf(30)];
  function setUp(sizes = SMALL, service = journal()): JournalRing {
    const ring = withAbsentNode(LINES.slice(0, 1), LINES.slice(1), service, sizes);
    ring.start(3, { hasLostDisk });
    return ring;
  }
  function wholeBytes(): number {
    const ring = setUp();
    ring.form(1, 2, 3);
    return sentBytes(ring);
  }

  it("continues after a membership change", async () => {
    const ring = setUp();
    const firstBytes = interruptedTransfer(ring);
    ring.form(1, 2, 3);
    expect(transfers(ring)).toEqual(["rest"]);
    expect(firstBytes).toBeGreaterThan(5000);
    expect(firstBytes + sentBytes(ring)).toBeLessThan(wholeBytes() + 4000);
    await expectLines(ring, LINES);
    expectOnDisk(ring, 3, LINES);
  });

  it("begins again with another sender", async () => {
    const ring = setUp();
    interruptedTransfer(ring);
    ring.start(1);
    ring.form(1, 2, 3);
    expect(transfers(ring)).toEqual(["state"]);
    await expectLines(ring, LINES);
    expectOnDisk(ring, 3, LINES);
  });

  it("continues in further rounds if the receiver is slower than the ring", async () => {
    const ring = setUp({ ...SMALL, joinBufferBytes: 12_000 });
    ring.stall(3, "read");
    ring.form(1, 2, 3);
    expect(command(ring, 2, "add", "meanwhile")()).toBe(LINES.length + 1);
    ring.resume(3);
    expect(transfers(ring).slice(0, 2)).toEqual([hasLostDisk ? "state" : "entries", "rest"]);
    await expectLines(ring, [...LINES, "meanwhile"]);
    expectOnDisk(ring, 3, [...LINES, "meanwhile"]);
  });

  it("is followed by the commands that the receiver could not hold", async () => {
    const ring = setUp({ ...SMALL, joinBufferBytes: 100_000 });
    ring.stall(3, "prepare");
    ring.form(1, 2, 3);
    command(ring, 2, "cancel", "x".repeat(100_000));
    add(ring, ["dropped"]);
    ring.resume(3);
    expect(transfers(ring).slice(1)).toEqual(["rest"]);
    await expectLines(ring, [...LINES, "dropped"]);
  });

  it("survives the removal of the file that it is written to", async () => {
    const ring = setUp();
    ring.stall(3, "prepare");
    ring.form(1, 2, 3);
    ring.disk(3).journal.discard("staged", () => undefined);
    ring.resume(3);
    await expectLines(ring, LINES);
    expectOnDisk(ring, 3, LINES);
  });
});

it("a node whose journal has disappeared while it was being loaded stores entries again after a transfer", async () => {
  const ring = JournalRing.formed();
  ring.start(3, { disk: new TestDisk(true) });
  ring.form(1, 2, 3);
  add(ring, ["a"]);
  ring.killProcess(3);
  ring.stall(3, "read");
  ring.pass(250);
  ring.disk(3).purge();
  ring.resume(3);
  add(ring, ["b"]);
  await expectLines(ring, ["a", "b"]);
  expectOnDisk(ring, 3, ["a", "b"]);
});

it("a transfer keeps its sender when a node with a lower id joins", async () => {
  const ring = JournalRing.formed(journal(), [1, 2, 3, 4, 5], SMALL);
  ring.start(3, { hasLostDisk: true });
  ring.form(1, 2, 4, 5);
  add(ring, linesOf(30));
  ring.form(1);
  ring.stall(3, "reset");
  ring.form(2, 3, 4, 5);
  ring.node(2).room = 16;
  ring.resume(3);
  ring.node(2).room = Number.POSITIVE_INFINITY;
  ring.form(3);
  ring.form(1, 2, 4, 5);
  ring.form(1, 2, 3, 4, 5);
  expect(ring.messages(1, "portion")[0]).toMatchObject({ sender: 2, message: { begins: "rest" } });
  await expectLines(ring, linesOf(30));
});

describe("a node that has discarded its state for a transfer", () => {
  it("has done so before the first piece", () => {
    const ring = withAbsentNode(["own"], ["missed"]);
    ring.stall(3, "read");
    ring.form(1, 2, 3);
    expect(ring.linesOf(3)).toBeUndefined();
  });

  it("loads its own journal again if it must serve alone", () => {
    const ring = withAbsentNode(["own"], linesOf(30), KINDS[1]!.service);
    interruptedTransfer(ring);
    ring.form(3);
    expect(command(ring, 3, "add", "alone")()).toBe(2);
    expect(query(ring, 3, "all")()).toEqual(["own", "alone"]);
    expectOnDisk(ring, 3, ["own", "alone"]);
  });

  it("gives a backup of its old copy from its journal", async () => {
    const ring = withAbsentNode(["own"], linesOf(30));
    interruptedTransfer(ring);
    ring.form(3);
    const { bytes, isJournal } = await ring.admin(3).backup({ isLocal: true });
    const target = JournalRing.formed();
    await target.admin(1).restore(await readBackup(bytes));
    await expectLines(target, ["own"]);
    expect(isJournal).toBe(true);
  });
});
