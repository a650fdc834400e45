/** The binding to SQLite. No other file knows that it is libsql; docs/dependencies.md says why it is not `node:sqlite`. */
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import type Libsql from "libsql";
import { ExitLock } from "./exit-lock.ts";

export type SqlValue = number | Uint8Array | null;

/** One connection. Its database has the schema name `store`. Rows are arrays, and blobs are Buffers. */
export interface Connection {
  /** Runs statements that have no parameters. */
  exec(sql: string): void;
  /** Runs one statement, and returns its first row. */
  get<Row>(sql: string, ...parameters: SqlValue[]): Row | undefined;
  all<Row>(sql: string, ...parameters: SqlValue[]): Row[];
  run(sql: string, ...parameters: SqlValue[]): void;
  /** Discards a transaction that is open, if SQLite has not done so itself after an error. */
  rollBack(): void;
  close(): void;
}

/** A reader waits only while another connection recovers or removes the write-ahead log. */
export const BUSY_MS = 5000;

type Statement = Libsql.Statement<[SqlValue[]]>;

let exitLock = new ExitLock();

/** Sets the lock that this thread holds during each call of the binding. */
export function useExitLock(lock: ExitLock): void {
  exitLock = lock;
}

/** @param path null for a database in this thread's memory */
export function openSqlite(path: string | null, access: "rwc" | "ro" = "rwc"): Connection {
  // libsql keeps a connection open until its statements are garbage-collected, but detaching closes the file at once.
  const database = exitLock.hold(() => new (loadLibsql())(":memory:", { timeout: BUSY_MS }));
  const location = path === null ? ":memory:" : `${pathToFileURL(path)}?mode=${access}`;
  exitLock.hold(() => database.prepare("ATTACH ? AS store").run([location]));
  const statements = new Map<string, Statement>();
  const prepare = (sql: string, hasRows: boolean): Statement => {
    const statement = database.prepare<[SqlValue[]]>(sql);
    statements.set(sql, hasRows ? statement.raw() : statement);
    return statement;
  };
  const call = (method: "get" | "all" | "run", sql: string, parameters: SqlValue[]): unknown => {
    try {
      return exitLock.hold(() => (statements.get(sql) ?? prepare(sql, method !== "run"))[method](parameters));
    } catch (error) {
      // A statement that has failed takes no new parameters until it is reset, which the binding does not offer.
      statements.delete(sql);
      throw error;
    }
  };
  const exec = (sql: string) => void exitLock.hold(() => database.exec(sql));
  const rollBack = () => {
    if (exitLock.hold(() => database.inTransaction)) exec("ROLLBACK");
  };
  return {
    exec,
    get: <Row>(sql: string, ...parameters: SqlValue[]) => call("get", sql, parameters) as Row,
    all: <Row>(sql: string, ...parameters: SqlValue[]) => call("all", sql, parameters) as Row[],
    run: (sql, ...parameters) => void call("run", sql, parameters),
    rollBack,
    close: () => {
      rollBack();
      exec("DETACH store");
    },
  };
}

/** Returns the code of an error of SQLite or of the system, or "". */
export function codeOf(error: unknown): string {
  const code = (error as { readonly code?: unknown } | undefined)?.code;
  // A DOMException, such as that of an abort, has a number there.
  return typeof code === "string" ? code : "";
}

/** A native module cannot be bundled, so it is loaded in a way that bundlers leave alone. */
function loadLibsql(): typeof Libsql {
  const require = createRequire(import.meta.url || __filename);
  try {
    return require("libsql");
  } catch (cause) {
    const [reason] = (cause as Error).message.split("\n");
    throw new Error(
      `The package libsql cannot be loaded (${reason}). Install it in the directory of the bundled program`,
      {
        cause,
      },
    );
  }
}
