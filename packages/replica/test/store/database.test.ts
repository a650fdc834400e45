import childProcess from "node:child_process";
import { EventEmitter } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { childEnvironment } from "@corosync/support/system";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { checksumOf, DamageError, Database, damageOf } from "../../src/storage/database.ts";
import { openSqlite } from "../../src/storage/sqlite.ts";
import { answerCheck, checkDatabase, checkInProcess } from "../../src/store/check-database.ts";
import { errorWith, failWith } from "../coded-errors.ts";
import { NO_LIMIT, stateWith } from "./test-state.ts";

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

it.each([
  { code: "SQLITE_CORRUPT_INDEX", isDamage: true },
  { code: "SQLITE_NOTADB", isDamage: true },
  { code: "SQLITE_IOERR_READ", isDamage: false },
])("takes only a failed check of SQLite for damage: %j", ({ code, isDamage }) => {
  expect(damageOf(errorWith(code))).toEqual(isDamage ? expect.any(DamageError) : null);
});

it("takes a failed check of its own for damage", () => {
  const error = new DamageError("a row is wrong");
  expect(damageOf(error)).toBe(error);
});

it("has a checksum that covers the numbers of a row with an empty value", () => {
  const empty = new Uint8Array(new ArrayBuffer(0));
  expect(checksumOf("1", empty)).not.toBe(checksumOf("2", empty));
});

describe("a transaction", () => {
  function created(beforeCommit?: () => void) {
    const database = new Database(openSqlite(null), beforeCommit);
    database.define("");
    database.commitSchema();
    return database;
  }

  it("is rolled back to the last commit, each time", () => {
    const database = created();
    database.setRecord("number", 1);
    database.commit();
    for (const number of [2, 3]) {
      database.setRecord("number", number);
      database.rollBack();
      expect(database.record("number")).toBe(1);
    }
  });

  it("is not committed if there is no room for its checkpoint", () => {
    const database = created(failWith("ENOSPC"));
    database.setRecord("number", 1);
    expect(() => database.commit()).toThrow("ENOSPC");
    database.rollBack();
    expect(database.record("number")).toBeUndefined();
  });

  it("can use a statement again that has failed", () => {
    const database = created();
    database.define("CREATE TABLE numbers (number NOT NULL)");
    const insert = (number: number | null) => database.write("INSERT INTO numbers VALUES (?)", number);
    expect(() => insert(null)).toThrow("NOT NULL");
    insert(1);
    expect(database.connection.all("SELECT * FROM numbers")).toEqual([[1]]);
  });

  it("needs no room if it is empty", () => {
    expect(() => created(failWith("ENOSPC")).commit()).not.toThrow();
  });
});

describe("the check of a file", () => {
  let file: string;

  beforeEach(() => {
    const folder = mkdtempSync(join(tmpdir(), "database-"));
    file = join(folder, "store.db");
    return () => rmSync(folder, { recursive: true });
  });

  function create(change: (database: Database) => void = () => undefined) {
    const { database, set, commit } = stateWith(NO_LIMIT, new Database(openSqlite(file)));
    set("m", "key");
    commit();
    change(database);
    database.commit();
    database.connection.close();
  }

  /** What the checking process tells its parent before it exits. */
  function answer() {
    const exit = vi.fn();
    const send = vi.fn((_message: { answer: string | null }, sent: () => void) => sent());
    vi.stubGlobal("process", Object.create(process, { send: { value: send }, exit: { value: exit } }));
    try {
      answerCheck(file);
    } finally {
      vi.unstubAllGlobals();
    }
    expect(exit).toHaveBeenCalledOnce();
    return send.mock.lastCall![0].answer;
  }

  it("accepts a sound database", () => {
    create();
    expect(answer()).toBeNull();
  });

  it("accepts a database whose first transaction was lost", () => {
    writeFileSync(file, "");
    expect(answer()).toBeNull();
  });

  it("finds a record that has changed", () => {
    create((database) => database.write("UPDATE records SET json = ?", Buffer.from("{}")));
    expect(answer()).toMatch(/damaged: the record "totals".*Keep the directory/);
  });

  it("reports what SQLite's own check finds", () => {
    create();
    // The store's own connections are in defensive mode, which protects the schema.
    const shell = new DatabaseSync(file, { defensive: false });
    shell.exec(`
      CREATE TABLE numbers (number); INSERT INTO numbers VALUES (NULL);
      PRAGMA writable_schema = on;
      UPDATE sqlite_master SET sql = 'CREATE TABLE numbers (number NOT NULL)' WHERE name = 'numbers'`);
    shell.close();
    expect(answer()).toMatch(/damaged: NULL value/);
  });

  it("does not call a later format damage", () => {
    create((database) => database.setRecord("owner", { format: 255 }));
    expect(answer()).toMatch(/^the database (?!is damaged).*255/);
  });

  it("leaves no connection open, which would keep the write-ahead log", () => {
    create();
    const writer = openSqlite(file);
    writer.exec("PRAGMA journal_mode = wal; CREATE TABLE numbers (number)");
    checkDatabase(file);
    writer.close();
    expect(existsSync(`${file}-wal`)).toBe(false);
  });
});

describe("the process that checks", () => {
  function started(signal?: AbortSignal) {
    const child = new EventEmitter();
    const fork = vi.spyOn(childProcess, "fork").mockReturnValue(child as never);
    syncBuiltinESMExports();
    return { child, fork, checking: checkInProcess("check.js", "store.db", signal) };
  }

  it("gets the file, the signal and a channel, but none of this program's flags", () => {
    const { signal } = new AbortController();
    const options = { signal, execArgv: [], env: childEnvironment(), stdio: expect.arrayContaining(["ipc"]) };
    expect(started(signal).fork).toHaveBeenCalledWith("check.js", ["store.db"], options);
  });

  it.each([null, "it is damaged"])("has its answer passed on: %s", async (answer) => {
    const { child, checking } = started();
    child.emit("message", { answer });
    child.emit("close", 0, null);
    expect(await checking.catch(({ message }) => message)).toBe(answer ?? undefined);
  });

  it("has not found the file sound if it ends without an answer", async () => {
    const { child, checking } = started();
    child.emit("close", 0, null);
    await expect(checking).rejects.toThrow("status 0. Keep the directory");
  });
});
