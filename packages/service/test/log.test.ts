import { TestClient } from "@corosync/engine/testing";
import { CS_OK, csErrorCode } from "@corosync/ipc/internal";
import { describe, expect, it, vi } from "vitest";
import type { Gap } from "../src/client/node-journals.ts";
import {
  argumentOf,
  deserialize,
  JournalFollower,
  type LoggedEntry,
  readBackupUntil,
  readEntries,
  readNodeBackupUntil,
} from "../src/internal.ts";
import { JournalEnd, JournalParser } from "../src/journal/journal-format.ts";
import { entriesOf, shortened } from "../src/journal/logged-entries.ts";
import { type Batch, packBatches } from "../src/protocol/transfer-lines.ts";
import { lastAnswer, send } from "./backup-steps.ts";
import { JournalRing, journal } from "./journal-ring.ts";
import { CRASHED, RECORDED_SERVICE, recordedFile } from "./recorded-cluster.ts";
import { expectLines, KINDS, sendLine } from "./recovery-steps.ts";

const SMALL = { batchesBytesMin: 20_000, portionBytes: 700 };
const JOURNALS = { format: 2, type: "journals", isLocal: false };

type Read = LoggedEntry | Gap;

/** Returns a function that reads what is new in a node's journals. */
function follow(ring: JournalRing, nodeId: number): () => Promise<Read[]> {
  const admin = ring.admin(nodeId);
  const follower = new JournalFollower(admin);
  return async () => (await Array.fromAsync(follower.read(await admin.journals()))).flat();
}

const logOf = async (ring: JournalRing, nodeId: number) => (await follow(ring, nodeId)()) as LoggedEntry[];
const lineOf = ({ text }: LoggedEntry) => (text?.startsWith("add ") ? deserialize(argumentOf(text)) : null);
/** The lines that `add` has added, and "gap" for a gap. */
const added = (log: readonly Read[]) =>
  log.flatMap((read) => ("after" in read ? "gap" : (lineOf(read) ?? [])));

/** Sends commands that leave the state as it is, until node 1 has taken this many snapshots. */
async function snapshot(ring: JournalRing, count: number): Promise<void> {
  using install = vi.spyOn(ring.disk(1).journal, "install");
  while (install.mock.calls.length < count) await ring.on(1).cancel("x".repeat(2000));
}

/** Adds lines on node 1 so that all but the first share one write. */
function addInOneBatch(ring: JournalRing, lines: readonly string[]): void {
  ring.disk(1).stall();
  for (const line of lines) {
    sendLine(ring, 1, line);
    ring.pass(10);
  }
  ring.disk(1).resume();
  ring.settle();
}

async function stateBefore(ring: JournalRing, position: string) {
  const admin = ring.admin(1);
  return await readNodeBackupUntil(admin, await admin.journals(), position);
}

async function restoreUntil(ring: JournalRing, line: string): Promise<void> {
  const { position } = (await logOf(ring, 1)).find((entry) => lineOf(entry) === line)!;
  await ring.admin(1).restore((await stateBefore(ring, position))!, { replacesData: true });
}

describe.each(KINDS)("$kind", ({ service }) => {
  it("an entry has one position on all nodes, also on a node that has caught up", async () => {
    const ring = JournalRing.formed(service);
    await ring.on(1).add("a");
    ring.form(1, 2);
    await ring.on(1).add("b");
    ring.form(1, 2, 3);
    await ring.on(1).add("c");
    const log = await logOf(ring, 1);
    expect(added(log)).toEqual(["a", "b", "c"]);
    expect(new Set(log.map(({ position }) => position)).size).toBe(log.length);
    expect(await logOf(ring, 3)).toEqual(log);
  });

  it.each([
    ["a", []],
    ["b", ["a"]],
    ["d", ["a", "b", "c"]],
  ])("a restore until %s has only the earlier commands, also after a restart", async (line, lines) => {
    const ring = JournalRing.formed(service, undefined, SMALL);
    addInOneBatch(ring, ["a", "b", "c", "d", "e"]);
    await restoreUntil(ring, line);
    await expectLines(ring, lines);
    await ring.on(2).add("next");
    for (const nodeId of ring.nodeIds) ring.start(nodeId);
    ring.form(1, 2, 3);
    await expectLines(ring, [...lines, "next"]);
    expect(added(await logOf(ring, 2))).toEqual([...lines, "next"]);
  });
});

describe("the log of a node", () => {
  it("has the time that a command has seen, and names the timers that have run", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).later({ line: "late", ms: 500 });
    ring.run(1000);
    const { now, caller } = await ring.on(2).context();
    const log = await logOf(ring, 1);
    expect(log.at(-1)).toMatchObject({ timeMs: now, caller, changesState: false });
    expect(log.filter(({ timers }) => timers)).toMatchObject([
      { type: "tick", timers: ["add"], changesState: true },
    ]);
  });

  it("waits until its entries are committed, unless it is local", async () => {
    const ring = JournalRing.formed();
    const [admin, local] = [1, 1].map(() => new TestClient(ring.node(1).engines[0]!));
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    sendLine(ring, 1, "a");
    ring.settle();
    send(admin!, JOURNALS);
    send(local!, { ...JOURNALS, isLocal: true });
    ring.settle();
    expect([admin!.responses.length, lastAnswer(local!).error]).toEqual([0, CS_OK]);
    ring.disk(2).resume();
    ring.settle();
    expect(lastAnswer(admin!)).toEqual(lastAnswer(local!));
  });

  it("is refused if the round ends before the commit, and while the service is waiting", async () => {
    const ring = JournalRing.formed();
    const admin = new TestClient(ring.node(1).engines[0]!);
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    sendLine(ring, 1, "a");
    send(admin, JOURNALS);
    ring.settle();
    ring.form(1);
    expect(lastAnswer(admin).error).toBe(csErrorCode("CS_ERR_TRY_AGAIN"));
    await expect(ring.admin(1).journals()).rejects.toMatchObject({ code: "CS_ERR_TRY_AGAIN" });
  });

  it("includes the previous journal, from which a state can be restored, but nothing older", async () => {
    const ring = JournalRing.formed(journal(), undefined, SMALL);
    await ring.on(1).add("a");
    const { position } = (await logOf(ring, 1)).at(-1)!;
    await snapshot(ring, 1);
    for (const line of ["b", "c"]) await ring.on(1).add(line);
    await snapshot(ring, 1);
    await ring.on(1).add("d");
    expect(added(await logOf(ring, 1))).toEqual(["b", "c", "d"]);
    expect(await stateBefore(ring, position)).toBeNull();
    await restoreUntil(ring, "c");
    await expectLines(ring, ["a", "b"]);
  });

  it("has an entry only once that was applied during a snapshot, and so is in both journals", async () => {
    const ring = JournalRing.formed(journal(), undefined, { ...SMALL, sliceCharacters: 50 });
    ring.stall(1, "write");
    while (!ring.isStalled(1)) await ring.on(2).cancel("x".repeat(2000));
    await ring.on(2).add("during");
    ring.resume(1);
    const { bytes, previous } = ring.disk(1).journal;
    for (const file of [bytes!, previous!])
      expect(added((await Array.fromAsync(readEntries([file]))).flat())).toEqual(["during"]);
    expect(added(await logOf(ring, 1))).toEqual(["during"]);
  });

  it("continues with the present journal if the previous one has been removed", async () => {
    const ring = JournalRing.formed(journal(), undefined, SMALL);
    await snapshot(ring, 1);
    await ring.on(1).add("a");
    ring.disk(1).journal.previous = null;
    const next = follow(ring, 1);
    expect([await next(), added(await next())]).toEqual([[], ["a"]]);
  });

  it("reports a journal whose end is damaged", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("a");
    ring.disk(1).changeJournal((bytes) => bytes.fill(0, -20));
    await expect(logOf(ring, 1)).rejects.toThrow(/damaged after byte/);
  });
});

describe("a follower", () => {
  it("gets each entry once across rounds and snapshots", async () => {
    const ring = JournalRing.formed(journal(), undefined, SMALL);
    const next = follow(ring, 1);
    const log = await next();
    await ring.on(1).add("a");
    ring.form(1, 2);
    log.push(...(await next()));
    await ring.on(1).add("b");
    await snapshot(ring, 1);
    await ring.on(1).add("c");
    log.push(...(await next()), ...(await next()));
    expect(added(log)).toEqual(["a", "b", "c"]);
    expect(log).toEqual(await logOf(ring, 1));
  });

  it("delays no snapshot, and is told of the entries that it has missed", async () => {
    const ring = JournalRing.formed(journal(), undefined, SMALL);
    for (const line of "abcdefgh") await ring.on(1).add(line);
    const admin = ring.admin(1);
    const follower = new JournalFollower(admin);
    const reading = follower.read(await admin.journals());
    const log: Read[] = [];
    while (added(log).length === 0) log.push(...((await reading.next()).value as LoggedEntry[]));
    await snapshot(ring, 2);
    await ring.on(1).add("z");
    log.push(...(await Array.fromAsync(reading)).flat());
    expect([follower.isComplete, added(log).includes("h")]).toEqual([false, false]);
    const rest = (await Array.fromAsync(follower.read(await admin.journals()))).flat();
    expect([follower.isComplete, added(rest)]).toEqual([true, ["gap", "z"]]);
    expect(rest[0]).toEqual({ after: (log.at(-1) as LoggedEntry).position });
  });

  it("is told of a restore, and does not get the restored entries again", async () => {
    const ring = JournalRing.formed();
    const next = follow(ring, 2);
    await ring.on(1).add("a");
    ring.form(1, 2, 3);
    for (const line of ["b", "c"]) await ring.on(1).add(line);
    await next();
    await restoreUntil(ring, "c");
    await ring.on(1).add("d");
    expect(added(await next())).toEqual(["gap", "d"]);
  });
});

describe("a file", () => {
  async function fileWith(lines: string): Promise<Buffer> {
    const ring = JournalRing.formed(journal(), [1]);
    for (const line of lines) await ring.on(1).add(line);
    return Buffer.from(ring.disk(1).journal.bytes!);
  }

  it("can be read and restored up to its damage", async () => {
    const file = await fileWith("abcd");
    file[file.lastIndexOf('\\"c\\"') + 2] = 0x78;
    const log: LoggedEntry[] = [];
    const read = async () => {
      for await (const entries of readEntries([file])) log.push(...entries);
    };
    await expect(read()).rejects.toThrow(/damaged after byte/);
    expect(added(log)).toEqual(["a", "b"]);
    const target = JournalRing.formed();
    await target.admin(1).restore((await readBackupUntil([file], log.at(-1)!.position))!);
    await expectLines(target, ["a"]);
  });

  it("of release 0.3 can be restored until an entry", async () => {
    const file = recordedFile(CRASHED, "service_journal_1.journal");
    const log = (await Array.fromAsync(readEntries([file]))).flat();
    const at = log.findLastIndex((entry) => lineOf(entry) !== null);
    const linesUntil = async ({ position }: LoggedEntry) => {
      const ring = JournalRing.formed(RECORDED_SERVICE, [1]);
      await ring.admin(1).restore((await readBackupUntil([file], position))!);
      return (await ring.admin(1).show(["lines"])) as unknown[];
    };
    expect(await linesUntil(log[at + 1]!)).toEqual([...(await linesUntil(log[at]!)), lineOf(log[at]!)]);
  });

  it("does not show the entries of an interrupted transfer", async () => {
    const [file, parser] = [await fileWith("a"), new JournalParser()];
    parser.parse(file);
    const line = Object.assign(new JournalEnd(), parser.end).encode(packBatches([parser.lastBatch!]));
    expect(added((await Array.fromAsync(readEntries([file, line]))).flat())).toEqual(["a"]);
  });

  it("gives the entries before a step of the time their earlier time", async () => {
    const parser = new JournalParser();
    parser.parse(await fileWith(""));
    const before = { ...parser.finish().copy, timeMs: 20 };
    const types = ["command", "command", "tick", "command"] as const;
    const batch: Batch = {
      copy: { ...before, applied: before.applied + 4, timeMs: 1040, offsetMs: 1000, checksum: 4 },
      nowMs: 40,
      entries: types.map((type, at) => ({ type, nowMs: 10 * (at + 1), checksum: at + 1 })),
    };
    expect(entriesOf(batch, before).map(({ timeMs }) => timeMs)).toEqual([20, 20, 1030, 1040]);
    expect(shortened(batch, before, 2).copy).toMatchObject({
      applied: before.applied + 2,
      checksum: 2,
      timeMs: 20,
      offsetMs: undefined,
    });
  });
});
