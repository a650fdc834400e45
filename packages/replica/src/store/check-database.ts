/** Checks a database before its member votes. A damaged file can end the process that reads it, so another one does. */

import { fork } from "node:child_process";
import { once } from "node:events";
import { childEnvironment } from "@corosync/support/system";
import { STORE_FORMATS, unreadableStore } from "../protocol/store-format.ts";
import { DamageError, Database, damageOf } from "../storage/database.ts";
import { readLog } from "../storage/log-storage.ts";
import { openSqlite } from "../storage/sqlite.ts";
import { checkTables } from "./tables.ts";

/** Reads every page and every row, and changes nothing. @throws DamageError; SQLite's errors */
export function checkDatabase(file: string): void {
  const connection = openSqlite(file, "ro");
  try {
    const [problem] = connection.get<[string]>("PRAGMA integrity_check(1)")!;
    if (problem !== "ok") throw new DamageError(problem.split("\n").at(-1)!);
    // The first transaction of a new database may have been lost.
    if (connection.get("SELECT 1 FROM sqlite_master") === undefined) return;
    const database = new Database(connection);
    for (const [name] of connection.all<[Buffer]>("SELECT name FROM records")) database.record(`${name}`);
    // Another format is not damage, although its tables would fail the checks.
    const format = database.record<{ format: number }>("owner")?.format ?? STORE_FORMATS.oldest;
    const unreadable = unreadableStore(format);
    if (unreadable !== null) throw new Error(`the database ${unreadable}`);
    readLog(database);
    checkTables(database);
  } finally {
    connection.close();
  }
}

/** The main function of the process that checks. It answers with null, or with what is wrong. */
export function answerCheck(file: string): void {
  let answer: string | null = null;
  try {
    checkDatabase(file);
  } catch (error) {
    answer = (damageOf(error) ?? (error as Error)).message;
  }
  process.send!({ answer }, () => process.exit());
}

/** @param program a file that calls `answerCheck` with its argument. @throws Error that says what is wrong */
export async function checkInProcess(program: string, file: string, signal?: AbortSignal): Promise<void> {
  const child = fork(program, [file], {
    signal,
    execArgv: [],
    env: childEnvironment(),
    stdio: ["ignore", "ignore", "ignore", "ipc"],
  });
  let answer: string | null | undefined;
  child.on("message", (message: { answer: string | null }) => {
    answer = message.answer;
  });
  const [status, killer] = await once(child, "close");
  if (answer === undefined)
    throw new Error(
      `the process that checks the database has ended with ${killer ?? `status ${status}`}. Keep the directory, make sure that there is enough memory, and restart the program`,
    );
  if (answer !== null) throw new Error(answer);
}
