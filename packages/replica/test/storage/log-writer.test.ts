import type { CsError } from "@corosync/service";
import { describe, expect, it, vi } from "vitest";
import { Persistence } from "../../src/protocol/persistence.ts";
import { LogWriter } from "../../src/storage/log-writer.ts";
import { copyOf, term, write } from "../protocol/samples.ts";
import { settled, WatchedDisk } from "./watched-disk.ts";

/** With a state of 1,600 bytes, this makes a reserve of 1,100. */
const SLACK_BYTES = 8000;

function load(disk: WatchedDisk) {
  const copy = copyOf();
  const persistence = new Persistence(copy, { id: "a", promised: 0, clockOffsetMs: 0 });
  const file = disk.logFile();
  file.load(persistence);
  return { copy, log: copy.log, persistence, file };
}

/** A writer that has written a log of one entry. */
async function begin() {
  const disk = new WatchedDisk();
  const loaded = load(disk);
  const { copy, log, persistence, file } = loaded;
  const durable: number[] = [];
  const errors: CsError[] = [];
  const writer = new LogWriter(file, persistence, {
    slackBytes: SLACK_BYTES,
    written: () => durable.push(log.durableIndex),
    failed: (error) => errors.push(error),
  });
  const flush = () => {
    writer.write();
    return settled();
  };
  const add = () => {
    log.append(write(log.lastIndex));
    return flush();
  };
  expect([writer.isFull, writer.isBlocked]).toEqual([false, false]);
  copy.application.bytes = 1600;
  log.append(term(1));
  await flush();
  disk.calls = [];
  return { ...loaded, disk, writer, durable, errors, flush, add };
}

it.each([
  [31, 2, true],
  [32, 3, false],
])(
  "leaves 1/256 of the slack free: with %i bytes to spare, the log ends at %i",
  async (spare, index, isBlocked) => {
    const { file, writer, durable, add } = await begin();
    Object.assign(writer.host, { slackBytes: 32 * 256 });
    const append = vi.spyOn(file, "append");
    await add();
    file.directory.freeBytes = () => append.mock.calls[0]![0].length + spare;
    await add();
    expect([append.mock.calls.length, durable.at(-1), writer.isBlocked]).toEqual([
      index - 1,
      index,
      isBlocked,
    ]);
  },
);

it("reports an entry as durable only after its sync, and writes those that came meanwhile together", async () => {
  const { disk, add, durable, flush } = await begin();
  const resume = disk.pauseAt("sync log");
  for (let i = 0; i < 3; i++) await add();
  expect(durable).toEqual([1]);
  resume();
  await settled();
  await flush();
  expect(durable).toEqual([1, 2, 4]);
  disk.cutPower(() => 0);
  expect(load(disk).log.lastIndex).toBe(4);
});

it("does not look at the disk while nothing has changed", async () => {
  const { disk, writer, flush } = await begin();
  disk.capacityBytes = 0;
  await flush();
  expect(writer.isFull).toBe(false);
});

it("writes the commit index at the end, and nothing afterwards", async () => {
  const { disk, log, writer, add } = await begin();
  log.commitTo(1);
  await writer.end();
  await add();
  expect(load(disk).log).toMatchObject({ commitIndex: 1, lastIndex: 1 });
});

it("starts no write that is asked for while it ends", async () => {
  const { writer, add, durable } = await begin();
  await Promise.all([writer.end(), add()]);
  expect(durable).toEqual([1]);
});

it("discards the snapshot of a state that is replaced meanwhile, and writes the new one", async () => {
  const { disk, copy, flush, durable, errors } = await begin();
  const restore = (length: number) => {
    const source = copyOf([term(1), write(1), write(2)], length);
    const [head, ...chunks] = [...source.snapshot()].map((chunk) => Buffer.from(chunk));
    const snapshot = copy.openSnapshot(head!);
    for (const chunk of chunks) snapshot.add(chunk);
    copy.restore(snapshot, false);
  };
  restore(2);
  disk.before.set("yield", () => restore(3));
  await flush();
  expect([durable, errors, load(disk).copy.application.items]).toEqual([[1, 3], [], ["1", "2"]]);
});

describe("a write that fails", () => {
  it.each(["ENOSPC", "EDQUOT", "EFBIG"])("with %s is tried again after half a second", async (code) => {
    const { disk, writer, add, flush, durable, errors } = await begin();
    disk.nowMs = 100;
    disk.failAt("write log", code);
    await add();
    disk.nowMs = 599;
    await flush();
    expect([writer.isFull, writer.isBlocked, durable]).toEqual([true, true, [1]]);
    const resume = disk.pauseAt("sync log");
    disk.nowMs = 600;
    await flush();
    expect(writer.isFull).toBe(true);
    resume();
    await settled();
    expect([writer.isFull, writer.isBlocked, durable, errors]).toEqual([false, false, [1, 2], []]);
    expect(load(disk).log.lastIndex).toBe(2);
  });

  it("for another reason ends the writer", async () => {
    const { disk, add, durable, errors } = await begin();
    disk.failAt("sync log", "EIO");
    await add();
    await add();
    expect([durable, errors.map(({ cause }) => cause)]).toMatchObject([[1], [{ code: "EIO" }]]);
  });
});

it("counts the disk as full below the room for a snapshot and a reserve, and notices room without a write", async () => {
  const { disk, writer, add, flush } = await begin();
  disk.capacityBytes = disk.usedBytes + 2000;
  await add();
  for (const freeBytes of [2699, 2700]) {
    disk.capacityBytes = disk.usedBytes + freeBytes;
    await flush();
    expect([writer.isFull, writer.isBlocked]).toEqual([freeBytes < 2700, false]);
  }
});

describe("a snapshot is due", () => {
  /** Whether the writer begins a snapshot when the file has grown from `compacted` bytes to `length`. */
  async function isDue(stateBytes: number, freeBytes: number, length: number, compacted = 5000) {
    const { disk, copy, log, file, add, flush } = await begin();
    const growTo = async (bytes: number) => void (await file.append(Buffer.alloc(bytes - file.length - 9)));
    // An attempt that fails counts as the last snapshot.
    await growTo(compacted);
    copy.generation++;
    disk.failAt("yield", "ENOSPC");
    await flush();
    copy.generation--;
    await growTo(length);
    disk.nowMs = 500;
    disk.calls = [];
    copy.application.bytes = stateBytes;
    disk.capacityBytes = disk.usedBytes + freeBytes;
    log.commitTo(1);
    await add();
    return disk.calls[0] === "write log.new";
  }

  it("when the file is longer than twice the state and the slack", async () => {
    expect([await isDue(1600, 1e6, 11_200), await isDue(1600, 1e6, 11_201)]).toEqual([false, true]);
  });

  it("earlier when less than twice the reserve is spare", async () => {
    expect([await isDue(1600, 3800, 7000), await isDue(1600, 3799, 7000)]).toEqual([false, true]);
  });

  it("only if it would gain the reserve", async () => {
    expect([await isDue(16_000, 17_000, 18_000), await isDue(16_000, 17_000, 18_001)]).toEqual([false, true]);
  });

  it("only if the state fits", async () => {
    expect([await isDue(1600, 1600, 20_000), await isDue(1600, 1601, 20_000)]).toEqual([false, true]);
  });

  it("only if the file has grown by the reserve since the last attempt", async () => {
    expect([await isDue(1600, 1e6, 21_100, 20_000), await isDue(1600, 1e6, 21_101, 20_000)]).toEqual([
      false,
      true,
    ]);
  });
});
