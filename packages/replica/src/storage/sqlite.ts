/** The binding to SQLite. No other file knows that it is libsql; `node:sqlite` can replace it once Node 20 is dropped. */
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import type Libsql from "libsql";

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
const BUSY_MS = 5000;

/** @param path null for a database in this thread's memory */
export function openSqlite(path: string | null, access: "rwc" | "ro" = "rwc"): Connection {
  // libsql keeps a connection open until its statements are garbage-collected, but detaching closes the file at once.
  const database = new (loadLibsql())(":memory:", { timeout: BUSY_MS });
  database
    .prepare("ATTACH ? AS store")
    .run([path === null ? ":memory:" : `${pathToFileURL(path)}?mode=${access}`]);
  const statements = new Map<string, Libsql.Statement<[SqlValue[]]>>();
  const prepared = (sql: string, hasRows: boolean) => {
    let statement = statements.get(sql);
    if (statement === undefined) {
      statement = database.prepare<[SqlValue[]]>(sql);
      statements.set(sql, hasRows ? statement.raw() : statement);
    }
    return statement;
  };
  const rollBack = () => {
    if (database.inTransaction) database.exec("ROLLBACK");
  };
  return {
    exec: (sql) => void database.exec(sql),
    get: <Row>(sql: string, ...parameters: SqlValue[]) => prepared(sql, true).get(parameters) as Row,
    all: <Row>(sql: string, ...parameters: SqlValue[]) => prepared(sql, true).all(parameters) as Row[],
    run: (sql, ...parameters) => void prepared(sql, false).run(parameters),
    rollBack,
    close: () => {
      rollBack();
      database.exec("DETACH store");
    },
  };
}

/** Whether the file system has refused a write. SQLite reports an exceeded quota as a plain failure to write. */
export function isOutOfRoom(error: unknown): boolean {
  return ["SQLITE_FULL", "SQLITE_IOERR_WRITE"].includes(`${(error as { code?: unknown } | undefined)?.code}`);
}

/** A native module cannot be bundled, so it is loaded in a way that bundlers leave alone. */
function loadLibsql(): typeof Libsql {
  const require = createRequire(import.meta.url || __filename);
  try {
    return require("libsql");
  } catch (cause) {
    const [reason] = (cause as Error).message.split("\n");
    throw new Error(`The package libsql cannot be loaded (${reason}). Install it beside a bundled program`, {
      cause,
    });
  }
}
