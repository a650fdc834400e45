import { describe, expect, it, vi } from "vitest";
import { idleHost, OUTLINE } from "../../test/idle-host.ts";
import { sampleCopy } from "../../test/sample-copy.ts";
import { TestDisk } from "../../test/test-disk.ts";
import type { Runner } from "../process/runner.ts";
import { TaskQueue } from "../process/task-queue.ts";
import { ServiceStatus } from "../status/service-status.ts";
import { LocalReplica } from "./local-replica.ts";

const ignore = () => undefined;
const FULL = new Error("the disk is full");
const { epoch, release } = sampleCopy();
const fields = { epoch, applied: 2, release, voterLists: [[{ nodeId: 1, votes: 1 }]] };
const record = { ...fields, format: 6 };
const copyOf = (baseId: string) => sampleCopy({ baseId });

function setUp(recordText?: string) {
  const { node, host: idle } = idleHost();
  const disk = new TestDisk();
  const host = { ...idle, storage: disk.storage() };
  if (recordText !== undefined) host.storage.save(recordText, ignore);
  const causes: string[] = [];
  /** The type of each task that the state machine has received. */
  const sent: string[] = [];
  const tasks = new TaskQueue({ run: ({ type }) => void sent.push(type) } as Runner, ignore);
  const status = new ServiceStatus(OUTLINE, host);
  const replica = new LocalReplica(host, tasks, status, (cause) => causes.push(cause));
  return { node, disk, replica, tasks, causes, sent, saved: () => JSON.parse(disk.files.load() ?? "null") };
}

describe("the record", () => {
  it("is read at the start", () => {
    expect(setUp(JSON.stringify(record)).replica.record).toEqual(record);
  });

  it.each([undefined, "{", "{}", '{"format":3}'])("%s counts as none", (text) => {
    expect(setUp(text).replica.record).toBeNull();
  });

  it("of a newer release is refused, whatever fields it has", () => {
    expect(() => setUp('{"format":99}')).toThrow("has format 99");
  });

  it("of format 3 is read", () => {
    const { applied: _, ...old } = { ...fields, format: 3, members: [1], origin: "id" };
    expect(setUp(JSON.stringify(old)).replica.record).toEqual({
      ...fields,
      format: 3,
      applied: 0,
      clusterId: "id",
    });
  });

  it("is written after the journal, and counts only when it is on disk", () => {
    const { node, disk, replica, saved } = setUp();
    disk.error = FULL;
    replica.replaceJournal(["state"], copyOf("a"));
    disk.error = null;
    replica.saveRecord(fields);
    expect([saved(), replica.record]).toEqual([null, null]);
    node.pass(250);
    expect([saved(), replica.record]).toEqual([record, record]);
  });

  it("is written again after a failure", () => {
    const { node, disk, replica, causes, saved } = setUp();
    disk.error = FULL;
    replica.saveRecord(fields);
    expect([replica.record, causes]).toEqual([null, [FULL.message]]);
    disk.error = null;
    node.pass(250);
    expect(saved()).toEqual(record);
  });
});

it("a new replica has no journal, and so nothing to keep or to compare", () => {
  const { replica } = setUp();
  const { journal, mustKeepJournal, isFromDisk } = replica;
  expect([journal.exists, mustKeepJournal, isFromDisk]).toEqual([false, false, false]);
});

it("a copy that is accepted becomes the state of the state machine", () => {
  const { replica, sent } = setUp();
  replica.accept(copyOf("a"), 0);
  expect(sent).toEqual(["accept"]);
});

it("a copy that a round has accepted no longer counts as read from disk", () => {
  const { replica } = setUp();
  replica.isFromDisk = true;
  replica.accept(copyOf("a"), 0);
  expect(replica.isFromDisk).toBe(false);
});

it("work that follows the tasks and the writes waits for both", () => {
  const { disk, replica, tasks, sent } = setUp();
  const work = vi.fn();
  disk.stall();
  tasks.run({ type: "reset" }, () => replica.saveRecord(fields));
  replica.afterTasksAndWrites(work);
  tasks.completed([null, null]);
  expect([sent, work.mock.calls]).toEqual([["reset", "ping"], []]);
  disk.resume();
  expect(work).toHaveBeenCalledOnce();
});

it("the time is that of the day until there is a copy, and then only moves forward", () => {
  const { replica, node } = setUp();
  node.startedAtMs = 7000.5;
  node.pass(10);
  const times = [replica.nowMs];
  replica.accept(copyOf("a"), 100);
  for (const observedMs of [50, 200]) {
    replica.observeTime(observedMs);
    times.push(replica.nowMs);
  }
  for (const baseId of ["a", "b"]) {
    replica.accept(copyOf(baseId), 500);
    times.push(replica.nowMs);
  }
  expect(times).toEqual([7010, 110, 200, 200, 510]);
});

it.each<[string, (replica: LocalReplica) => void, string[]]>([
  ["are released once with the same state", (replica) => replica.accept(copyOf("a"), 0), ["output"]],
  ["are dropped with another state", (replica) => replica.accept(copyOf("b"), 0), []],
  ["are dropped with the state machine", (replica) => replica.loseMachine(), []],
])("withheld outputs %s", (_, change, expected) => {
  const { replica } = setUp();
  const outputs: string[] = [];
  replica.releaseWithheld();
  replica.accept(copyOf("a"), 0);
  replica.withhold(() => outputs.push("output"));
  change(replica);
  for (let count = 0; count < 2; count++) replica.releaseWithheld();
  expect(outputs).toEqual(expected);
});

it("a journal that must be kept is renamed once, instead of being replaced", () => {
  const { node, disk, replica } = setUp();
  for (const mustKeep of [false, true, false]) {
    replica.mustKeepJournal ||= mustKeep;
    replica.replaceJournal(["state"], copyOf("a"));
  }
  expect([disk.journal.setAsideCount, node.log]).toEqual([1, [expect.stringContaining("kept as")]]);
});

it("the write that follows the renaming of a journal must succeed", () => {
  const { disk, replica, causes } = setUp();
  disk.journal.replace = (_chunks, done) => done(FULL);
  replica.mustKeepJournal = true;
  replica.replaceJournal(["state"], copyOf("a"));
  expect(causes).toEqual([FULL.message]);
});

describe("a snapshot that the journal needs", () => {
  /** The results of the tasks of `saveSnapshot`. */
  const WRITTEN = [
    { line: "first", isLast: false },
    { line: "second", isLast: true },
  ];

  function withEntry() {
    const setting = setUp();
    const { replica, tasks, disk } = setting;
    replica.accept(copyOf("a"), 0);
    tasks.completed([null]);
    replica.replaceJournal(["old"], copyOf("a"));
    replica.store("{}", replica.copy!, ignore);
    replica.journal.flush();
    return { ...setting, text: () => Buffer.from(disk.journal.bytes!).toString() };
  }

  it("replaces the journal, and describes the copy after the tasks that were pending", () => {
    const { replica, tasks, text } = withEntry();
    const done = vi.fn();
    tasks.run({ type: "ping" }, () => {
      replica.copy = copyOf("later");
    });
    replica.saveSnapshot(done);
    tasks.completed([null, ...WRITTEN]);
    expect(text()).toMatch(/^.*\n.* first\n.* second\n.*"later".*\n$/);
    expect(done.mock.calls).toEqual([[null]]);
  });

  it("is not written if the node has no copy", () => {
    const { disk, replica, tasks } = setUp();
    replica.saveSnapshot(ignore);
    tasks.completed(WRITTEN);
    expect(disk.journal.bytes).toBeNull();
  });

  it("that fails leaves the journal as it is", () => {
    const { replica, tasks, text } = withEntry();
    const [before, done] = [text(), vi.fn()];
    replica.saveSnapshot(done);
    tasks.completed([{ failure: "why" }]);
    expect([text(), done.mock.calls]).toEqual([before, [["why"]]]);
  });

  it("blocks the node on a full disk", () => {
    const { disk, replica, tasks, causes } = withEntry();
    disk.error = FULL;
    replica.saveSnapshot(ignore);
    tasks.completed(WRITTEN);
    expect(causes).toEqual([FULL.message]);
  });
});
