/** Opens the state directories and backups that the release 0.3.0 has written, in format 5. */
import { Readable } from "node:stream";
import { TestNode } from "@corosync/engine/testing";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { writeBackup } from "../src/client/backup-file.ts";
import { DefinedEngine, InlineRunner, readBackup } from "../src/internal.ts";
import { FORMAT_LINE } from "../src/journal/journal-format.ts";
import { ProcessRunner } from "../src/process/process-runner.ts";
import { isPackedBatches } from "../src/protocol/transfer-lines.ts";
import { backUp } from "./backup-steps.ts";
import { JournalRing } from "./journal-ring.ts";
import {
  CRASHED,
  clientOf,
  complaintsOf,
  expectRecordedState,
  expectToContinue,
  NODES,
  RECORDED_SERVICE,
  recordedDisk,
  recordedFile,
  STOPPED,
  startedFrom,
  withoutCode,
} from "./recorded-cluster.ts";
import { failSnapshots, keptFiles } from "./recovery-steps.ts";
import type { TestDisk } from "./test-disk.ts";

const isConverted = ({ journal }: TestDisk) => Buffer.from(journal.bytes!).includes(`${FORMAT_LINE}\n`);

/** Returns a function that lists the environments of the state machines that have been restarted since this call. */
function watchRestarts(): () => string[] {
  const restart = vi.spyOn(InlineRunner.prototype, "restart");
  onTestFinished(() => restart.mockRestore());
  return () => restart.mock.calls.map(([isOld]) => (isOld ? "old" : "normal"));
}

describe.each([
  ["after a clean stop", [STOPPED, STOPPED, STOPPED]],
  ["after a crash", [CRASHED, CRASHED, CRASHED]],
  ["of which only one node has stopped cleanly", [STOPPED, CRASHED, CRASHED]],
])("the files of a cluster %s", (_, folders) => {
  it("open whole, agree without a state transfer, and can be continued", async () => {
    const ring = startedFrom(folders);
    ring.form(...NODES);
    await expectRecordedState(ring, CRASHED);
    expect([ring.messages(1, "piece"), complaintsOf(ring)]).toEqual([[], []]);
    await expectToContinue(ring, CRASHED);
  });

  it("are converted once, so that the second start runs none of the service's code", async () => {
    const restarts = watchRestarts();
    const ring = startedFrom(folders);
    const calls: string[] = [];
    for (const nodeId of NODES) ring.start(nodeId, { service: withoutCode(calls) });
    expect([restarts(), calls]).toEqual([NODES.flatMap(() => ["old", "normal"]), []]);
    ring.form(...NODES);
    await expectRecordedState(ring, CRASHED);
    expect([ring.messages(1, "piece"), complaintsOf(ring)]).toEqual([[], []]);
  });

  it("have their timers, and their idempotency keys match any argument", async () => {
    const ring = startedFrom(folders);
    ring.form(...NODES);
    const client = clientOf(ring, 2);
    expect(await client.order("other", { idempotencyKey: "in the snapshot" })).toBe(1);
    expect(await client.order("other", { idempotencyKey: "in an entry" })).toBe(3);
    const thrown = client.payAndThrow("other", { idempotencyKey: "thrown" });
    await expect(thrown).rejects.toMatchObject({ code: "REFUSED", data: "b" });
    await expectRecordedState(ring, CRASHED);
    ring.pass(60_000);
    expect((await client.all()).lines.slice(4)).toEqual(["after 30000 ms", "after 60000 ms"]);
  });
});

it("without requireQuorum, equal states are neither merged nor transferred", async () => {
  const merge = vi.fn();
  const definition = { ...RECORDED_SERVICE.definition, requireQuorum: false, merge };
  const ring = new JournalRing(RECORDED_SERVICE);
  for (const nodeId of NODES)
    ring.start(nodeId, {
      disk: recordedDisk(nodeId === 1 ? STOPPED : CRASHED, nodeId),
      service: { definition },
    });
  ring.form(...NODES);
  await expectRecordedState(ring, CRASHED);
  expect([merge.mock.calls, ring.messages(1, "piece"), complaintsOf(ring)]).toEqual([[], [], []]);
});

it("a node that has converted its journal with other code waits for the majority, and takes its state", async () => {
  const ring = startedFrom([CRASHED, CRASHED, STOPPED]);
  const { definition } = RECORDED_SERVICE;
  const commands = { ...definition.commands, pay: () => 0 };
  ring.start(1, { disk: recordedDisk(CRASHED, 1), service: { definition: { ...definition, commands } } });
  ring.form(1, 2);
  expect(ring.states.slice(0, 2)).toEqual(["waiting", "waiting"]);
  ring.form(...NODES);
  await expectRecordedState(ring, CRASHED);
  expect(ring.status(1, "problem")).toContain("differ");
});

describe("a conversion", () => {
  /** Starts node 1 from `disk`. Node 2 lacks the last command, and node 3 has no files. */
  function withOnlyCopy(disk: TestDisk): JournalRing {
    const ring = new JournalRing(RECORDED_SERVICE);
    const behind = recordedDisk(CRASHED, 2);
    behind.changeJournal((bytes) => bytes.subarray(0, -2));
    ring.start(2, { disk: behind });
    ring.start(1, { disk });
    return ring;
  }

  async function expectWhole(ring: JournalRing): Promise<void> {
    ring.form(...NODES);
    await expectRecordedState(ring, CRASHED);
    expect([isConverted(ring.disk(1)), keptFiles(ring, 1)]).toEqual([true, []]);
  }

  /** Each step returns a cluster in which node 1 has paused there. */
  const pausedAtTask = (type: "read" | "prepare" | "write") => () => {
    const { restart } = InlineRunner.prototype;
    const ring = withOnlyCopy(recordedDisk(CRASHED, 1));
    using spy = vi.spyOn(InlineRunner.prototype, "restart");
    spy.mockImplementationOnce(function (this: InlineRunner, hasOldEnvironment) {
      ring.stall(1, type);
      restart.call(this, hasOldEnvironment);
    });
    ring.start(1, { disk: recordedDisk(CRASHED, 1) });
    expect([ring.isStalled(1), isConverted(ring.disk(1))]).toEqual([true, false]);
    return ring;
  };
  const pausedAtDisk = () => {
    const disk = recordedDisk(CRASHED, 1);
    disk.stall();
    return withOnlyCopy(disk);
  };

  describe.each([
    ["runs the commands", pausedAtTask("read")],
    ["numbers the objects", pausedAtTask("prepare")],
    ["serializes the state", pausedAtTask("write")],
    ["writes the file", pausedAtDisk],
  ])("that is interrupted while it %s loses nothing", (_, paused) => {
    it("if the node crashes", async () => {
      const ring = paused();
      ring.disk(1).dropWrites();
      ring.disk(1).resume();
      ring.start(1);
      await expectWhole(ring);
    });

    it("if the service's process dies", async () => {
      const ring = paused();
      ring.killProcess(1);
      ring.pass(250);
      ring.disk(1).resume();
      await expectWhole(ring);
    });

    it("if the node stops cleanly, which starts no further state machine", async () => {
      const ring = paused();
      const restarts = watchRestarts();
      const stopped = ring.stop(1);
      ring.settle();
      ring.disk(1).resume();
      ring.resume(1);
      await stopped;
      expect(restarts()).toEqual([]);
      ring.start(1);
      await expectWhole(ring);
    });

    it("if a ring forms, in which the node takes no part until it has finished", async () => {
      const ring = paused();
      ring.form(...NODES);
      expect(ring.messages(1, "announcement").map(({ sender }) => sender)).not.toContain(1);
      ring.disk(1).resume();
      ring.resume(1);
      await expectRecordedState(ring, CRASHED);
    });
  });

  it("waits for room on a full disk, and keeps the old journal meanwhile", async () => {
    const disk = recordedDisk(CRASHED, 1);
    disk.error = new Error("ENOSPC");
    const ring = withOnlyCopy(disk);
    ring.form(...NODES);
    ring.run(1000);
    expect([ring.status(1, "state"), isConverted(disk)]).toEqual(["joining", false]);
    expect(ring.errors(1)).toEqual([expect.stringContaining("cannot write to the state directory: ENOSPC")]);
    disk.error = null;
    ring.run(1000);
    await expectWhole(ring);
  });

  it("is repeated if the state cannot be serialized, and keeps the old journal meanwhile", async () => {
    const ring = withOnlyCopy(recordedDisk(CRASHED, 1));
    const repair = failSnapshots();
    ring.start(1, { disk: recordedDisk(CRASHED, 1) });
    expect(ring.errors(1)).toEqual([expect.stringContaining("cannot convert its file journal.journal")]);
    expect(isConverted(ring.disk(1))).toBe(false);
    repair();
    ring.pass(250);
    await expectWhole(ring);
  });

  const { pay: _, ...commands } = RECORDED_SERVICE.definition.commands as Record<string, never>;
  const WITHOUT_PAY = { definition: { ...RECORDED_SERVICE.definition, commands } };

  it("that the code cannot do is tried once, and the node takes the state in a normal state machine", async () => {
    const ring = startedFrom([STOPPED, STOPPED, STOPPED]);
    const restarts = watchRestarts();
    ring.start(1, { disk: recordedDisk(CRASHED, 1), service: WITHOUT_PAY });
    ring.form(...NODES);
    await expectRecordedState(ring, CRASHED);
    expect(ring.errors(1)[0]).toContain("the journal has a call of pay");
    expect([restarts(), keptFiles(ring, 1)]).toEqual([["old", "normal"], ["journal.journal.unused-1"]]);
    // The next state machine loads the journal that the node has received.
    ring.killProcess(1);
    ring.form(1);
    ring.pass(250);
    expect(ring.linesOf(1)).toHaveLength(4);
  });

  it("that the code cannot do succeeds after a restart with the previous code", async () => {
    const ring = withOnlyCopy(recordedDisk(CRASHED, 1));
    ring.start(1, { disk: recordedDisk(CRASHED, 1), service: WITHOUT_PAY });
    ring.form(...NODES);
    expect(ring.states).toEqual(["waiting", "waiting", "waiting"]);
    await ring.stop(1);
    ring.start(1);
    await expectWhole(ring);
  });

  it("uses the node's environment, while later commands run in the fixed one", { tags: "slow" }, async () => {
    vi.stubEnv("TZ", "Asia/Tokyo");
    vi.stubEnv("LC_ALL", "de_DE.UTF-8");
    const runner = new ProcessRunner(new URL("recorded-service.mjs", import.meta.url).href, new Map());
    onTestFinished(() => {
      runner.stop();
      vi.unstubAllEnvs();
    });
    const outline = await runner.load();
    const ring = new JournalRing(RECORDED_SERVICE, []);
    const node = ring.add(new TestNode(1));
    node.storage = recordedDisk("0.3.0-tokyo", 1).storage;
    node.quorum.provide();
    ring.setNodelist(1, [1]);
    node.start(new DefinedEngine(outline!, runner));
    ring.form(1);
    await waitFor(() => {
      ring.settle();
      expect(ring.status(1, "state")).toBe("serving");
    });
    const client = clientOf(ring, 1);
    await ring.during(client.noteEnvironment());
    expect((await ring.during(client.all())).lines).toEqual([
      { hour: 9, number: "1.234,5", hasOwnPow: false },
      { hour: 0, number: "1,234.5", hasOwnPow: true },
    ]);
  });
});

it.each([
  ["a backup", CRASHED, "journal.backup"],
  ["a journal without entries", STOPPED, "service_journal_1.journal"],
  ["a journal with entries", CRASHED, "service_journal_1.journal"],
  ["a journal that was received from another node", CRASHED, "service_journal_3.journal"],
])("%s can be restored and continued", async (_, folder, name) => {
  const ring = JournalRing.formed(RECORDED_SERVICE);
  await ring.admin(2).restore(await readBackup([recordedFile(folder, name)]));
  await expectRecordedState(ring, CRASHED);
  await expectToContinue(ring, CRASHED);
});

it("a backup that this release takes of a node of 0.3.0 is the file that 0.3.0 writes", async () => {
  const old = recordedFile(CRASHED, "journal.backup");
  const { head, lines } = await readBackup([old]);
  const slices = Readable.from(lines.filter((line) => !isPackedBatches(line)));
  expect(Buffer.concat(await Array.fromAsync(writeBackup("journal", head, slices)))).toEqual(old);
});

it("a backup that 0.3.0 takes of a node of this release can be restored and continued", async () => {
  const source = startedFrom([CRASHED, CRASHED, CRASHED]);
  source.form(...NODES);
  const { head, lines } = await backUp(source, 1);
  // That release drops the fields that it does not know.
  const copy = { ...head.copy, checksum: undefined, committed: undefined, voterLists: undefined };
  const slices = Readable.from(lines.filter((line) => !isPackedBatches(line)));
  const ring = JournalRing.formed(RECORDED_SERVICE);
  await ring.admin(2).restore(await readBackup(writeBackup("journal", { ...head, copy }, slices)));
  await expectToContinue(ring, CRASHED);
});
