/** A row of the table `entries`, as the store's thread and the program's both read it. */

import { escapeControls } from "@corosync/support";
import { checksumOf, DamageError, PAGE_BYTES } from "../storage/database.ts";
import type { Connection } from "../storage/sqlite.ts";

/** One step reads or deletes at most this many entries. */
export const SLICE_ENTRIES = 1000;

export interface Entry {
  /** The order of eviction, which is the same on all members. In a cache, each write or touch gives the entry a new one. */
  readonly id: number;
  readonly mapId: number;
  readonly key: Buffer;
  readonly revision: number;
  readonly expiresAtMs: number | null;
  readonly value: Buffer;
  readonly checksum: number;
}

export type Row = [number, number, Buffer, number, number | null, number, Buffer];

export function entryChecksum({
  id,
  mapId,
  key,
  revision,
  expiresAtMs,
  value,
}: Omit<Entry, "checksum">): number {
  return checksumOf(`${id} ${mapId} ${revision} ${expiresAtMs} ${key.length}`, key, value);
}

/** Returns the first entry that meets a condition in SQL. @throws DamageError */
export function findEntry(
  connection: Connection,
  condition: string,
  ...parameters: (number | Buffer)[]
): Entry | undefined {
  const row = connection.get<Row>(`SELECT * FROM entries WHERE ${condition} LIMIT 1`, ...parameters);
  return row && checked(entryOf(row));
}

/** The numbers of a row, and the lengths of its key and value. */
type RowHead = [number, number, number, number | null, number, keyBytes: number, valueBytes: number];
const ROW_HEAD = "id, map, revision, expires, checksum, length(key), length(value)";
/** A search reads this many rows first, and estimates from their sizes how many more it needs. */
const FIRST_ROWS = 8;

/**
 * Returns the first entries that meet a condition in SQL, which must give them an order. The result ends with the entry
 * that reaches `maxBytes` of keys and values, and has `SLICE_ENTRIES` at most. The connection must not see changes
 * meanwhile.
 *
 * The binding takes longer to create a Buffer than SQLite takes to find a row. So the keys and values are fetched as
 * one blob, whose memory all entries share.
 * @throws DamageError
 */
export function findEntries(
  connection: Connection,
  maxBytes: number,
  condition: string,
  ...parameters: (number | Buffer)[]
): Entry[] {
  // With a bare parameter as the limit, SQLite would compile the statement again at each call.
  const rows = `entries WHERE ${condition} LIMIT CAST(? AS INTEGER)`;
  const heads: RowHead[] = [];
  let bytes = 0;
  for (let wanted = FIRST_ROWS; wanted > 0;) {
    const found = connection.all<RowHead>(
      `SELECT ${ROW_HEAD} FROM ${rows} OFFSET ?`,
      ...parameters,
      wanted,
      heads.length,
    );
    for (const head of found) {
      if (bytes >= maxBytes) break;
      heads.push(head);
      bytes += head[5] + head[6];
    }
    if (found.length < wanted) break;
    const growth = Math.min(FIRST_ROWS, (maxBytes - bytes) / bytes);
    wanted = Math.min(Math.ceil(growth * heads.length), SLICE_ENTRIES - heads.length);
  }
  if (heads.length === 0) return [];
  const joined = `SELECT CAST(group_concat(key || value, '') AS BLOB) FROM (SELECT key, value FROM ${rows})`;
  const blob = connection.get<[Buffer | null]>(joined, ...parameters, heads.length)![0] ?? Buffer.alloc(0);
  let at = 0;
  const take = (length: number) => {
    at += length;
    return blob.subarray(at - length, at);
  };
  return heads.map(([id, mapId, revision, expiresAtMs, checksum, keyBytes, valueBytes]) =>
    checked({ id, mapId, key: take(keyBytes), revision, expiresAtMs, value: take(valueBytes), checksum }),
  );
}

/** Whether a result of `findEntries` has reached a limit, so that more entries may follow. */
export function isFullSlice(entries: readonly Entry[], maxBytes: number): boolean {
  const bytes = entries.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  return entries.length === SLICE_ENTRIES || bytes >= maxBytes;
}

export function entryOf([id, mapId, key, revision, expiresAtMs, checksum, value]: Row): Entry {
  return { id, mapId, key, revision, expiresAtMs, value, checksum };
}

/** @throws DamageError */
export function checked(entry: Entry): Entry {
  if (entry.checksum !== entryChecksum(entry))
    throw new DamageError(`entry ${entry.id} has a wrong checksum`);
  return entry;
}

export function hasExpired({ expiresAtMs }: Pick<Entry, "expiresAtMs">, nowMs: number): boolean {
  return expiresAtMs !== null && expiresAtMs <= nowMs;
}

/** UTF-16 keeps every string as it is, and with the high byte first SQLite sorts keys as JavaScript does. */
export function encodeKey(key: string): Buffer {
  return Buffer.from(key, "utf16le").swap16();
}

export function decodeKey(key: Buffer): string {
  return Buffer.from(key).swap16().toString("utf16le");
}

/** Returns the first possible key after this one. */
export function keyAfter(key: Buffer): Buffer {
  return Buffer.concat([key, Buffer.of(0)]);
}

/** Returns the condition in SQL, and its parameters, for the keys from `from` on that have the prefix, in their order. */
export function keyRange(prefix: Buffer, from: Buffer): [condition: string, ...parameters: Buffer[]] {
  const start = from.compare(prefix) < 0 ? prefix : from;
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  if (last < 0) return ["key >= ? ORDER BY key", start];
  const end = Buffer.concat([prefix.subarray(0, last), Buffer.of(prefix[last]! + 1)]);
  return ["key >= ? AND key < ? ORDER BY key", start, end];
}

/** The numbers and headers of an entry's row, of its row in the index of keys, and its rows in the other indexes. */
const [ROW_BYTES, KEY_ROW_BYTES, INDEX_BYTES] = [32, 12, 32];
/** Of SQLite's file format: the longest rows that stay within their page, and the least that a longer one leaves there. */
const TABLE_LOCAL_MAX = PAGE_BYTES - 35;
const INDEX_LOCAL_MAX = Math.floor(((PAGE_BYTES - 12) * 64) / 255) - 23;
const LOCAL_MIN = Math.floor(((PAGE_BYTES - 12) * 32) / 255) - 23;
/** How full the pages of an index are when keys come in a random order. */
const INDEX_FILL = 0.75;

/** Returns the bytes that a row has in its own page, and in overflow pages, which it shares with no other row. */
function placeRow(bytes: number, localMax: number): [local: number, overflow: number] {
  const rest = LOCAL_MIN + ((bytes - LOCAL_MIN) % (PAGE_BYTES - 4));
  const local = bytes <= localMax ? bytes : rest <= localMax ? rest : LOCAL_MIN;
  return [local, PAGE_BYTES * Math.ceil((bytes - local) / (PAGE_BYTES - 4))];
}

/**
 * The share of the database's pages that an entry takes. All members must refuse and evict the same, so this is computed
 * from its lengths; their files differ with their histories.
 */
export function entryBytes(key: Buffer, value: Buffer): number {
  const [row, rowOverflow] = placeRow(ROW_BYTES + key.length + value.length, TABLE_LOCAL_MAX);
  const [keyRow, keyOverflow] = placeRow(KEY_ROW_BYTES + key.length, INDEX_LOCAL_MAX);
  const shared = PAGE_BYTES / Math.floor(TABLE_LOCAL_MAX / row) + keyRow / INDEX_FILL + INDEX_BYTES;
  return Math.ceil(shared) + rowOverflow + keyOverflow;
}

/**
 * Yields a line of a dump for each entry that has not expired. U+2028 and U+2029 are escaped, because `node:readline`
 * and some editors take them for line ends.
 */
export function* dumpLines(entries: Iterable<Entry>, nowMs: number): Generator<string, void, undefined> {
  for (const { key, value, expiresAtMs } of entries)
    if (!hasExpired({ expiresAtMs }, nowMs))
      yield escapeControls(JSON.stringify({ key: decodeKey(key), value: `${value}`, expiresAtMs }));
}
