/** A row of the table `entries`, as the store's thread and the program's both read it. */
import { checksumOf, DamageError, PAGE_BYTES } from "../storage/database.ts";
import type { Connection } from "../storage/sqlite.ts";

/** One step reads or deletes at most this many entries. */
export const SLICE_ENTRIES = 1000;

export interface Entry {
  /** Grows with every entry that is set or touched, so it is the order of eviction. It is the same on all members. */
  readonly id: number;
  readonly mapId: number;
  readonly key: Buffer;
  readonly revision: number;
  readonly expiresAtMs: number | null;
  readonly value: Buffer;
  readonly checksum: number;
}

type Row = [number, number, Buffer, number, number | null, number, Buffer];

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
  if (row === undefined) return undefined;
  const [id, mapId, key, revision, expiresAtMs, checksum, value] = row;
  const entry = { id, mapId, key, revision, expiresAtMs, value, checksum };
  if (checksum !== entryChecksum(entry)) throw new DamageError(`entry ${id} has a wrong checksum`);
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

export function hasPrefix(key: Buffer, prefix: Buffer): boolean {
  return prefix.equals(key.subarray(0, prefix.length));
}

/** A row's numbers and headers, and the same for its rows in the indexes. */
const [ROW_BYTES, INDEX_BYTES] = [32, 48];
/** Of SQLite's file format: the longest row that stays within its page, and the least that a longer one leaves there. */
const [LOCAL_MAX, LOCAL_MIN] = [PAGE_BYTES - 35, 489];

/**
 * The share of the database's pages that an entry takes. All members must refuse and evict the same, so this is computed
 * from its lengths; their files differ with their histories.
 */
export function entryBytes(key: Buffer, value: Buffer): number {
  const rowBytes = ROW_BYTES + key.length + value.length;
  const rest = LOCAL_MIN + ((rowBytes - LOCAL_MIN) % (PAGE_BYTES - 4));
  const localBytes = rowBytes <= LOCAL_MAX ? rowBytes : rest <= LOCAL_MAX ? rest : LOCAL_MIN;
  const overflowPages = Math.ceil((rowBytes - localBytes) / (PAGE_BYTES - 4));
  const pages = overflowPages + 1 / Math.floor(LOCAL_MAX / localBytes);
  return Math.ceil(pages * PAGE_BYTES) + INDEX_BYTES + key.length;
}

/** Yields a line of a dump for each entry that has not expired. */
export function* dumpLines(entries: Iterable<Entry>, nowMs: number): Generator<string, void, undefined> {
  for (const entry of entries) {
    const ttlMs = entry.expiresAtMs === null ? null : entry.expiresAtMs - nowMs;
    if (!hasExpired(entry, nowMs))
      yield JSON.stringify({ key: decodeKey(entry.key), value: `${entry.value}`, ttlMs });
  }
}
