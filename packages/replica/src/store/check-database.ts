/** Checks a database before its member votes. A damaged file can end the process that reads it, so another one does. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { FORMATS, unreadableFormat } from "@corosync/codec/internal";
import { DamageError, Database } from "../storage/database.ts";
import { readLog } from "../storage/log-storage.ts";
import { openSqlite } from "../storage/sqlite.ts";
import { checkTables } from "./tables.ts";

/** Reads every page and every row, and changes nothing. @throws DamageError; SQLite's errors */
export function checkDatabase(file: string): void {
  const connection = openSqlite(file, "ro");
  try {
    const [problem] = connection.get<[string]>("PRAGMA store.integrity_check(1)")!;
    if (problem !== "ok") throw new DamageError(problem.split("\n").at(-1)!);
    // The first transaction of a new database may have been lost.
    if (connection.get("SELECT 1 FROM store.sqlite_master") === undefined) return;
    const database = new Database(connection);
    for (const [name] of connection.all<[Buffer]>("SELECT name FROM records")) database.record(`${name}`);
    // Another format is not damage, although its tables would fail the checks.
    const unreadable = unreadableFormat(
      database.record<{ format: number }>("owner")?.format ?? FORMATS.oldest,
    );
    if (unreadable !== null) throw Object.assign(new Error(`the database ${unreadable}`), { code: "FORMAT" });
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
    const { code = "", message } = error as NodeJS.ErrnoException;
    const isOther = error instanceof DamageError || /^FORMAT$|CANTOPEN|READONLY|BUSY|FULL|IOERR/.test(code);
    answer = isOther ? message : new DamageError(message).message;
  }
  process.send!({ answer }, () => process.exit());
}

/** @param program a file that calls `answerCheck` with its argument. @throws Error that says what is wrong */
export async function checkInProcess(program: string, file: string): Promise<void> {
  const child = fork(program, [file], { execArgv: [], stdio: ["ignore", "ignore", "ignore", "ipc"] });
  let answer: string | null | undefined;
  child.on("message", (message: { answer: string | null }) => {
    answer = message.answer;
  });
  const [status, signal] = await once(child, "close");
  if (answer === undefined)
    throw new Error(
      `the process that checks the database has ended with ${signal ?? `status ${status}`}. If that happens again, the database is damaged: move the directory away, and the member will fetch the state from the others`,
    );
  if (answer !== null) throw new Error(answer);
}
