import { describe, expect, it } from "vitest";
import { idleHost } from "../../test/idle-host.ts";
import { sampleCopy } from "../../test/sample-copy.ts";
import { TestDisk } from "../../test/test-disk.ts";
import { decompress } from "../protocol/compression.ts";
import { type Batch, isPackedBatches } from "../protocol/transfer-lines.ts";
import { Journal } from "./journal.ts";
import type { PortionReader } from "./journal-view.ts";

type JournalReader = ReturnType<Journal["readForRestore"]>;

const MIB = 2 ** 20;
const FULL = new Error("the disk is full");
const NEW_ROUND = "^";

const sampleHead = (applied = 0) => ({ copy: sampleCopy({ applied }), nowMs: 0 });

/** Opens the journal of a disk. A new disk gets a journal with the snapshot "old". */
function setUp(disk = new TestDisk()) {
  const { node, host } = idleHost();
  const causes: string[] = [];
  /** The numbers of the entries whose `stored` was called. */
  const stored: number[] = [];
  const exists = disk.journal.bytes !== null;
  const journal = new Journal({ ...host, storage: disk.storage() }, exists, (cause) => causes.push(cause));
  if (!exists) journal.replace(["old"], sampleHead());
  let applied = 0;
  let head = sampleHead();
  /** Each round has a copy of its own, whose position advances. */
  const add = (...items: string[]) => {
    for (const text of items) {
      const number = ++applied;
      if (text === NEW_ROUND) head = sampleHead();
      head.copy.applied = number;
      journal.append(JSON.stringify({ text }), head, () => stored.push(number));
    }
  };
  const write = (...items: string[]) => {
    add(...items);
    journal.flush();
  };
  return { node, disk, journal, causes, stored, add, write };
}

/** Reads to the end. Returns the snapshot's lines, and for each batch with entries, the first letters of their texts. */
function readAll(read: JournalReader): { lines: string[]; applied: number } {
  const lines: string[] = [];
  const summaryOf = (json: string) =>
    (JSON.parse(json) as Batch).entries.map((entry) => entry.text![0]).join("");
  for (;;) {
    let portion = new Error("the read has not finished") as Parameters<Parameters<JournalReader>[0]>[0];
    read((result) => {
      portion = result;
    });
    if (portion instanceof Error) throw portion;
    for (const line of portion.lines)
      if (!isPackedBatches(line)) lines.push(line);
      else
        lines.push(
          ...decompress(line.slice(1), 64 * MIB)
            .split("\n")
            .map(summaryOf)
            .filter(Boolean),
        );
    if (portion.head !== null) return { lines, applied: portion.head.copy.applied };
  }
}

/** What a node finds on the disk after a restart. */
const restored = (disk: TestDisk) => readAll(setUp(disk.backUp()).journal.readForRestore());

describe("entries", () => {
  it("are stored only when the disk has answered, and share a write while the disk is busy", () => {
    const { disk, stored, write } = setUp();
    disk.stall();
    for (const text of "abc") write(text);
    expect(stored).toEqual([]);
    disk.resume();
    expect(stored).toEqual([1, 3]);
    expect(restored(disk)).toEqual({ lines: ["old", "a", "bc"], applied: 3 });
  });

  it("begin a new batch with each round, and after 1 MiB", () => {
    const { disk, stored, write } = setUp();
    write("a", NEW_ROUND, "b".repeat(MIB / 2), "c".repeat(MIB / 2), "d");
    expect([restored(disk).lines, stored]).toEqual([
      ["old", "a", "^bc", "d"],
      [1, 4, 5],
    ]);
  });

  it("are written once and in order after a failure", () => {
    const { node, disk, journal, causes, stored, write } = setUp();
    disk.error = FULL;
    for (const text of "abc") write(text);
    node.pass(250);
    expect([stored, causes, journal.isBlocked]).toEqual([[], [FULL.message], true]);
    disk.error = null;
    node.pass(500);
    expect([stored, journal.isBlocked]).toEqual([[1, 3], false]);
    expect(restored(disk)).toEqual({ lines: ["old", "a", "bc"], applied: 3 });
  });

  it("block the journal when more than 64 MiB are waiting, not counting those that are written", () => {
    const { disk, journal, causes, write } = setUp();
    write("x".repeat(2 * MIB));
    disk.stall();
    // These entries report a length, but have no text that would take time to serialize.
    const entry = { length: MIB / 2, toString: () => "{}" } as string;
    for (let count = 0; count < 128; count++) journal.append(entry, sampleHead(), () => undefined);
    journal.flush();
    expect(causes).toEqual([]);
    write("");
    expect(causes).toEqual([expect.stringContaining("64 MiB")]);
  });

  it("block the journal only from the third one on, however large they are", () => {
    const { disk, journal, causes } = setUp();
    disk.stall();
    const entry = { length: 200 * MIB, toString: () => "{}" } as string;
    const blocked = [1, 2, 3].map(() => {
      journal.append(entry, sampleHead(), () => undefined);
      journal.flush();
      return causes.length;
    });
    expect(blocked).toEqual([0, 0, 1]);
  });

  it("are not reported as stored after close", () => {
    const { disk, journal, stored, write } = setUp();
    disk.stall();
    for (const text of "ab") write(text);
    journal.close();
    disk.resume();
    expect([stored, restored(disk).lines]).toEqual([[], ["old", "a"]]);
  });

  it("overwrite a torn write after a restart", () => {
    const before = setUp();
    for (const text of ["a", "torn".repeat(100)]) before.write(text);
    before.disk.changeJournal((bytes) => bytes.subarray(0, -1));
    const { disk, journal, write } = setUp(before.disk);
    expect(readAll(journal.readForRestore())).toEqual({ lines: ["old", "a"], applied: 1 });
    write("b");
    expect(restored(disk).lines).toEqual(["old", "a", "b"]);
  });
});

it("afterWrites waits for the earlier entries, but not for later ones", () => {
  const { disk, journal, stored, add, write } = setUp();
  disk.stall();
  add("a");
  journal.afterWrites(() => stored.push(0));
  write("b");
  disk.resume();
  expect(stored).toEqual([1, 0, 2]);
});

describe("a replacement", () => {
  it("follows the earlier entries, and is continued by the later ones", () => {
    const { disk, journal, stored, add, write } = setUp();
    add("a");
    journal.replace(["new", "state"], sampleHead(1));
    expect(restored(disk)).toEqual({ lines: ["new", "state"], applied: 1 });
    write("b");
    expect([restored(disk), stored]).toEqual([{ lines: ["new", "state", "b"], applied: 2 }, [1, 2]]);
  });

  it("is repeated until it succeeds, while later entries wait", () => {
    const { node, disk, journal, causes, write } = setUp();
    disk.error = FULL;
    journal.replace(["new"], sampleHead());
    disk.error = null;
    write("a");
    expect([restored(disk).lines, causes]).toEqual([["old"], [FULL.message]]);
    node.pass(250);
    expect(restored(disk).lines).toEqual(["new", "a"]);
  });

  it("waits until the old file has been set aside", () => {
    const { node, disk, journal } = setUp();
    const kept: string[] = [];
    disk.error = FULL;
    journal.setAside((name) => kept.push(name));
    disk.error = null;
    journal.replace(["new"], sampleHead());
    expect([restored(disk).lines, journal.exists]).toEqual([["old"], true]);
    node.pass(250);
    expect([restored(disk).lines, kept]).toEqual([["new"], ["journal.journal.unused-1"]]);
  });
});

describe("a transfer", () => {
  function readForTransfer(journal: Journal): JournalReader {
    let [read, head] = [] as unknown as [PortionReader, ReturnType<typeof sampleHead>];
    journal.views.open((view) => {
      [read, head] = [view.readAll(), view.head!];
    });
    return (done) =>
      read((portion) =>
        done(
          portion instanceof Error
            ? portion
            : { ...portion, isOld: false, head: portion.isLast ? head : null },
        ),
      );
  }

  it("has the entries that were added before it began, and no later ones", () => {
    const { disk, journal, add, write } = setUp();
    add("a".repeat(MIB / 2), "b");
    const read = readForTransfer(journal);
    write("c");
    expect(readAll(read)).toEqual({ lines: ["old", "ab"], applied: 2 });
    write("d");
    expect(restored(disk).lines).toEqual(["old", "ab", "c", "d"]);
  });

  it.each<[string, (bytes: Uint8Array) => Uint8Array | null]>([
    ["is missing", () => null],
    ["has lost its end", (bytes) => bytes.subarray(0, -1)],
    ["has a zero in its last line", (bytes) => bytes.with(-5, 0)],
  ])("fails if the file %s", (_, change) => {
    const { disk, journal, write } = setUp();
    write("a");
    disk.changeJournal(change);
    expect(() => readAll(readForTransfer(journal))).toThrow("damaged");
  });
});

it("a read passes on the error of the disk, and is not repeated", () => {
  const { node, disk, journal, causes } = setUp();
  disk.journal.read = (_offset, _length, done) => done(new Error("EIO"));
  expect(() => readAll(journal.readForRestore())).toThrow("EIO");
  expect([causes, node.timers]).toEqual([[], []]);
});

describe("growth", () => {
  it.each([
    [0, 1 / 8],
    [4 * MIB, 1 / 16],
  ])("after a snapshot of %i bytes and 1 MiB of entries is %d, also after a restart", (bytes, growth) => {
    const { disk, journal, write } = setUp();
    journal.replace(["s".repeat(bytes)], sampleHead());
    write("x".repeat(MIB));
    const restarted = setUp(disk).journal;
    readAll(restarted.readForRestore());
    expect(journal.growth).toBeCloseTo(growth, 3);
    expect(restarted.growth).toBe(journal.growth);
  });

  it("is relative to the state's size, if that is less than four snapshots", () => {
    const { journal, write } = setUp();
    journal.replace(["s".repeat(9 * MIB)], sampleHead());
    write("x".repeat(MIB));
    journal.stateBytes = 10 * MIB;
    expect(journal.growth).toBeCloseTo(1 / 10, 3);
  });

  it("starts from 0 after an attempt at a snapshot, and after the snapshot", () => {
    const { journal, write } = setUp();
    write("x".repeat(MIB));
    journal.noteSnapshotAttempt();
    expect(journal.growth).toBe(0);
    journal.replace(["new"], sampleHead());
    expect(journal.growth).toBeCloseTo(0, 3);
  });
});
