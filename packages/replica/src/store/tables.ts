/**
 * The tables `maps` and `entries`, their totals, and their snapshots.
 *
 * A snapshot is read in the order of the ids, while commands go on. Each write gives its entry a new id, so the snapshot
 * consists of the ids up to the last one at its start, and an entry that goes before it was read is kept for it in memory.
 * A snapshot that arrives is written to a table of its own, which one transaction then renames to `entries`. The table
 * that it replaces is deleted in slices.
 */
import { joinFields, splitFields } from "../protocol/fields.ts";
import { checksumOf, DamageError, type Database } from "../storage/database.ts";
import {
  decodeKey,
  type Entry,
  encodeKey,
  entryBytes,
  entryChecksum,
  findEntry,
  SLICE_ENTRIES,
} from "./entry.ts";

export interface MapRow {
  readonly id: number;
  readonly name: string;
  /** Whether its entries are evicted to make room. */
  isCache: boolean;
  count: number;
  bytes: number;
}

/** What the store has only once. */
interface Totals {
  lastId: number;
  /** Grows with every value that is set. */
  revision: number;
  /** Null until a command changes the limit with which the store was created. */
  limitBytes: number | null;
  /** The sum of the checksums of all entries, which reveals a missing or an old one. */
  checksum: number;
}

/** The first chunk of a snapshot. The others have the numbers of their entries in JSON, and then keys and values. */
type SnapshotHead = [Totals, MapRow[]];
type EntryNumbers = Omit<Entry, "key" | "value">;

/** A snapshot that is being read. */
interface Scan {
  readonly mapId: number | null;
  readonly lastId: number;
  readId: number;
  readonly kept: Entry[];
  keptBytes: number;
}

/** Ends a snapshot that cannot be completed. */
export class SnapshotLostError extends Error {}

/** One step deletes entries of about this size. */
export const SLICE_BYTES = 1024 * 1024;
const CHUNK_BYTES = 64 * 1024;
/** How much is kept for a snapshot, of entries that have gone before it has read them. */
const KEPT_BYTES = 32 * 1024 * 1024;
const CHECKSUM_MODULUS = 2 ** 48;

const MAPS = `CREATE TABLE IF NOT EXISTS store.maps (
  id INTEGER PRIMARY KEY, name BLOB UNIQUE, is_cache INTEGER, count INTEGER, bytes INTEGER, checksum INTEGER)`;

/** The value comes last, so that the other columns can be read without its pages. Indexes keep their names for life. */
const entriesSchema = (table: string, generation: number) => `
  CREATE TABLE store.${table} (
    id INTEGER PRIMARY KEY, map INTEGER, key BLOB, revision INTEGER, expires REAL, checksum INTEGER, value BLOB);
  CREATE UNIQUE INDEX store.by_key_${generation} ON ${table} (map, key);
  CREATE INDEX store.by_age_${generation} ON ${table} (map);
  CREATE INDEX store.by_expiry_${generation} ON ${table} (expires) WHERE expires IS NOT NULL`;

/** The data of a store. Changes become part of the database's open transaction; call `save` before that is committed. */
export class Tables {
  totals: Totals;
  maps = new Map<string, MapRow>();
  /** The size of all maps and their entries. */
  bytes = 0;
  readonly #changed = new Set<MapRow>();
  readonly #scans = new Set<Scan>();
  /** The table of the snapshot that is arriving, and those that wait to be deleted. */
  #incoming: string | null = null;
  readonly #obsolete: string[];
  #savedTotals: string;

  /** @throws DamageError */
  constructor(readonly database: Database) {
    database.define(MAPS);
    if (database.record("totals") === undefined) {
      database.define(entriesSchema("entries", 0));
      database.setRecord("totals", {
        lastId: 0,
        revision: 0,
        limitBytes: null,
        checksum: 0,
      } satisfies Totals);
    }
    this.totals = database.record("totals")!;
    this.#savedTotals = JSON.stringify(this.totals);
    this.#setMaps(readMaps(database));
    const others = "SELECT name FROM store.sqlite_master WHERE type = 'table' AND name GLOB 'entries_*'";
    this.#obsolete = database.connection.all<[string]>(others).flat();
  }

  /** Whether `deleteObsolete` has work to do. */
  get hasObsolete(): boolean {
    return this.#obsolete.length > 0;
  }

  find(condition: string, ...parameters: (number | Buffer)[]): Entry | undefined {
    return findEntry(this.database.connection, condition, ...parameters);
  }

  createMap(name: string, isCache: boolean): MapRow {
    const map = { id: ++this.totals.lastId, name, isCache, count: 0, bytes: 0 };
    this.maps.set(name, map);
    this.bytes += mapBytes(name);
    this.#changed.add(map);
    return map;
  }

  setCache(map: MapRow, isCache: boolean): void {
    map.isCache = isCache;
    this.#changed.add(map);
  }

  /** @param map must be empty */
  deleteMap(map: MapRow): void {
    this.maps.delete(map.name);
    this.bytes -= mapBytes(map.name);
    this.#changed.delete(map);
    this.database.write("DELETE FROM maps WHERE id = ?", map.id);
  }

  /** @param replaced the entry that the key has now */
  put(
    map: MapRow,
    { key, revision, expiresAtMs, value }: Omit<Entry, "id" | "mapId" | "checksum">,
    replaced?: Entry,
  ): void {
    if (replaced !== undefined) this.#forget(map, replaced);
    const entry = { id: ++this.totals.lastId, mapId: map.id, key, revision, expiresAtMs, value, checksum: 0 };
    entry.checksum = entryChecksum(entry);
    this.#insert("entries", entry);
    this.#count(map, entry, 1);
  }

  remove(map: MapRow, entry: Entry): void {
    this.#forget(map, entry);
    this.database.write("DELETE FROM entries WHERE id = ?", entry.id);
  }

  save(): void {
    for (const map of this.#changed) {
      const row = [map.id, encodeKey(map.name), Number(map.isCache), map.count, map.bytes, mapChecksum(map)];
      this.database.write("REPLACE INTO maps VALUES (?, ?, ?, ?, ?, ?)", ...row);
    }
    this.#changed.clear();
    const totals = JSON.stringify(this.totals);
    if (totals !== this.#savedTotals) this.database.setRecord("totals", this.totals);
    this.#savedTotals = totals;
  }

  /** Yields the entries of one map or of all, as they are at the first step, which yields none. @throws SnapshotLostError */
  *scan(mapId: number | null): Generator<Entry[], void, undefined> {
    const scan: Scan = { mapId, lastId: this.totals.lastId, readId: 0, kept: [], keptBytes: 0 };
    const next = () => {
      const entry =
        mapId === null
          ? this.find("id > ? AND id <= ? ORDER BY id", scan.readId, scan.lastId)
          : this.find("map = ? AND id > ? AND id <= ? ORDER BY id", mapId, scan.readId, scan.lastId);
      scan.readId = entry?.id ?? scan.lastId;
      return entry;
    };
    this.#scans.add(scan);
    try {
      yield [];
      while (scan.readId < scan.lastId || scan.kept.length > 0) {
        if (!this.#scans.has(scan)) throw new SnapshotLostError();
        const entries: Entry[] = [];
        for (let bytes = 0; bytes < CHUNK_BYTES; ) {
          const kept = scan.kept.pop();
          const entry = kept ?? next();
          if (entry === undefined) break;
          const size = entryBytes(entry.key, entry.value);
          if (kept !== undefined) scan.keptBytes -= size;
          bytes += size;
          entries.push(entry);
        }
        yield entries;
      }
    } finally {
      this.#scans.delete(scan);
    }
  }

  /** @throws SnapshotLostError */
  *snapshot(): Generator<Uint8Array, void, undefined> {
    let head: string | null = JSON.stringify([this.totals, [...this.maps.values()]] satisfies SnapshotHead);
    for (const entries of this.scan(null)) {
      const numbers = entries.map(({ key: _key, value: _value, ...rest }): EntryNumbers => rest);
      const blobs = entries.flatMap(({ key, value }) => [key, value]);
      yield joinFields([head ?? JSON.stringify(numbers), ...blobs]);
      head = null;
    }
  }

  /** Begins to take in a snapshot, in place of an earlier one. Readers see none of it before `install`. */
  openSnapshot(): { add(chunk: Buffer): void; install(): void } {
    const { database } = this;
    this.abandonSnapshot();
    const generation = 1 + (database.record<number>("generation") ?? 0);
    const table = `entries_${generation}`;
    database.setRecord("generation", generation);
    database.define(entriesSchema(table, generation));
    this.#incoming = table;
    let head: SnapshotHead | undefined;
    let checksum = 0;
    const add = (chunk: Buffer) => {
      const [first, ...blobs] = splitFields(chunk)!;
      if (head === undefined) head = JSON.parse(`${first}`);
      else
        for (const [i, numbers] of (JSON.parse(`${first}`) as EntryNumbers[]).entries()) {
          const entry = { ...numbers, key: blobs[2 * i]!, value: blobs[2 * i + 1]! };
          checksum = (checksum + entryChecksum(entry)) % CHECKSUM_MODULUS;
          this.#insert(table, entry);
        }
    };
    const install = () => {
      const [totals, maps] = head!;
      if (checksum !== totals.checksum)
        throw new Error("the snapshot of another member has a wrong checksum");
      const replaced = `entries_before_${generation}`;
      database.define(`
        ALTER TABLE store.entries RENAME TO ${replaced}; ALTER TABLE store.${table} RENAME TO entries; DELETE FROM maps`);
      this.#incoming = null;
      this.#obsolete.push(replaced);
      this.totals = totals;
      this.#setMaps(maps);
      this.#changed.clear();
      for (const map of maps) this.#changed.add(map);
      this.#scans.clear();
    };
    return { add, install };
  }

  /** Gives up the snapshot that is arriving, if there is one. */
  abandonSnapshot(): void {
    if (this.#incoming !== null) this.#obsolete.push(this.#incoming);
    this.#incoming = null;
  }

  /** Deletes a slice of the tables that are no longer needed. */
  deleteObsolete(): void {
    const [table] = this.#obsolete;
    if (table === undefined) return;
    const sizes = `SELECT id, length(value) FROM ${table} ORDER BY id LIMIT ${SLICE_ENTRIES}`;
    let bytes = 0;
    const last = this.database.connection.all<[number, number]>(sizes).find(([, length], i, rows) => {
      bytes += length;
      return bytes >= SLICE_BYTES || i === rows.length - 1;
    });
    if (last === undefined) this.database.define(`DROP TABLE store.${this.#obsolete.shift()}`);
    else this.database.write(`DELETE FROM ${table} WHERE id <= ?`, last[0]);
  }

  #setMaps(maps: readonly MapRow[]): void {
    this.maps = new Map(maps.map((map) => [map.name, map]));
    this.bytes = maps.reduce((sum, { name, bytes }) => sum + mapBytes(name) + bytes, 0);
  }

  #insert(table: string, { id, mapId, key, revision, expiresAtMs, checksum, value }: Entry): void {
    const sql = `REPLACE INTO ${table} VALUES (?, ?, ?, ?, ?, ?, ?)`;
    this.database.write(sql, id, mapId, key, revision, expiresAtMs, checksum, value);
  }

  #forget(map: MapRow, entry: Entry): void {
    this.#count(map, entry, -1);
    for (const scan of this.#scans) {
      if (entry.id <= scan.readId || entry.id > scan.lastId || (scan.mapId ?? map.id) !== map.id) continue;
      scan.kept.push(entry);
      scan.keptBytes += entryBytes(entry.key, entry.value);
      if (scan.keptBytes > KEPT_BYTES) this.#scans.delete(scan);
    }
  }

  #count(map: MapRow, { key, value, checksum }: Entry, sign: 1 | -1): void {
    const bytes = sign * entryBytes(key, value);
    map.count += sign;
    map.bytes += bytes;
    this.bytes += bytes;
    this.totals.checksum = (this.totals.checksum + CHECKSUM_MODULUS + sign * checksum) % CHECKSUM_MODULUS;
    this.#changed.add(map);
  }
}

/** Reads all entries, and compares them with their maps and the totals. @throws DamageError */
export function checkTables(database: Database): void {
  const counts = new Map(readMaps(database).map(({ id, count }) => [id, count]));
  const after = (id: number) => findEntry(database.connection, "id > ? ORDER BY id", id);
  let checksum = 0;
  for (let entry = after(0); entry !== undefined; entry = after(entry.id)) {
    checksum = (checksum + entry.checksum) % CHECKSUM_MODULUS;
    counts.set(entry.mapId, (counts.get(entry.mapId) ?? 0) - 1);
  }
  if (
    checksum !== database.record<Totals>("totals")?.checksum ||
    [...counts.values()].some((count) => count !== 0)
  )
    throw new DamageError("the entries do not add up to their checksum");
}

/** The room that a map takes without its entries. */
export function mapBytes(name: string): number {
  return 64 + 4 * name.length;
}

function mapChecksum({ id, name, isCache, count, bytes }: MapRow): number {
  return checksumOf(`${id} ${isCache} ${count} ${bytes}`, encodeKey(name));
}

function readMaps({ connection }: Database): MapRow[] {
  const rows = connection.all<[number, Buffer, number, number, number, number]>(
    "SELECT * FROM maps ORDER BY id",
  );
  return rows.map(([id, name, isCache, count, bytes, checksum]) => {
    const map = { id, name: decodeKey(name), isCache: isCache === 1, count, bytes };
    if (checksum !== mapChecksum(map)) throw new DamageError(`map ${id} has a wrong checksum`);
    return map;
  });
}
