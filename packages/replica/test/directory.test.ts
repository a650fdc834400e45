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
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { StoreDirectory, storageError } from "../src/storage/directory.ts";
import { openSqlite } from "../src/storage/sqlite.ts";
import { checkDatabase, checkInProcess } from "../src/store/check-database.ts";
import { encodeKey } from "../src/store/entry.ts";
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

it("has an entry on the medium before it counts as durable", async () => {
  // The medium has the database, which no checkpoint changes here, and what the write-ahead log had when a sync began.
  const medium = join(folder, "medium");
  cpSync(path, medium, { recursive: true });
  const { fdatasync } = fs;
  vi.spyOn(fs, "fdatasync").mockImplementation((fd, done) => {
    const synced = fs.fstatSync(fd).ino === statSync(`${file}-wal`).ino ? readFileSync(`${file}-wal`) : "";
    fdatasync(fd, (error) => {
      writeFileSync(join(medium, "store.db-wal"), synced);
      done(error);
    });
  });
  syncBuiltinESMExports();
  const { directory, member } = await open();
  await member.append(3);
  expect([member.log.durableIndex, (await read(medium)).sequences]).toEqual([4, [1, 2, 3]]);
  // Only then does SQLite sync a checkpoint before it reuses the write-ahead log.
  expect(directory.connection.get("PRAGMA store.synchronous")).toEqual([1]);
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
  syncBuiltinESMExports();
  const { directory, member } = await open();
  await member.append(3);
  await directory.close();
  cpSync(path, join(folder, "copy"), { recursive: true });
  expect([(await read()).keepsId, (await read(join(folder, "copy"))).keepsId]).toEqual([true, false]);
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
  const PROGRAM = fileURLToPath(new URL("../dist/thread-main.js", import.meta.url));

  it.each([
    ["UPDATE entries SET value = x'00' WHERE id = 2", "entry 2 has a wrong checksum"],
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

  it("runs in another process, which refuses an index that differs from its table", async () => {
    await checkInProcess(PROGRAM, file);
    const bytes = readFileSync(file);
    encodeKey("F").copy(bytes, bytes.lastIndexOf(encodeKey("first key")));
    writeFileSync(file, bytes);
    await expect(checkInProcess(PROGRAM, file)).rejects.toThrow(/damaged: .*index.* Keep the directory/);
  });

  it("does not call it damage when it could not be made", async () => {
    const program = join(folder, "without-libsql.mjs");
    writeFileSync(
      program,
      `process.dlopen = () => { throw new Error("no addons") }; await import("${PROGRAM}")`,
    );
    await expect(checkInProcess(program, file)).rejects.toThrow(
      /^The package libsql cannot be loaded.*program$/,
    );
  });

  it("fails, and this program goes on, if that process is killed", async () => {
    writeFileSync(join(folder, "dies.cjs"), "process.kill(process.pid, 'SIGKILL')");
    await expect(checkInProcess(join(folder, "dies.cjs"), file)).rejects.toThrow("has ended with SIGKILL");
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
  expect([
    directory.isOutOfRoom({ code: "SQLITE_IOERR_WRITE" }),
    fs.existsSync(join(path, ".probe")),
  ]).toEqual([isFull, false]);
  await directory.close();
});

it("reserves the room for a checkpoint, and releases it when the checkpoint finds no other", async () => {
  const { directory, member } = await open();
  member.database.commit();
  const { connection } = directory;
  connection.exec("CREATE TABLE store.filler AS SELECT zeroblob(500000)");
  directory.reserveForCheckpoint();
  const reserve = join(path, "reserve");
  const securedBytes = statSync(reserve).size + statSync(file).size;
  const { get } = connection;
  vi.spyOn(connection, "get").mockImplementation((sql) => {
    if (sql.includes("checkpoint") && fs.existsSync(reserve))
      throw Object.assign(new Error("full"), { code: "SQLITE_FULL" });
    return get(sql);
  });
  expect([directory.hasRoom(), directory.measure().walBytes]).toEqual([true, 0]);
  const spareBytes = securedBytes - statSync(file).size;
  expect([spareBytes >= 0, spareBytes < 65_536]).toEqual([true, true]);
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
  expect([error.message, storageError("/b", error)]).toEqual([
    "storage /a: CS_ERR_FAILED_OPERATION. it is broken.",
    error,
  ]);
});

it("leaves no name of a temporary database, which goes on working", async () => {
  const directory = StoreDirectory.temporary();
  directory.connection.exec("CREATE TABLE store.numbers (number)");
  const reader = openSqlite(join(directory.path, "store.db"), "ro");
  directory.unlink();
  directory.connection.exec("INSERT INTO numbers VALUES (7)");
  expect([fs.existsSync(directory.path), reader.all("SELECT * FROM numbers")]).toEqual([false, [[7]]]);
  reader.close();
  await directory.close();
});
