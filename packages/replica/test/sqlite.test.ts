import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { type Connection, codeOf, openSqlite, type SqlValue } from "../src/storage/sqlite.ts";
import { encodeKey } from "../src/store/entry.ts";
import { errorWith } from "./coded-errors.ts";

let folder: string;
let file: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "sqlite-"));
  file = join(folder, "store.db");
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true, force: true });
});

function open(path: string | null, access?: "ro"): Connection {
  const connection = openSqlite(path, access);
  onTestFinished(() => connection.close());
  return connection;
}

function codeThrownBy(call: () => unknown): string | null {
  try {
    call();
    return null;
  } catch (error) {
    return codeOf(error);
  }
}

it.each<[string, ...SqlValue[]]>([
  ["empty blobs", Buffer.alloc(0), Buffer.from(new ArrayBuffer(0)), Buffer.from("abc").subarray(1, 1)],
  ["blobs that are not text", Buffer.of(0, 0xff, 0), encodeKey("\0\ud800"), Buffer.from("abc").subarray(1)],
  ["numbers", 0, -1, 0.1, Number.MAX_SAFE_INTEGER, 1e300, null],
])("returns %s as they were written", (_, ...values) => {
  const connection = open(null);
  connection.exec("CREATE TABLE samples (value INTEGER)");
  for (const value of values) connection.run("INSERT INTO samples VALUES (?)", value);
  expect(connection.all("SELECT * FROM samples").flat()).toStrictEqual(values);
  expect(connection.get("SELECT * FROM samples")).toStrictEqual([values[0]]);
});

it("rounds an integer that a number cannot hold, so that the row's checksum can reveal it", () => {
  const connection = open(null);
  const sql = "SELECT 9007199254740993, 1, ?";
  const row = [2 ** 53, 1, Buffer.of(7)];
  expect(connection.get(sql, Buffer.of(7))).toStrictEqual(row);
  expect(connection.all(sql, Buffer.of(7))).toStrictEqual([row]);
});

it("needs no temporary files", () => {
  expect(open(null).get("PRAGMA temp_store")).toEqual([2]);
});

it("reads a database whose files have lost their names since it was opened", () => {
  const writer = open(file);
  writer.exec("PRAGMA journal_mode = wal; CREATE TABLE numbers AS SELECT 1");
  const reader = open(file, "ro");
  rmSync(folder, { recursive: true });
  writer.run("INSERT INTO numbers VALUES (2)");
  expect(reader.all("SELECT * FROM numbers")).toEqual([[1], [2]]);
});

it("refuses writes on a connection for reading", () => {
  open(file).exec("CREATE TABLE numbers (number)");
  expect(() => open(file, "ro").run("INSERT INTO numbers VALUES (1)")).toThrow("readonly");
});

describe("the code of an error", () => {
  it("names a full disk", () => {
    const connection = open(file);
    connection.exec("PRAGMA max_page_count = 1");
    expect(codeThrownBy(() => connection.run("CREATE TABLE numbers (number)"))).toBe("SQLITE_FULL");
  });

  it("names a lock of another connection", () => {
    const [first, second] = [open(file), open(file)];
    first.exec("BEGIN IMMEDIATE");
    second.exec("PRAGMA busy_timeout = 0");
    expect(codeThrownBy(() => second.run("BEGIN IMMEDIATE"))).toBe("SQLITE_BUSY");
  });

  it("names a damaged page", () => {
    const writer = openSqlite(file);
    writer.exec("PRAGMA page_size = 1024; CREATE TABLE numbers AS SELECT 1");
    writer.close();
    writeFileSync(file, readFileSync(file).fill(7, 1024));
    expect(codeThrownBy(() => open(file).get("SELECT * FROM numbers"))).toBe("SQLITE_CORRUPT");
  });

  it("names a file that is no database, which is not left open", () => {
    const close = vi.spyOn(DatabaseSync.prototype, "close");
    writeFileSync(file, "x".repeat(1024));
    expect(codeThrownBy(() => openSqlite(file))).toBe("SQLITE_NOTADB");
    expect(close).toHaveBeenCalledOnce();
  });

  it.each([
    ["SQLITE_IOERR_WRITE", "SQLITE_IOERR_WRITE"],
    ["SQLITE_IOERR_FSYNC", "SQLITE_IOERR_FSYNC"],
    ["SQLITE_IOERR_SHMSIZE", "SQLITE_IOERR_SHMSIZE"],
    ["SQLITE_CORRUPT_INDEX", "SQLITE_CORRUPT"],
    ["SQLITE_IOERR_READ", "SQLITE_266"],
  ])("gives %s as %s", (reported, code) => {
    expect(codeOf(errorWith(reported))).toBe(code);
  });
});

it("is loaded only when a database is opened, and prints nothing", { tags: "slow" }, async () => {
  const program = `
    const isLoaded = () => process.moduleLoadList.includes("NativeModule sqlite");
    await import("@corosync/replica");
    const { openSqlite } = await import("@corosync/replica/internal/engine");
    console.log(isLoaded());
    openSqlite(null);
    console.log(isLoaded());`;
  const args = ["--input-type=module", "--eval", program];
  const output = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname });
  expect(output).toEqual({ stdout: "false\ntrue\n", stderr: "" });
});
