import fs, {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { files } from "@corosync/support/system";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { StoreDirectory, storageError } from "../src/storage/directory.ts";
import { BUSY_MS, openSqlite } from "../src/storage/sqlite.ts";
import { checkDatabase } from "../src/store/check-database.ts";
import { encodeKey } from "../src/store/entry.ts";
import { errorWith, failWith } from "./coded-errors.ts";
import { StoredMember } from "./storage/stored-member.ts";

let folder: string;
let path: string;
let file: string;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "directory-"));
  // Longer than the path of a socket may be, and with characters that a URI treats specially.
  path = join(folder, "a".repeat(120), "state?#%41");
  file = join(path, "store.db");
  const { member, directory } = await open();
  const map = member.tables.createMap("m", false);
  for (const key of ["first key", "second key"])
    member.tables.put(map, {
      key: encodeKey(key),
      revision: 1,
      expiresAtMs: null,
      value: Buffer.from(`value of ${key}`),
    });
  await member.append(1, 2);
  await directory.close();
});
afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
  rmSync(folder, { recursive: true });
});

async function open(at = path) {
  const directory = await StoreDirectory.open(at, async (each) => checkDatabase(each));
  return { directory, member: new StoredMember(directory) };
}

async function read(at = path) {
  const { directory, member } = await open(at);
  await directory.close();
  return { sequences: member.sequences, keepsId: member.keepsId };
}

/** Opens the directory until the end of the test, with no transaction open. */
async function openForTest(at = path) {
  const opened = await open(at);
  opened.member.database.commit();
  onTestFinished(() => opened.directory.close());
  return opened;
}

const FILLER_BYTES = 200_000;
const sizeOf = (name: string) => statSync(join(path, name), { throwIfNoEntry: false })?.size ?? 0;

function addFiller(directory: StoreDirectory) {
  directory.connection.exec(`CREATE TABLE filler AS SELECT zeroblob(${FILLER_BYTES})`);
  directory.reserveForCheckpoint();
}

/** Holds the present state of the database until the end of the test. */
function startReader() {
  const reader = openSqlite(file, "ro");
  reader.exec("BEGIN");
  reader.get("SELECT * FROM entries");
  onTestFinished(() => reader.close());
}

function setVolume({ freeKib = 0, volumeKib = 10_000 }) {
  // As on NFS and virtiofs, the preferred transfer size differs from the unit of the counts.
  const sizes = { frsize: 1024, bsize: 2 ** 20 };
  vi.spyOn(fs, "statfsSync").mockReturnValue({ bavail: freeKib, blocks: volumeKib, ...sizes } as never);
  syncBuiltinESMExports();
}

it("has an entry on the medium before it counts as durable", async () => {
  // The medium has the database, which no checkpoint changes here, and what the write-ahead log had when a sync began.
  const medium = join(folder, "medium");
  cpSync(path, medium, { recursive: true });
  const { fdatasync } = files;
  vi.spyOn(files, "fdatasync").mockImplementation(async (fd) => {
    const synced = fs.fstatSync(fd).ino === statSync(`${file}-wal`).ino ? readFileSync(`${file}-wal`) : "";
    await fdatasync(fd);
    writeFileSync(join(medium, "store.db-wal"), synced);
  });
  const { directory, member } = await open();
  await member.append(3);
  expect(member.log.durableIndex).toBe(4);
  expect((await read(medium)).sequences).toEqual([1, 2, 3]);
  // Only then does SQLite sync a checkpoint before it reuses the write-ahead log.
  expect(directory.connection.get("PRAGMA synchronous")).toEqual([1]);
  await directory.close();
});

it("distinguishes a copied directory from a moved one, and lets only its user read it", async () => {
  expect(statSync(file).mode & 0o777).toBe(0o600);
  cpSync(path, join(folder, "copy"), { recursive: true, preserveTimestamps: true });
  renameSync(path, join(folder, "moved"));
  expect(await read(join(folder, "moved"))).toEqual({ sequences: [1, 2], keepsId: true });
  expect(await read(join(folder, "copy"))).toEqual({ sequences: [1, 2], keepsId: false });
});

it("does not take a clean restart for a restored backup where the system has no birth times", async () => {
  const { statSync: real } = fs;
  vi.spyOn(fs, "statSync").mockImplementation(((name: string, options: { bigint: true }) => {
    const stats = real(name, options);
    return stats && Object.assign(stats, { birthtimeNs: stats.ctimeNs });
  }) as never);
  vi.spyOn(files, "stat").mockImplementation(async (name) => fs.statSync(name, { bigint: true }));
  syncBuiltinESMExports();
  const { directory, member } = await open();
  await member.append(3);
  await directory.close();
  cpSync(path, join(folder, "copy"), { recursive: true });
  expect((await read()).keepsId).toBe(true);
  expect((await read(join(folder, "copy"))).keepsId).toBe(false);
});

it.each([[["store.db", "stamp", "synced"]], [["store.db"]]])(
  "notices a backup that is written over %j",
  async (names) => {
    const backup = names.map((name) => [join(path, name), readFileSync(join(path, name))] as const);
    const { directory, member } = await open();
    await member.append(3);
    await directory.close();
    for (const [name, bytes] of backup) writeFileSync(name, bytes);
    expect(await read()).toEqual({ sequences: [1, 2], keepsId: false });
  },
);

it("notices that the end of the write-ahead log is gone, which SQLite takes for an interrupted write", async () => {
  const { directory, member } = await open();
  await member.append(3);
  const [before, wal] = [readFileSync(file), readFileSync(`${file}-wal`)];
  await member.append(4);
  await directory.close();
  writeFileSync(file, before);
  writeFileSync(`${file}-wal`, wal);
  expect(await read()).toEqual({ sequences: [1, 2, 3], keepsId: false });
});

describe.each(["store.db", "store.db-wal"])("in use, notices that %s is", (name) => {
  it.each<[string, (target: string) => void]>([
    ["deleted", (target) => rmSync(target)],
    ["truncated", (target) => truncateSync(target, statSync(target).size - 1)],
    [
      "replaced",
      (target) => {
        cpSync(target, `${target}.copy`);
        renameSync(`${target}.copy`, target);
      },
    ],
  ])("%s", async (_, harm) => {
    const { directory, member } = await open();
    await member.append(3);
    harm(join(path, name));
    expect(() => member.append(4)).toThrow(`The file "${name}" was deleted, moved, truncated or replaced`);
    await directory.close();
  });
});

describe("the check of a database", () => {
  it.each([
    ["UPDATE entries SET value = x'00' WHERE id = 2", "entry 2 has a wrong checksum"],
    ["UPDATE entries SET revision = 9007199254740993 WHERE id = 2", "entry 2 has a wrong checksum"],
    ["UPDATE entries SET expires = 1 WHERE id = 3", "entry 3 has a wrong checksum"],
    ["DELETE FROM entries WHERE id = 2", "the entries do not add up to their checksum"],
    ["UPDATE maps SET count = 1", "map 1 has a wrong checksum"],
    ["DELETE FROM maps", "the entries do not add up"],
    ["DELETE FROM log WHERE id = 2", "entry 2 of the log is missing"],
  ])("refuses one after %s, and leaves it as it is", async (sql, message) => {
    const connection = openSqlite(file);
    connection.exec(sql);
    connection.close();
    const before = readFileSync(file);
    await expect(open()).rejects.toThrow(`the database is damaged: ${message}`);
    expect(readFileSync(file).equals(before)).toBe(true);
  });
});

it.each([
  [{ code: "ENOSPC" }, true],
  [{ code: "EFBIG" }, true],
  [{ errno: -constants.errno.EDQUOT }, true],
  [{ code: "EIO" }, false],
])("tells a full disk from a failing one when its own write gets %j", async (fields, isFull) => {
  const { directory } = await open();
  vi.spyOn(fs, "truncateSync").mockImplementation(() => {
    throw Object.assign(new Error("refused"), fields);
  });
  syncBuiltinESMExports();
  expect(directory.probeForFullDisk(errorWith("SQLITE_IOERR_WRITE"))).toEqual(isFull);
  expect(fs.existsSync(join(path, ".probe"))).toBe(false);
  await directory.close();
});

it("reserves the room for a checkpoint, and releases it when the checkpoint finds no other", async () => {
  const { directory, member } = await open();
  member.database.commit();
  const { connection } = directory;
  connection.exec("CREATE TABLE filler AS SELECT zeroblob(500000)");
  directory.reserveForCheckpoint();
  const reserve = join(path, "reserve");
  const securedBytes = statSync(reserve).size + statSync(file).size;
  const { get } = connection;
  vi.spyOn(connection, "get").mockImplementation((sql) => {
    if (sql.includes("checkpoint") && fs.existsSync(reserve)) throw errorWith("SQLITE_FULL");
    return get(sql);
  });
  expect(directory.reclaimRoom()).toBe(true);
  expect(directory.measure().walBytes).toBe(0);
  const spareBytes = securedBytes - statSync(file).size;
  expect(spareBytes).toBeGreaterThanOrEqual(0);
  expect(spareBytes).toBeLessThan(65_536);
  await directory.close();
});

it("refuses a directory that is in use or holds something else", async () => {
  const { directory } = await open();
  await expect(open()).rejects.toMatchObject({ code: "CS_ERR_BUSY" });
  await directory.close();
  const other = join(folder, "other");
  mkdirSync(join(other, "lost+found"), { recursive: true });
  writeFileSync(join(other, "log"), "");
  await expect(open(other)).rejects.toThrow('it has no file "store.db", but contains "log"');
  rmSync(join(other, "log"));
  expect(await read(other)).toEqual({ sequences: [], keepsId: false });
});

it("names the directory in an error of the system, once", () => {
  const error = storageError("/a", new Error("it is broken."));
  expect(error.message).toBe("storage /a: CS_ERR_FAILED_OPERATION. it is broken.");
  expect(storageError("/b", error)).toEqual(error);
});

it("leaves no name of a temporary database, which goes on working", async () => {
  const directory = StoreDirectory.temporary();
  directory.connection.exec("CREATE TABLE numbers (number)");
  const reader = openSqlite(join(directory.path, "store.db"), "ro");
  directory.unlink();
  directory.connection.exec("INSERT INTO numbers VALUES (7)");
  expect(fs.existsSync(directory.path)).toBe(false);
  expect(reader.all("SELECT * FROM numbers")).toEqual([[7]]);
  reader.close();
  await directory.close();
});

it("keeps the write-ahead log while the database is missing, so that putting it back loses nothing", async () => {
  const { member } = await openForTest();
  await member.append(3);
  const crashed = join(folder, "crashed");
  mkdirSync(crashed);
  cpSync(`${file}-wal`, join(crashed, "store.db-wal"));
  await expect(open(crashed)).rejects.toThrow(/"store.db" is missing. Keep the directory/);
  cpSync(file, join(crashed, "store.db"));
  expect((await read(crashed)).sequences).toEqual([1, 2, 3]);
});

it.each(["old-store.db", "synced.txt", "reserved", "lost+found2"])(
  "takes %s for another program's file",
  async (name) => {
    const other = join(folder, "other");
    mkdirSync(join(other, name), { recursive: true });
    await expect(open(other)).rejects.toMatchObject({
      code: "CS_ERR_INVALID_PARAM",
      message: expect.stringContaining(`contains "${name}"`),
    });
  },
);

it("tells the operator to keep a database that another program has locked", () => {
  const error = new Error("failed", { cause: errorWith("SQLITE_BUSY_SNAPSHOT") });
  expect(storageError("/a", error).message).toContain("Keep the directory");
});

it("keeps the full stops within the message of an error", () => {
  expect(storageError("/a", new Error("store.db is broken")).message).toContain("store.db is broken.");
});

describe("a sync", () => {
  /** A directory has to be opened to be synced. Returns a function that lists what was opened since. */
  function watchOpens() {
    const { mock } = vi.spyOn(files, "open");
    return () => mock.calls.map(([opened]) => opened);
  }

  it("covers the parent of each directory that was created", async () => {
    const opened = watchOpens();
    await openForTest(join(folder, "new", "store"));
    expect(opened()).toEqual(expect.arrayContaining([join(folder, "new"), folder]));
  });

  it("covers the name of the write-ahead log, the first time only", async () => {
    const { directory } = await openForTest();
    const opened = watchOpens();
    await directory.sync();
    expect(opened()).toEqual([path]);
    await directory.sync();
    expect(opened()).toEqual([path]);
  });

  it("fails with the error of the disk", async () => {
    const { directory } = await openForTest();
    vi.spyOn(files, "fdatasync").mockRejectedValue(errorWith("EIO"));
    await expect(directory.sync()).rejects.toThrow("EIO");
  });
});

it("closes every file that it has opened", async () => {
  const { directory, member } = await open();
  await member.append(3);
  await directory.close();
  const links = fs.readdirSync("/proc/self/fd").map((fd) => `/proc/self/fd/${fd}`);
  const files = links.filter((link) => fs.existsSync(link)).map((link) => fs.readlinkSync(link));
  expect(files.filter((name) => name.startsWith(folder))).toEqual([]);
});

it("identifies a file by its inode and its birth time", async () => {
  const { directory } = await openForTest();
  const { ino, birthtimeNs } = statSync(file, { bigint: true });
  expect(directory.identity("store.db")).toEqual({ inode: `${ino}`, birth: `${birthtimeNs || ""}` });
});

it.each([
  { changedNs: 1n, touches: 1 },
  { changedNs: 2n, touches: 0 },
])(
  "trusts a birth time that differs from the last change, or outlasts one: touches $touches",
  async ({ changedNs, touches }) => {
    const { statSync: real } = fs;
    vi.spyOn(fs, "statSync").mockImplementation(((name: string, options: { bigint: boolean }) => {
      const stats = real(name, options);
      return stats && options.bigint ? Object.assign(stats, { birthtimeNs: 1n, ctimeNs: changedNs }) : stats;
    }) as never);
    vi.spyOn(files, "stat").mockImplementation(async (name) => fs.statSync(name, { bigint: true }));
    const touch = vi.spyOn(files, "utimes");
    syncBuiltinESMExports();
    const { directory } = await openForTest();
    expect(directory.identity("store.db")?.birth).toBe("1");
    expect(touch).toHaveBeenCalledTimes(touches);
  },
);

describe("the room on the volume", () => {
  it("includes what the files have beyond their data", async () => {
    const { directory } = await openForTest();
    const dataBytes = statSync(file).size;
    addFiller(directory);
    directory.connection.exec("DROP TABLE filler");
    setVolume({ freeKib: 10, volumeKib: 100 });
    const walBytes = sizeOf("store.db-wal");
    const roomBytes = 10_240 + sizeOf("store.db") + walBytes + sizeOf("reserve") - dataBytes;
    expect(directory.measure()).toEqual({ volumeBytes: 102_400, freeBytes: 10_240, walBytes, roomBytes });
  });

  it("is unlimited on a file system that reports no size", async () => {
    const { directory } = await openForTest();
    setVolume({ freeKib: 0, volumeKib: 0 });
    expect(directory.reclaimRoom()).toBe(true);
  });

  it.each([
    { freeKib: 255, hasRoom: false },
    { freeKib: 256, hasRoom: true },
  ])("does not include a write-ahead log that a reader holds: %j", async ({ freeKib, hasRoom }) => {
    const { directory } = await openForTest();
    startReader();
    addFiller(directory);
    setVolume({ freeKib });
    expect(directory.reclaimRoom()).toBe(hasRoom);
  });

  it("is lacking while a checkpoint finds none", async () => {
    const { directory } = await openForTest();
    vi.spyOn(directory.connection, "get").mockImplementation(failWith("SQLITE_FULL"));
    expect(directory.reclaimRoom()).toBe(false);
  });

  it("is not blamed for a checkpoint that a failing disk refuses", async () => {
    const { directory } = await openForTest();
    vi.spyOn(directory.connection, "get").mockImplementationOnce(failWith("SQLITE_IOERR_WRITE"));
    expect(() => directory.reclaimRoom()).toThrow("SQLITE_IOERR_WRITE");
  });

  it("is lacking when the largest file has reached the limit on the size of files", async () => {
    const { directory } = await openForTest();
    addFiller(directory);
    vi.spyOn(fs, "truncateSync").mockImplementation((_path, bytes) => {
      if (bytes! > sizeOf("store.db-wal")) throw errorWith("EFBIG");
    });
    syncBuiltinESMExports();
    expect(directory.probeForFullDisk(errorWith("SQLITE_IOERR_WRITE"))).toBe(true);
  });

  it("is lacking when a quota leaves less than a block", async () => {
    const { directory } = await openForTest();
    vi.spyOn(fs, "writeFileSync").mockImplementation((_path, bytes) => {
      if ((bytes as Buffer).length >= 4096) throw errorWith("ENOSPC");
    });
    syncBuiltinESMExports();
    expect(directory.probeForFullDisk(errorWith("SQLITE_IOERR_WRITE"))).toBe(true);
  });

  it("is lacking when not even an empty file can be created", async () => {
    const { directory } = await openForTest();
    vi.spyOn(fs, "writeFileSync").mockImplementation(failWith("ENOSPC"));
    syncBuiltinESMExports();
    expect(directory.probeForFullDisk(errorWith("SQLITE_IOERR_WRITE"))).toBe(true);
  });
});

describe("a checkpoint", () => {
  it.each([
    { mode: "RESTART", keepsRoom: true },
    { mode: "TRUNCATE", keepsRoom: false },
  ] as const)(
    "keeps the room of the log and the reserve, or gives both back: %j",
    async ({ mode, keepsRoom }) => {
      const { directory } = await openForTest();
      addFiller(directory);
      expect(directory.checkpoint(mode, 0)).toBe(true);
      expect(sizeOf("store.db-wal") > 0).toBe(keepsRoom);
      expect(sizeOf("reserve") > 0).toBe(keepsRoom);
    },
  );

  it("leaves the usual time limit for locks in force", async () => {
    const { directory } = await openForTest();
    directory.checkpoint("TRUNCATE", 0);
    expect(directory.connection.get("PRAGMA busy_timeout")).toEqual([BUSY_MS]);
  });

  it("is due when the log has reached the length that was set", async () => {
    const { directory } = await openForTest();
    directory.setCheckpointBytes(FILLER_BYTES / 2);
    addFiller(directory);
    directory.checkpointIfDue();
    expect(sizeOf("store.db")).toBeGreaterThan(FILLER_BYTES);
  });
});

describe("the reserve", () => {
  it("takes no room while the database file has all its pages", async () => {
    (await openForTest()).directory.reserveForCheckpoint();
    expect(sizeOf("reserve")).toBe(0);
  });

  it("can be changed only by its user", async () => {
    addFiller((await openForTest()).directory);
    expect(statSync(join(path, "reserve")).mode & 0o777).toBe(0o600);
  });

  it.each([false, true])(
    "outlasts the program only if a reader keeps the log from being emptied: %s",
    async (hasReader) => {
      const { directory, member } = await open();
      member.database.commit();
      if (hasReader) startReader();
      addFiller(directory);
      await directory.close();
      expect(sizeOf("reserve") > 0).toBe(hasReader);
    },
  );

  it.each([false, true])(
    "costs no look at the files until the database grows again: has grown %s",
    async (hasGrown) => {
      const { directory } = await openForTest();
      if (hasGrown) addFiller(directory);
      else directory.reserveForCheckpoint();
      const stat = vi.spyOn(fs, "statSync");
      syncBuiltinESMExports();
      directory.reserveForCheckpoint();
      expect(stat).not.toHaveBeenCalled();
    },
  );

  it("is not made for a temporary database, whose directory is gone", async () => {
    const directory = StoreDirectory.temporary();
    onTestFinished(() => directory.close());
    directory.connection.exec("CREATE TABLE numbers (number)");
    directory.unlink();
    expect(() => addFiller(directory)).not.toThrow();
  });
});
