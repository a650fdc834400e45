/** Node ends the store's thread when the program exits, even during a call of SQLite. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { openSqlite } from "../src/storage/sqlite.ts";

const BINDING = new URL("../dist/storage/sqlite.js", import.meta.url).href;
/** Keeps SQLite busy for much longer than the main thread needs to begin its exit. */
const SLOW =
  "(WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300000) SELECT max(i) FROM n)";

/** Commits one row, and then repeats a call within a transaction that is never committed. */
const THREAD = `
  import { parentPort, workerData } from "node:worker_threads";
  import { openSqlite } from "${BINDING}";
  const [file, method, sql] = workerData;
  const connection = openSqlite(file);
  connection.exec("PRAGMA journal_mode = wal; CREATE TABLE numbers AS SELECT 1; BEGIN; DELETE FROM numbers");
  parentPort.postMessage("calling");
  for (;;)
    try {
      connection[method](sql);
    } catch {}
`;
const PROGRAM = `
  import { Worker } from "node:worker_threads";
  const [, thread, ...workerData] = process.argv;
  new Worker(thread, { eval: true, workerData }).once("message", () => process.exit());
`;

it.each([
  ["get", "returns a row", `SELECT ${SLOW}, x'00'`],
  ["all", "returns rows", `SELECT ${SLOW}, x'00' UNION ALL SELECT 2, x'01'`],
  ["run", "writes", `INSERT INTO numbers VALUES (${SLOW})`],
  ["exec", "writes", `INSERT INTO numbers VALUES (${SLOW})`],
  ["get", "fails", `SELECT json('not JSON ' || ${SLOW})`],
])(
  "a program exits cleanly during a call of %s that %s, and keeps the last commit",
  async (method, _, sql) => {
    const folder = mkdtempSync(join(tmpdir(), "exit-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, "store.db");
    const args = ["--input-type=module", "--eval", PROGRAM, THREAD, file, method, sql];
    expect(await promisify(execFile)(process.execPath, args)).toEqual({ stdout: "", stderr: "" });
    const connection = openSqlite(file);
    const rows = connection.all("SELECT * FROM numbers");
    connection.close();
    expect(rows).toEqual([[1]]);
  },
);
