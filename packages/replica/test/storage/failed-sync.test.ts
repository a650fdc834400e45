/** Real files after a failed sync, which leaves data readable although it is not on disk. */
import fs, { cpSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { files } from "@corosync/support/system";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { replicatedMap } from "../../src/index.ts";
import { StoreDirectory } from "../../src/storage/directory.ts";
import type { Connection } from "../../src/storage/sqlite.ts";
import { errorWith, failWith } from "../coded-errors.ts";
import { StoreGroup } from "../store/store-group.ts";
import { StoredMember } from "./stored-member.ts";

const MIB = 2 ** 20;

let folder: string;
let path: string;
let database: string;
let wal: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "failed-sync-"));
  path = join(folder, "store");
  database = join(path, "store.db");
  wal = `${database}-wal`;
  onTestFinished(() => rmSync(folder, { recursive: true }));
});
afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

async function open(at = path) {
  const directory = await StoreDirectory.open(at, async () => undefined);
  const member = new StoredMember(directory);
  member.database.commit();
  return { directory, member };
}

/** Opens a new directory until the end of the test, and makes command 1 durable. */
async function openForTest() {
  const opened = await open();
  onTestFinished(() => opened.directory.close());
  await opened.member.append(1);
  return opened;
}

function addFiller({ connection }: StoreDirectory, bytes: number): void {
  connection.exec("CREATE TABLE IF NOT EXISTS filler (bytes)");
  connection.run("INSERT INTO filler VALUES (zeroblob(?))", bytes);
}

/** Leaves a directory whose sync of command 2 has failed. Returns the offset of the bytes that the sync has lost. */
async function failSync(fillerBytes = 0): Promise<number> {
  const { directory, member } = await open();
  await member.append(1);
  const start = statSync(wal).size;
  addFiller(directory, fillerBytes);
  vi.spyOn(files, "fdatasync").mockRejectedValueOnce(errorWith("EIO"));
  await member.append(2);
  await directory.close();
  return start;
}

function failCheckpoints(connection: Connection, code: string) {
  const { get } = connection;
  return vi.spyOn(connection, "get").mockImplementation((sql, ...parameters) => {
    if (sql.includes("wal_checkpoint")) throw errorWith(code);
    return get(sql, ...parameters);
  });
}

describe("the write-ahead log of a failed sync", () => {
  it("is on the medium before a later entry counts as durable", async () => {
    const start = await failSync(1.5 * MIB);
    const cached = readFileSync(wal);
    const stored = Buffer.from(cached).fill(0, start);
    const { writeSync } = fs;
    vi.spyOn(fs, "writeSync").mockImplementation(((...args: [number, Buffer, number, number, number]) => {
      const [fd, bytes, offset, length, position] = args;
      if (fs.fstatSync(fd).ino === statSync(wal).ino) bytes.copy(stored, position, offset, offset + length);
      return writeSync(...args);
    }) as never);
    syncBuiltinESMExports();
    const restarted = await open();
    await restarted.member.append(3);
    expect(restarted.member.log.durableIndex).toBe(4);
    const medium = join(folder, "medium");
    cpSync(database, join(medium, "store.db"));
    writeFileSync(join(medium, "store.db-wal"), stored);
    fs.appendFileSync(join(medium, "store.db-wal"), readFileSync(wal).subarray(stored.length));
    await restarted.directory.close();
    const { directory, member } = await open(medium);
    await directory.close();
    expect(member.sequences).toEqual([1, 2, 3]);
  });

  it("is written again only once", async () => {
    await failSync();
    const sync = vi.spyOn(fs, "fdatasyncSync");
    syncBuiltinESMExports();
    const { directory, member } = await open();
    await member.append(3);
    await member.append(4);
    await directory.close();
    expect(sync).toHaveBeenCalledOnce();
  });

  it("is not copied to the database file until there is room to write it again", async () => {
    await failSync();
    const before = statSync(database).size;
    const sync = vi.spyOn(fs, "fdatasyncSync").mockImplementation(failWith("ENOSPC"));
    syncBuiltinESMExports();
    await (await open()).directory.close();
    const { directory } = await open();
    onTestFinished(() => directory.close());
    expect(directory.reclaimRoom()).toBe(false);
    expect(statSync(database).size).toBe(before);
    sync.mockRestore();
    syncBuiltinESMExports();
    expect(directory.reclaimRoom()).toBe(true);
    expect(statSync(database).size).toBeGreaterThan(before);
  });
});

describe("a checkpoint", () => {
  it("is not left to SQLite, which ignores its errors", async () => {
    const { directory } = await openForTest();
    const before = statSync(database).size;
    directory.setCheckpointBytes(1024);
    addFiller(directory, 1.5 * MIB);
    expect(statSync(database).size).toBe(before);
  });

  it("is due by the length of the present log, not by the size of its file", async () => {
    const { directory } = await openForTest();
    directory.setCheckpointBytes(100_000);
    const grows = [60_000, 60_000, 60_000, 60_000].map((bytes) => {
      const before = statSync(database).size;
      addFiller(directory, bytes);
      directory.checkpointIfDue();
      return statSync(database).size > before;
    });
    expect(grows).toEqual([false, true, false, true]);
  });

  it("that is due may fail for lack of room", async () => {
    const { directory } = await openForTest();
    directory.setCheckpointBytes(1024);
    failCheckpoints(directory.connection, "SQLITE_FULL");
    expect(() => directory.checkpointIfDue()).not.toThrow();
  });

  it("whose sync has failed is not repeated, not even at closing", async () => {
    const { directory, member } = await open();
    await member.append(1);
    const before = statSync(database).size;
    const failing = failCheckpoints(directory.connection, "SQLITE_IOERR_FSYNC");
    expect(() => directory.checkpoint("TRUNCATE", 0)).toThrow("SQLITE_IOERR_FSYNC");
    failing.mockRestore();
    expect(() => directory.checkpoint("TRUNCATE", 0)).toThrow("SQLITE_IOERR_FSYNC");
    await directory.close();
    expect(statSync(database).size).toBe(before);
  });
});

describe("a store whose checkpoint has a failed sync", () => {
  async function failedStore() {
    const group = new StoreGroup();
    const { map, cluster } = await group.open();
    await group.run(map.set("first", 1));
    const { directory } = group.store();
    directory.setCheckpointBytes(1024);
    failCheckpoints(directory.connection, "SQLITE_IOERR_FSYNC");
    return { group, map, cluster, error: await group.run(map.replicated.ended) };
  }

  it("stops", async () => {
    expect((await failedStore()).error.message).toContain("SQLITE_IOERR_FSYNC");
  });

  it("closes its last connection when it is opened again, so that SQLite forgets that checkpoint", async () => {
    const { group, map, cluster } = await failedStore();
    expect(map.get("first")).toBe(1);
    const again = await group.run(replicatedMap(cluster, "m"));
    expect(again.get("first")).toBe(1);
    expect(() => map.get("first")).toThrow("SQLITE_IOERR_FSYNC");
  });
});
