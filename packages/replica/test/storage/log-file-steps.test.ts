import { crc32 } from "node:zlib";
import { describe, expect, it } from "vitest";
import { storageError } from "../../src/storage/log-file.ts";
import { settled, WatchedDisk } from "./watched-disk.ts";

const HEADER_BYTES = 4096;
const STAMPING = ["begin stamp.new", "sync stamp.new", "rename stamp.new", "sync directory"];
const GONE = "was deleted, moved, truncated or replaced";

function open(disk: WatchedDisk, owner?: string) {
  const file = disk.logFile(owner);
  const found = { texts: [] as string[], isCopy: false };
  file.load({
    load: (frames, isCopy) => {
      found.texts = Array.from(frames, ({ isRecord, payload }) => (isRecord ? `${payload}` : `(${payload})`));
      found.isCopy = isCopy();
    },
  });
  const append = (text: string) => file.append(Buffer.from(text));
  const replace = (text: string | null) =>
    file.replace([Buffer.from("chunk")], () => (text === null ? null : Buffer.from(text)));
  return { file, append, replace, ...found };
}

function refusal(disk: WatchedDisk, owner?: string): string {
  try {
    open(disk, owner);
    return "accepted";
  } catch (error) {
    return (error as Error).message;
  }
}

/** A log with a chunk and the record "1", opened again. */
async function begin(birth = "") {
  const disk = new WatchedDisk();
  disk.birth = birth;
  const first = open(disk);
  await first.replace("1");
  await first.file.close();
  disk.calls = [];
  return { disk, ...open(disk) };
}

function checked(bytes: Buffer): Buffer {
  return Buffer.concat([new Uint8Array(Uint32Array.of(crc32(bytes)).buffer), bytes]);
}

describe("a record", () => {
  it("is synced before the header counts it, and before the call resolves", async () => {
    const { disk, append } = await begin();
    await append("2");
    await settled();
    disk.calls = [];
    await append("3");
    expect(disk.calls).toEqual(["write log", "sync log", "begin log"]);
    disk.cutPower(() => 0);
    expect(open(disk)).toMatchObject({ texts: ["(chunk)", "1", "2", "3"], isCopy: false });
  });

  it.each([
    ["nothing", Buffer.alloc(0)],
    ["a part of a frame", Buffer.from("part of a frame")],
    ["a frame without a payload", checked(Buffer.of(0, 0, 0, 0, 3))],
  ])("follows the last whole one, with %s after that", async (_, tail) => {
    const { disk } = await begin();
    disk.overwrite("log", Buffer.concat([disk.read("log"), tail]));
    await open(disk).append("2");
    const removal = tail.length > 0 ? ["truncate log", "sync log"] : [];
    expect(disk.calls.slice(0, disk.calls.indexOf("write log"))).toEqual(["sync directory", ...removal]);
    expect(open(disk).texts).toEqual(["(chunk)", "1", "2"]);
  });

  it("survives a power cut although the last run ended before it had synced the name of the log", async () => {
    const { disk, replace } = await begin();
    disk.pauseAt("sync directory");
    void replace("2");
    await settled();
    disk.killProgram();
    disk.pauseAt("sync stamp.new");
    await open(disk).append("3");
    disk.cutPower(() => 1);
    expect(open(disk).texts).toEqual(["(chunk)", "2", "3"]);
  });

  it.each(["sync log", "begin log"])("that fails at %j is removed before the next", async (call) => {
    const { disk, append } = await begin();
    await append("1");
    await settled();
    disk.failAt(call, "ENOSPC");
    await expect(append("a long record")).rejects.toThrow("ENOSPC");
    disk.calls = [];
    await append("2");
    expect(disk.calls.slice(0, 3)).toEqual(["truncate log", "sync log", "write log"]);
  });

  it("that does not fit gives back at once the room that it took", async () => {
    const { disk, append, file } = await begin();
    const { length } = file;
    disk.capacityBytes = disk.usedBytes + 20;
    await expect(append("x".repeat(100))).rejects.toMatchObject({ code: "ENOSPC" });
    expect([disk.calls.at(-1), disk.read("log").length, file.length]).toEqual([
      "truncate log",
      length,
      length,
    ]);
  });

  it.each<[string, (disk: WatchedDisk) => void]>([
    ["deleted", (disk) => disk.files.remove("log")],
    ["truncated", (disk) => disk.overwrite("log", disk.read("log").subarray(0, HEADER_BYTES))],
    [
      "replaced",
      (disk) => {
        disk.overwrite("copy", disk.read("log"));
        disk.files.rename("copy", "log");
      },
    ],
  ])("fails if the log is %s before or during the write", async (_, change) => {
    const before = await begin();
    change(before.disk);
    await expect(before.append("2")).rejects.toThrow(GONE);
    await expect(before.replace("2")).rejects.toThrow(GONE);
    const during = await begin();
    during.disk.before.set("sync log", () => change(during.disk));
    await expect(during.append("2")).rejects.toThrow(GONE);
  });
});

describe("a snapshot", () => {
  it("is synced before it gets its name, and the name before the call resolves", async () => {
    const { disk, replace, append, file } = await begin();
    expect(await replace("2")).toBe(true);
    expect(disk.calls).toEqual([
      ...["write log.new", "write log.new", "yield", "write log.new", "begin log.new"],
      ...["sync log.new", "rename log.new", "sync directory", ...STAMPING],
    ]);
    disk.calls = [];
    await append("3");
    await file.close();
    expect(disk.calls).toEqual(["write log", "sync log", "begin log", "close directory"]);
    expect([disk.openFiles, open(disk).texts]).toEqual([0, ["(chunk)", "2", "3"]]);
  });

  it("leaves nothing behind if it is given up, fails or is interrupted", async () => {
    const { disk, replace } = await begin();
    expect(await replace(null)).toBe(false);
    disk.failAt("sync log.new", "ENOSPC");
    await expect(replace("2")).rejects.toMatchObject({ code: "ENOSPC" });
    expect([disk.openFiles, disk.files.list()]).toEqual([1, ["log", "stamp"]]);
    disk.overwrite("log.new", Buffer.from("unfinished"));
    expect([open(disk).texts, disk.files.list()]).toEqual([
      ["(chunk)", "1"],
      ["log", "stamp"],
    ]);
  });

  it("does not report a lack of room once the old contents are gone", async () => {
    const { disk, replace } = await begin();
    disk.failAt("sync directory", "ENOSPC");
    const error = await replace("2").catch((caught) => caught);
    expect([error.code, error.cause.code]).toEqual([undefined, "ENOSPC"]);
  });
});

describe("the stamp", () => {
  it("is replaced at the first record, and then once a second", async () => {
    const { disk, append } = await begin();
    const counts = [];
    for (const nowMs of [600, 1599, 1600]) {
      disk.nowMs = nowMs;
      await append("2");
      await settled();
      counts.push(disk.calls.filter((call) => call === "rename stamp.new").length);
    }
    expect(counts).toEqual([1, 1, 2]);
  });

  it("delays no record, is written once at a time, and is waited for by close", async () => {
    const { disk, append, file } = await begin();
    const resume = disk.pauseAt("sync stamp.new");
    await append("2");
    disk.nowMs = 5000;
    await append("3");
    const closed = file.close();
    await settled();
    resume();
    await closed;
    expect(disk.calls.filter((call) => !call.endsWith(" log"))).toEqual([
      "sync directory",
      ...STAMPING,
      "close directory",
    ]);
  });

  it("may fail, and is written whole the next time", async () => {
    const { disk, replace } = await begin();
    disk.failAt("sync stamp.new", "EMFILE");
    expect([await replace("2"), disk.openFiles]).toEqual([true, 1]);
    disk.overwrite("stamp.new", Buffer.alloc(1000));
    await replace("3");
    expect(open(disk).isCopy).toBe(false);
  });

  it("of a longer log that a snapshot has replaced is no sign of a backup", async () => {
    const { disk, append, replace } = await begin();
    await append("a long record");
    await settled();
    disk.failAt("sync stamp.new", "ENOSPC");
    await replace("2");
    expect(open(disk).isCopy).toBe(false);
  });

  it("reveals an older log that is written over the file", async () => {
    const { disk, append } = await begin();
    const backup = disk.read("log");
    await append("2");
    await settled();
    disk.overwrite("log", backup);
    expect(open(disk).isCopy).toBe(true);
  });
});

describe("a directory", () => {
  it.each(["log", "stamp"])("is a copy if its %s is one", async (name) => {
    const { disk } = await begin();
    disk.overwrite("copy", disk.read(name));
    disk.files.rename("copy", name);
    expect(open(disk).isCopy).toBe(true);
  });

  it("is a copy without a stamp", async () => {
    const { disk } = await begin();
    disk.files.remove("stamp");
    expect(open(disk).isCopy).toBe(true);
  });

  it("is a copy if its stamp is damaged", async () => {
    const { disk } = await begin();
    disk.overwrite("stamp", disk.read("stamp").subarray(0, -1));
    expect(open(disk).isCopy).toBe(true);
  });

  it.each([
    ["1", "1", false],
    ["1", "2", true],
    ["", "2", false],
    ["1", "", false],
  ])("with the birth time %j, now %j, is a copy: %s", async (then, now, isCopy) => {
    const { disk } = await begin(then);
    disk.birth = now;
    expect(open(disk).isCopy).toBe(isCopy);
  });

  it("without a log may hold only its own files and hidden ones", async () => {
    const disk = new WatchedDisk();
    for (const name of ["log.new", "stamp", "stamp.new", "lost+found", ".lock"]) disk.files.open(name);
    await open(disk).file.close();
    disk.files.open("notes");
    expect(refusal(disk)).toMatch(/CS_ERR_INVALID_PARAM.*contains "notes"; use an empty directory/);
  });

  it("is refused if it has another owner or format", async () => {
    const { disk } = await begin();
    expect(refusal(disk, "another")).toMatch(/storage simulated.*it belongs to a test, not to another/);
    const header = Buffer.concat([checked(Buffer.alloc(6))], HEADER_BYTES);
    for (const format of [1, 3]) {
      const advice = format === 1 ? /version 0\.1.* dump.* restore/ : /format 3, but .* reads 2/;
      const head = Buffer.from(JSON.stringify({ format }));
      const frame = checked(Buffer.concat([Buffer.of(head.length, 0, 0, 0, 1), head]));
      disk.overwrite("log", Buffer.concat([header, frame]));
      expect(refusal(disk)).toMatch(advice);
    }
  });

  it("is refused if what was synced is changed or missing", async () => {
    const { disk, append } = await begin();
    const last = disk.read("log").length;
    await append("2");
    const whole = disk.read("log");
    const places = [0, 4, 9].flatMap((at) => [[at, 0] as const, [last + at, last] as const]);
    for (const [at, frame] of places)
      for (const damaged of [whole.with(at, whole[at]! ^ 1), whole.subarray(0, at)]) {
        disk.overwrite("log", damaged);
        expect(refusal(disk)).toMatch(`is damaged at byte ${frame}.`);
      }
  });
});

it("names the directory in an error of the system, once", () => {
  for (const message of ["log.new is gone", "log.new is gone."]) {
    const cause = new Error(message);
    const error = storageError("/data", cause);
    expect(error).toMatchObject({ code: "CS_ERR_FAILED_OPERATION", cause });
    expect(error.message).toMatch(/storage \/data.* log\.new is gone\.$/);
    expect(storageError("/other", error)).toBe(error);
  }
});
