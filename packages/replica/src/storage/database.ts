import { crc32 } from "node:zlib";
import { type Connection, codeOf, type SqlValue } from "./sqlite.ts";

/** A write of any size costs a page, twice. */
export const PAGE_BYTES = 1024;

/** Data that has failed a check. Every member may report it at once, so the advice must not cost the last copy. */
export class DamageError extends Error {
  constructor(what: string) {
    super(
      `the database is damaged: ${what}. Keep the directory, which may have the last copy of some data. Only if the other members accept writes without this member, rename the directory and restart the program; this member then fetches the data from the other members`,
    );
  }
}

/** Returns the damage that an error proves, or null if it is no failed check, neither of ours nor of SQLite's. */
export function damageOf(error: unknown): DamageError | null {
  if (error instanceof DamageError) return error;
  const isDamage = ["SQLITE_CORRUPT", "SQLITE_NOTADB"].includes(codeOf(error));
  return isDamage ? new DamageError((error as Error).message) : null;
}

/** The checksum of a row: its numbers as text, and its blobs. SQLite itself does not notice most damage to values. */
export function checksumOf(numbers: string, ...blobs: Uint8Array[]): number {
  // Some runtimes return 0 for an empty buffer, whatever the initial value is.
  return blobs.reduce(
    (checksum, blob) => (blob.length === 0 ? checksum : crc32(blob, checksum)),
    crc32(numbers),
  );
}

/** The connection that writes. All changes up to the next `commit` are one transaction. */
export class Database {
  hasChanges = false;

  /** @param beforeCommit may refuse a transaction by throwing */
  constructor(
    readonly connection: Connection,
    readonly beforeCommit: () => void = () => undefined,
  ) {}

  /** Creates the tables of a new database. */
  define(schema: string): void {
    this.#begin();
    this.connection.exec(`
      CREATE TABLE IF NOT EXISTS records (name BLOB PRIMARY KEY, json BLOB, checksum INTEGER) WITHOUT ROWID;
      ${schema}`);
  }

  write(sql: string, ...parameters: SqlValue[]): void {
    this.#begin();
    this.connection.run(sql, ...parameters);
  }

  /** Returns a value that exists only once, such as the member's promise. @throws DamageError */
  record<Value>(name: string): Value | undefined {
    const key = Buffer.from(name);
    const row = this.connection.get<[Buffer, number]>(
      "SELECT json, checksum FROM records WHERE name = ?",
      key,
    );
    if (row !== undefined && row[1] !== checksumOf(name, row[0]))
      throw new DamageError(`the record "${name}" has a wrong checksum`);
    return row && JSON.parse(`${row[0]}`);
  }

  setRecord(name: string, value: unknown): void {
    const json = Buffer.from(JSON.stringify(value));
    this.write("REPLACE INTO records VALUES (?, ?, ?)", Buffer.from(name), json, checksumOf(name, json));
  }

  /** Makes the changes visible to readers. It does not wait until they are durable. */
  commit(): void {
    if (!this.hasChanges) return;
    this.beforeCommit();
    this.connection.exec("COMMIT");
    this.hasChanges = false;
  }

  /** Commits without `beforeCommit`, so that a database whose tables exist can be opened on a full disk. */
  commitSchema(): void {
    this.connection.exec("COMMIT");
    this.hasChanges = false;
  }

  rollBack(): void {
    this.connection.rollBack();
    this.hasChanges = false;
  }

  #begin(): void {
    if (!this.hasChanges) this.connection.exec("BEGIN");
    this.hasChanges = true;
  }
}
