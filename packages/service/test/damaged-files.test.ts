import { describe, expect, it, vi } from "vitest";
import { JournalRing, journal } from "./journal-ring.ts";
import {
  changeStorage,
  crash,
  expectLines,
  force,
  KINDS,
  keptFiles,
  LONGEST_DELAY_MS,
  lossReports,
  sendLine,
  startAgain,
} from "./recovery-steps.ts";

const NEWLINE = 0x0a;
const DAMAGE = expect.stringContaining("This node cannot use its file journal.journal");
const KEPT = ["journal.journal.unused-1"];

type Change = (bytes: Uint8Array) => Uint8Array;
const lastLineAt = (bytes: Uint8Array) => bytes.lastIndexOf(NEWLINE, -2) + 1;
const flip = (bytes: Uint8Array, at: number) => bytes.with(at, bytes.at(at)! ^ 1);
const flipInSnapshot: Change = (bytes) => flip(bytes, 60);

async function withTwoLines(service = journal(), nodeIds = [1, 2, 3]): Promise<JournalRing> {
  const ring = JournalRing.formed(service, nodeIds);
  await ring.on(1).add("first");
  await ring.on(1).add("second");
  return ring;
}

it("a journal that has lost its end after a crash is reported, and makes no majority", async () => {
  const ring = JournalRing.formed();
  crash(ring, 3);
  ring.form(1, 2);
  await ring.on(1).add("first");
  const { length } = ring.disk(2).journal.bytes!;
  await ring.on(1).add("second");
  ring.pass(2000);
  crash(ring, 1, 2);
  ring.disk(2).changeJournal((bytes) => bytes.subarray(0, length));
  await startAgain(ring, [2, 3], "waiting");
  expect(ring.status(2, "problem")).toContain("journal.journal lacks entries that this node has stored");
  await startAgain(ring, [1, 2, 3]);
  await expectLines(ring, ["first", "second"]);
});

describe.each(KINDS)("$kind", ({ service }) => {
  it.each<[string, Change]>([
    ["ends in its header", (bytes) => bytes.subarray(0, lastLineAt(bytes) + 5)],
    ["ends in its text", (bytes) => bytes.subarray(0, -40)],
    ["lacks its newline", (bytes) => bytes.subarray(0, -1)],
    ["begins with zeros", (bytes) => bytes.fill(0, lastLineAt(bytes), lastLineAt(bytes) + 50)],
    ["has zeros in the middle", (bytes) => bytes.fill(0, -100, -50)],
    ["ends with zeros", (bytes) => bytes.fill(0, -50)],
  ])("a last write that %s is ignored, and is overwritten", async (_, tear) => {
    const ring = JournalRing.formed(service, [1]);
    await ring.on(1).add("first");
    sendLine(ring, 1, "torn ".repeat(1000));
    ring.settle();
    ring.disk(1).changeJournal(tear);
    await startAgain(ring, [1]);
    expect(ring.errors(1)).toEqual([]);
    await ring.on(1).add("second");
    await startAgain(ring, [1]);
    await expectLines(ring, ["first", "second"]);
    expect([ring.errors(1), ring.disk(1).journal.setAsideCount]).toEqual([[], 0]);
  });

  it.each<[string, Change]>([
    ["a changed bit in its snapshot", flipInSnapshot],
    ["a changed bit in its last write", (bytes) => flip(bytes, -20)],
    ["a changed last newline", (bytes) => flip(bytes, -1)],
    ["zeros before its last write", (bytes) => bytes.fill(0, lastLineAt(bytes) - 30, lastLineAt(bytes) - 20)],
    ["only the beginning of its snapshot", (bytes) => bytes.subarray(0, 60)],
    ["no bytes", () => new Uint8Array()],
  ])("a journal with %s is reported and kept, and the node fetches the state", async (_, damage) => {
    const ring = await withTwoLines(service);
    ring.disk(1).changeJournal(damage);
    ring.start(1);
    expect(ring.status(1, "problem")).toEqual(DAMAGE);
    ring.form(1, 2, 3);
    await expectLines(ring, ["first", "second"]);
    expect([keptFiles(ring, 1), lossReports(ring)]).toEqual([KEPT, []]);
    await startAgain(ring, [1, 2]);
    expect([ring.errors(1), ring.messages(1, "piece")]).toEqual([[], []]);
  });

  it.each<[string, Change]>([
    ["a changed bit", flipInSnapshot],
    ["a missing end", (bytes) => bytes.subarray(0, lastLineAt(bytes))],
  ])("a sender that finds %s keeps its journal, and sends the state from memory", async (_, damage) => {
    const ring = await withTwoLines(service);
    ring.disk(1).changeJournal(damage);
    ring.start(3, { hasLostDisk: true });
    ring.form(1, 2, 3);
    await expectLines(ring, ["first", "second"]);
    expect([ring.status(1, "problem"), keptFiles(ring, 1)]).toEqual([DAMAGE, KEPT]);
    await startAgain(ring, [1, 3]);
    await expectLines(ring, ["first", "second"], [1, 3]);
    expect([ring.errors(1), ring.errors(3)]).toEqual([[], []]);
  });

  it("a node whose record is damaged takes part again without a loss", async () => {
    const ring = await withTwoLines(service);
    ring.disk(1).files.save("{", () => undefined);
    await startAgain(ring, [1, 2, 3]);
    await expectLines(ring, ["first", "second"]);
    expect(lossReports(ring)).toEqual([]);
  });
});

it.each([{ kind: 'with onLoss: "continue"', service: journal({ onLoss: "continue" }) }, KINDS[1]!])(
  "$kind, a journal that cannot be read is read again instead of being replaced",
  async ({ service }) => {
    const ring = await withTwoLines(service, [1]);
    vi.spyOn(ring.disk(1).journal, "read").mockImplementationOnce((_offset, _length, done) =>
      done(new Error("EIO")),
    );
    await startAgain(ring, [1], "joining");
    expect(ring.status(1, "reason")).toContain("cannot load its file journal.journal: EIO");
    ring.pass(LONGEST_DELAY_MS);
    await expectLines(ring, ["first", "second"]);
    expect([keptFiles(ring, 1), lossReports(ring)]).toEqual([[], []]);
  },
);

describe("without requireQuorum, a missing journal", () => {
  const MISSING = "journal.journal is missing, although this node has stored the service's state";

  /** @param isNewer whether node 1 has run a command alone before it loses its journal */
  async function withoutJournal(isNewer: boolean): Promise<JournalRing> {
    const ring = await withTwoLines(KINDS[1]!.service);
    if (isNewer) {
      crash(ring, 2, 3);
      ring.form(1);
      await ring.on(1).add("lost");
    }
    ring.disk(1).changeJournal(() => null);
    ring.start(1);
    expect(ring.status(1, "problem")).toContain(MISSING);
    return ring;
  }

  it("is reported, but is no loss if the other nodes have its round", async () => {
    const ring = await withoutJournal(false);
    ring.form(1, 2, 3);
    await expectLines(ring, ["first", "second"]);
    expect(lossReports(ring)).toEqual([]);
  });

  it.each([false, true])(
    "is a loss if the other copies are older (its node starts alone: %s)",
    async (isAlone) => {
      const ring = await withoutJournal(true);
      if (isAlone) ring.form(1);
      ring.form(1, 2, 3);
      await expectLines(ring, ["first", "second"]);
      expect(lossReports(ring)).toHaveLength(3);
    },
  );
});

describe("with requireQuorum", () => {
  it("the only journal is kept unchanged if it cannot be read, and a forced start continues without it", async () => {
    const ring = await withTwoLines(journal(), [1]);
    const { journal: file } = ring.disk(1);
    const unread = Uint8Array.from(file.bytes!);
    const setAside = file.setAside.bind(file);
    const kept: Uint8Array[] = [];
    vi.spyOn(file, "setAside").mockImplementation((done) => {
      kept.push(Uint8Array.from(file.bytes!));
      setAside(done);
    });
    vi.spyOn(file, "read").mockImplementationOnce((_offset, _length, done) => done(new Error("EIO")));
    ring.start(1);
    ring.form(1);
    force(ring, 1);
    await ring.on(1).add("new");
    await ring.stop(1);
    expect([kept, keptFiles(ring, 1), lossReports(ring).length]).toEqual([[unread], KEPT, 1]);
    await startAgain(ring, [1]);
    await expectLines(ring, ["new"]);
  });

  it("a node whose journal is damaged makes no majority with a stale node", async () => {
    const ring = await withTwoLines();
    ring.form(3);
    ring.form(1, 2);
    await ring.on(1).add("third");
    ring.disk(2).changeJournal(flipInSnapshot);
    crash(ring, 1);
    await startAgain(ring, [2, 3], "waiting");
    ring.form(1, 2, 3);
    await expectLines(ring, ["first", "second", "third"]);
    expect(lossReports(ring)).toEqual([]);
  });

  it.each(["in an earlier round", "before a clean stop"])(
    "a journal that is put back to its contents %s does not count",
    async (when) => {
      const ring = await withTwoLines();
      const earlier = Uint8Array.from(ring.disk(2).journal.bytes!);
      if (when === "in an earlier round") ring.form(1, 2, 3);
      await ring.on(1).add("third");
      if (when === "before a clean stop") await ring.stop(2);
      ring.disk(2).changeJournal(() => earlier);
      await startAgain(ring, [2, 3], "waiting");
    },
  );

  it("the only journal is left in place while it is damaged, and is kept after a forced start", async () => {
    const ring = await withTwoLines(journal(), [1]);
    ring.disk(1).changeJournal(flipInSnapshot);
    const damaged = Uint8Array.from(ring.disk(1).journal.bytes!);
    await startAgain(ring, [1], "waiting");
    expect(ring.status(1, "reason")).toContain("To continue with its initial state, run:");
    expect(Uint8Array.from(ring.disk(1).journal.bytes!)).toEqual(damaged);
    force(ring, 1);
    await expectLines(ring, []);
    expect([keptFiles(ring, 1), lossReports(ring).length]).toEqual([KEPT, 1]);
  });

  it.each(["crash", "clean stop"])("the only journal outlasts a read error and a %s", async (end) => {
    const ring = await withTwoLines(journal(), [1]);
    const { storage } = ring.node(1);
    changeStorage(ring, 1, (real) => ({
      journal: { ...real.journal, read: (_offset, _length, done) => done(new Error("EIO")) },
    }));
    expect([ring.status(1, "state"), ring.status(1, "problem")]).toEqual([
      "waiting",
      expect.stringContaining("EIO"),
    ]);
    if (end === "clean stop") await ring.stop(1);
    ring.node(1).storage = storage;
    await startAgain(ring, [1]);
    await expectLines(ring, ["first", "second"]);
  });
});

it("without requireQuorum, a node whose only journal is damaged keeps that file, and reports the loss once", async () => {
  const ring = await withTwoLines(KINDS[1]!.service, [1]);
  ring.disk(1).changeJournal(flipInSnapshot);
  await startAgain(ring, [1]);
  await expectLines(ring, []);
  expect([keptFiles(ring, 1), lossReports(ring).length]).toEqual([KEPT, 1]);
  await startAgain(ring, [1]);
  expect(ring.errors(1)).toEqual([]);
});
