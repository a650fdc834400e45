import { type Connection, openSqlite } from "../storage/sqlite.ts";
import {
  type Entry,
  encodeKey,
  findEntries,
  findEntry,
  isFullSlice,
  keyAfter,
  keyRange,
  SLICE_ENTRIES,
} from "../store/entry.ts";

/** An iteration holds about this much of values at most. */
const SLICE_BYTES = 16 * 1024 * 1024;
const IN_MAP = "map = (SELECT id FROM maps WHERE name = ?)";

type KeyRow = [key: Buffer, expiresAtMs: number | null];

/**
 * The program's own connection to the store's database. It sees whole transactions, and it and the store's thread never
 * wait for each other. Maps and keys are given as `encodeKey` returns them.
 */
export class StoreReader {
  readonly #connection: Connection;

  constructor(file: string) {
    this.#connection = openSqlite(file, "ro");
  }

  hasMap(map: Buffer): boolean {
    return this.#connection.get("SELECT 1 FROM maps WHERE name = ?", map) !== undefined;
  }

  /** Without the entries that have expired. */
  size(map: Buffer, nowMs: number): number {
    const expired = "SELECT count(*) FROM entries WHERE expires <= ? AND +map = maps.id";
    return (
      this.#connection.get<[number]>(
        `SELECT count - (${expired}) FROM maps WHERE name = ?`,
        nowMs,
        map,
      )?.[0] ?? 0
    );
  }

  /** The entry may have expired. */
  entry(map: Buffer, key: string): Entry | undefined {
    return findEntry(this.#connection, `${IN_MAP} AND key = ?`, map, encodeKey(key));
  }

  /** Returns the first keys from `from` on that have the prefix, and where the next slice begins if there may be one. */
  keys(map: Buffer, prefix: Buffer, from: Buffer): [KeyRow[], next: Buffer | null] {
    const [range, ...keys] = keyRange(prefix, from);
    const sql = `SELECT key, expires FROM entries WHERE ${IN_MAP} AND ${range} LIMIT ${SLICE_ENTRIES + 1}`;
    const rows = this.#connection.all<KeyRow>(sql, map, ...keys);
    return [rows.slice(0, SLICE_ENTRIES), rows[SLICE_ENTRIES]?.[0] ?? null];
  }

  /** Like `keys`, with the entries as they are at one moment. */
  entries(map: Buffer, prefix: Buffer, from: Buffer): [Entry[], next: Buffer | null] {
    this.#connection.exec("BEGIN");
    try {
      const [range, ...keys] = keyRange(prefix, from);
      const entries = findEntries(this.#connection, SLICE_BYTES, `${IN_MAP} AND ${range}`, map, ...keys);
      return [entries, isFullSlice(entries, SLICE_BYTES) ? keyAfter(entries.at(-1)!.key) : null];
    } finally {
      this.#connection.rollBack();
    }
  }

  close(): void {
    this.#connection.close();
  }
}
