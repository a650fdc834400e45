import { Readable } from "node:stream";
import type { OtherFile } from "@corosync/engine";
import { describe, expect, it, vi } from "vitest";
import { recordOf } from "../../test/announcements.ts";
import { idleRound, ignore, type RoundOptions } from "../../test/idle-round.ts";
import { sampleCopy } from "../../test/sample-copy.ts";
import { TestDisk } from "../../test/test-disk.ts";
import type { Copy } from "../protocol/messages.ts";
import { LocalFiles } from "./local-files.ts";

const PREPARED = { prepare: { upgradeFailure: null, isChanged: false } };
const never = () => false;
const turn = () => new Promise(setImmediate);

function setUp(options?: RoundOptions) {
  const setting = idleRound(options);
  return { ...setting, files: new LocalFiles(setting.parts), done: vi.fn() };
}

/** Returns a disk with the journal of a copy, and with a record that the journal covers unless `record` says otherwise. */
function diskWith(fields: Partial<Copy> = {}, record: object = {}): TestDisk {
  const { replica, disk } = idleRound();
  const copy = sampleCopy(fields);
  replica.replaceJournal(["state"], copy);
  replica.saveRecord(recordOf({ epoch: copy.epoch, applied: 0, ...record }));
  return disk;
}

function restored(options: RoundOptions) {
  const setting = setUp(options);
  setting.files.restore(setting.done, never);
  setting.answer(PREPARED);
  return setting;
}

it("a node without files has no copy, and has not begun anew next to another node's files", () => {
  expect(setUp().files).toMatchObject({ hasCopy: false, hasBegunAnew: false });
});

describe("a journal that is restored", () => {
  it("is read one portion at a time, each after the state machine has taken the last one", () => {
    const { files, answer, done } = setUp({ disk: diskWith() });
    files.restore(done, never);
    expect(answer(PREPARED).slice(-4)).toEqual(["read", "ping", "prepare", "accept"]);
  });

  it("continues at the agreed time of its last write, however long the node has been running", () => {
    const { files, node, replica, answer, done } = setUp({ disk: diskWith() });
    node.pass(5000);
    files.restore(done, never);
    answer(PREPARED);
    expect(replica.nowMs).toBe(0);
  });

  it("is outdated if the record is ahead of it, even if it has no commands", () => {
    expect(restored({ disk: diskWith({}, { applied: 2 }) }).replica.copy?.isOutdated).toBe(true);
  });

  it("is not passed to the state machine if the node gives up while the file is read", () => {
    const { files, pending, done } = setUp({ disk: diskWith() });
    files.restore(done, () => true);
    expect(pending).toEqual([]);
  });

  it("is not accepted if the node gives up while its state is prepared", () => {
    const { files, tasks, pending, answer, done } = setUp({ disk: diskWith() });
    const isCancelled = vi.fn(never);
    files.restore(done, isCancelled);
    tasks.completed(pending.splice(0).map(() => null));
    isCancelled.mockReturnValue(true);
    expect([answer(PREPARED), done.mock.calls]).toEqual([["prepare"], []]);
  });
});

describe("a journal that the service's code cannot load", () => {
  function refused(requireQuorum: boolean) {
    const setting = setUp({ disk: diskWith(), requireQuorum });
    setting.files.restore(setting.done, never);
    setting.answer({ prepare: { failure: "a command is missing" } });
    return setting;
  }

  it("keeps a node without requireQuorum out of the service", () => {
    const { failures, done } = refused(false);
    expect([failures, done.mock.calls]).toEqual([[expect.stringContaining("a command is missing")], []]);
  });

  it("is reported and kept with requireQuorum", () => {
    const { replica, problem } = refused(true);
    expect([problem(), replica.mustKeepJournal]).toEqual([
      expect.stringContaining("a command is missing"),
      true,
    ]);
  });
});

it("a node stays out if it cannot load the journal of a newer version, although it requires quorum", () => {
  const disk = diskWith({ release: { version: 2, operations: [] } });
  const { files, answer, failures, done } = setUp({ disk, version: 1, requireQuorum: true });
  files.restore(done, never);
  answer({ prepare: { failure: "calls of version 2" } });
  expect([failures, done.mock.calls]).toEqual([[expect.stringContaining("calls of version 2")], []]);
});

describe("a clean stop", () => {
  it("does not fail if the state machine is lost while the disk is busy", () => {
    const { files, replica, disk, answer } = restored({ disk: diskWith() });
    replica.isFromDisk = false;
    disk.stall();
    replica.saveRecord(replica.record!);
    files.saveAtStop(ignore);
    answer();
    replica.loseMachine();
    expect(() => disk.resume()).not.toThrow();
  });
});

describe("a snapshot of format 3", () => {
  async function withSnapshot(disk = new TestDisk()) {
    const header = JSON.stringify({ copy: { ...sampleCopy(), interruption: null }, nowMs: 0 });
    await disk.files.writeSnapshot(Readable.from([header, "state\n"]));
    return setUp({ disk });
  }

  it("is converted although the node has no record", async () => {
    const { files, disk, done } = await withSnapshot();
    files.restore(done, never);
    await turn();
    expect(disk.journal.bytes).not.toBeNull();
  });

  it("replaces the journal of an earlier conversion, without keeping that journal", async () => {
    const disk = diskWith();
    disk.files.save(JSON.stringify(recordOf({ format: 3 })), ignore);
    const { files, done } = await withSnapshot(disk);
    files.restore(done, never);
    await turn();
    expect(disk.journal.setAsideCount).toBe(0);
  });

  it("is not converted if the node gives up while the snapshot is read", async () => {
    const { files, disk, done } = await withSnapshot();
    files.restore(done, () => true);
    await turn();
    expect(disk.journal.bytes).toBeNull();
  });

  it("is not reported as kept if it has vanished", async () => {
    const { files, disk, node } = await withSnapshot();
    await disk.files.setSnapshotAside();
    files.recordSaved();
    await turn();
    expect(node.log).toEqual([]);
  });

  it("is looked for only until it has been renamed", async () => {
    const { files, host } = await withSnapshot();
    const rename = vi.spyOn(host.storage, "setSnapshotAside");
    for (let count = 0; count < 2; count++) files.recordSaved();
    expect(rename).toHaveBeenCalledOnce();
  });
});

describe("a listed node's files in the same directory", () => {
  const JOURNAL = { name: "service_jobs_2.journal", nodeId: 2, isForeign: false, isSnapshot: true };
  const RECORD = { ...JOURNAL, name: "service_jobs_2", isSnapshot: false };

  function beside(otherFiles: OtherFile[], requireQuorum: boolean) {
    const { node, host, parts } = idleRound({ requireQuorum });
    for (const at of [0, 1]) node.map.setNumber(`nodelist.node.${at}.nodeid`, "u32", at + 1);
    const own = host.storage.inspect();
    host.storage.inspect = () => ({ ...own, otherFiles });
    return new LocalFiles(parts);
  }

  it.each<[string, OtherFile[], boolean, boolean]>([
    ["a journal", [JOURNAL], false, true],
    ["a journal, with requireQuorum", [JOURNAL], true, false],
    ["only a record", [RECORD], false, false],
    [
      "a journal that is reported with another cluster's file",
      [JOURNAL, { ...RECORD, isForeign: true }],
      false,
      false,
    ],
  ])(
    "decide whether a node without a record has begun anew: %s",
    (_, otherFiles, requireQuorum, expected) => {
      expect(beside(otherFiles, requireQuorum).hasBegunAnew).toBe(expected);
    },
  );
});
