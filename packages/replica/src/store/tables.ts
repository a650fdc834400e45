/**
 * The tables `maps` and `entries`, and their totals.
 *
 * A snapshot that arrives is written to a table of its own, which one transaction then renames to `entries`. The table
 * that it replaces is deleted in slices.
 */
import { invariantViolated } from "@corosync/support";
import { checksumOf, DamageError, type Database } from "../storage/database.ts";
import { Caches } from "./caches.ts";
import {
  checked,
  decodeKey,
  type Entry,
  encodeKey,
  entryBytes,
  entryChecksum,
  entryOf,
  findEntries,
  findEntry,
  type Row,
  SLICE_ENTRIES,
} from "./entry.ts";
import { decodeChunk } from "./snapshot-chunk.ts";
import type { MapRow, TablesHead, Totals } from "./tables-head.ts";

export type EntryContent = Omit<Entry, "id" | "mapId" | "checksum">;

/** Is called with an entry before its row is updated or removed. */
export type RowObserver = (entry: Entry, change: "update" | "remove") => void;

/** A snapshot that is arriving. Its sizes are those of `entryBytes`. */
interface Incoming {
  readonly table: string;
  receivedBytes: number;
  expectedBytes: number;
}

/** One step deletes entries of about this size. */
export const SLICE_BYTES = 1024 * 1024;
const CHECKSUM_MODULUS = 2 ** 48;

const MAPS = `CREATE TABLE IF NOT EXISTS maps (
  id INTEGER PRIMARY KEY, name BLOB UNIQUE, is_cache INTEGER, count INTEGER, bytes INTEGER, checksum INTEGER)`;

const SAVE_MAP = `INSERT INTO maps VALUES (?1, ?2, ?3, ?4, ?5, ?6)
  ON CONFLICT (id) DO UPDATE SET is_cache = ?3, count = ?4, bytes = ?5, checksum = ?6`;

/** The value comes last, so that the other columns can be read without its pages. Indexes keep their names for life. */
const entriesSchema = (table: string, generation: number) => `
  CREATE TABLE ${table} (
    id INTEGER PRIMARY KEY, map INTEGER, key BLOB, revision INTEGER, expires REAL, checksum INTEGER, value BLOB);
  CREATE UNIQUE INDEX by_key_${generation} ON ${table} (map, key);
  CREATE INDEX by_age_${generation} ON ${table} (map);
  CREATE INDEX by_expiry_${generation} ON ${table} (expires) WHERE expires IS NOT NULL`;

/** The data of a store. Changes become part of the database's open transaction; call `save` before that is committed. */
export class Tables {
  totals: Totals;
  maps = new Map<string, MapRow>();
  mapsById = new Map<number, MapRow>();
  caches = new Caches();
  /** The size of all maps and their entries. */
  bytes = 0;
  readonly #changed = new Set<MapRow>();
  /** The size of all entries that were written since the start. */
  writtenBytes = 0;
  /** Those of the snapshots that are being read. A snapshot that is installed removes them all. */
  readonly observers = new Set<RowObserver>();
  incoming: Incoming | null = null;
  /** The tables that wait to be deleted. */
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
    const others = "SELECT name FROM sqlite_master WHERE type = 'table' AND name GLOB 'entries_*'";
    this.#obsolete = database.connection.all<[string]>(others).flat();
  }

  /** Whether `deleteObsolete` has work to do. */
  get hasObsolete(): boolean {
    return this.#obsolete.length > 0;
  }

  find(condition: string, ...parameters: (number | Buffer)[]): Entry | undefined {
    return findEntry(this.database.connection, condition, ...parameters);
  }

  /** See `findEntries`. */
  findAll(maxBytes: number, condition: string, ...parameters: (number | Buffer)[]): Entry[] {
    return findEntries(this.database.connection, maxBytes, condition, ...parameters);
  }

  /** Every write begins with this, so it does not read the columns that it knows. */
  entry({ id: mapId }: MapRow, key: Buffer): Entry | undefined {
    const sql = "SELECT id, revision, expires, checksum, value FROM entries WHERE map = ? AND key = ?";
    const row = this.database.connection.get<[number, number, number | null, number, Buffer]>(
      sql,
      mapId,
      key,
    );
    if (row === undefined) return undefined;
    const [id, revision, expiresAtMs, checksum, value] = row;
    return checked({ id, mapId, key, revision, expiresAtMs, value, checksum });
  }

  createMap(name: string, isCache: boolean): MapRow {
    const map = { id: ++this.totals.lastId, name, isCache, count: 0, bytes: 0 };
    this.maps.set(name, map);
    this.mapsById.set(map.id, map);
    this.caches.add(map);
    this.bytes += mapBytes(name);
    this.#changed.add(map);
    return map;
  }

  setCache(map: MapRow, isCache: boolean): void {
    this.caches.delete(map);
    map.isCache = isCache;
    this.caches.add(map);
    this.#changed.add(map);
  }

  deleteMap(map: MapRow): void {
    if (map.count !== 0 || map.bytes !== 0)
      invariantViolated(`map ${map.id} is deleted with ${map.count} entries of ${map.bytes} bytes`);
    this.maps.delete(map.name);
    this.mapsById.delete(map.id);
    this.caches.delete(map);
    this.bytes -= mapBytes(map.name);
    this.#changed.delete(map);
    this.database.write("DELETE FROM maps WHERE id = ?", map.id);
  }

  /** Writes an entry under a new id. @param replaced the entry that the key has now */
  put(map: MapRow, content: EntryContent, replaced?: Entry): void {
    const entry = newEntry(++this.totals.lastId, map, content);
    this.#account(map, replaced, entry);
    this.#insert("entries", entry);
  }

  /** Changes an entry in its row, which for a small one writes a single page. */
  update(map: MapRow, content: EntryContent, was: Entry): void {
    const entry = newEntry(was.id, map, content);
    const { id, revision, expiresAtMs, checksum, value } = entry;
    this.#account(map, was, entry);
    const sql = "UPDATE entries SET revision = ?, expires = ?, checksum = ?, value = ? WHERE id = ?";
    this.database.write(sql, revision, expiresAtMs, checksum, value, id);
  }

  remove(entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    for (const entry of entries) this.#account(this.mapsById.get(entry.mapId)!, entry, undefined);
    const ids = Buffer.from(JSON.stringify(entries.map(({ id }) => id)));
    this.database.write(
      "DELETE FROM entries WHERE id IN (SELECT value FROM json_each(CAST(? AS TEXT)))",
      ids,
    );
  }

  save(): void {
    for (const map of this.#changed) {
      const row = [map.id, encodeKey(map.name), Number(map.isCache), map.count, map.bytes, mapChecksum(map)];
      this.database.write(SAVE_MAP, ...row);
    }
    this.#changed.clear();
    const totals = JSON.stringify(this.totals);
    if (totals !== this.#savedTotals) this.database.setRecord("totals", this.totals);
    this.#savedTotals = totals;
  }

  /** Begins to take in a snapshot, in place of an earlier one. Readers see none of it before `install`. */
  openSnapshot(): { add(chunk: Buffer): void; install(): void } {
    const { database } = this;
    this.abandonSnapshot();
    const generation = 1 + (database.record<number>("generation") ?? 0);
    const table = `entries_${generation}`;
    database.setRecord("generation", generation);
    database.define(entriesSchema(table, generation));
    const incoming = { table, receivedBytes: 0, expectedBytes: 0 };
    this.incoming = incoming;
    let head: TablesHead | undefined;
    let checksum = 0;
    const count = (entry: Omit<Entry, "checksum">, sign: 1 | -1) => {
      checksum = addChecksum(checksum, sign * entryChecksum(entry));
      incoming.receivedBytes += sign * entryBytes(entry.key, entry.value);
    };
    const add = (bytes: Buffer) => {
      const chunk = decodeChunk(bytes, head === undefined);
      head = chunk.head ?? head;
      if (chunk.head !== undefined)
        incoming.expectedBytes = chunk.head.maps.reduce((sum, map) => sum + map.bytes, 0);
      for (const id of chunk.removedIds) {
        const row = database.connection.get<Row>(`SELECT * FROM ${table} WHERE id = ?`, id);
        if (row !== undefined) count(entryOf(row), -1);
        database.write(`DELETE FROM ${table} WHERE id = ?`, id);
      }
      for (const entry of chunk.entries) {
        count(entry, 1);
        this.#insert(table, entry);
      }
    };
    const install = () => {
      if (this.incoming !== incoming)
        invariantViolated(`snapshot ${generation} is installed after it was given up`);
      const { totals, maps } = head!;
      if (checksum !== totals.checksum)
        throw new Error("the snapshot of another member has a wrong checksum");
      const replaced = `entries_before_${generation}`;
      database.define(`
        ALTER TABLE entries RENAME TO ${replaced}; ALTER TABLE ${table} RENAME TO entries; DELETE FROM maps`);
      this.incoming = null;
      this.#obsolete.push(replaced);
      this.totals = totals;
      this.#setMaps(maps);
      this.#changed.clear();
      for (const map of maps) this.#changed.add(map);
      this.observers.clear();
    };
    return { add, install };
  }

  /** Gives up the snapshot that is arriving, if there is one. */
  abandonSnapshot(): void {
    if (this.incoming !== null) this.#obsolete.push(this.incoming.table);
    this.incoming = null;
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
    if (last === undefined) this.database.define(`DROP TABLE ${this.#obsolete.shift()}`);
    else this.database.write(`DELETE FROM ${table} WHERE id <= ?`, last[0]);
  }

  #setMaps(maps: readonly MapRow[]): void {
    this.maps = new Map(maps.map((map) => [map.name, map]));
    this.mapsById = new Map(maps.map((map) => [map.id, map]));
    this.caches = new Caches();
    for (const map of maps) this.caches.add(map);
    this.bytes = maps.reduce((sum, { name, bytes }) => sum + mapBytes(name) + bytes, 0);
  }

  #insert(table: string, { id, mapId, key, revision, expiresAtMs, checksum, value }: Entry): void {
    const sql = `REPLACE INTO ${table} VALUES (?, ?, ?, ?, ?, ?, ?)`;
    this.database.write(sql, id, mapId, key, revision, expiresAtMs, checksum, value);
  }

  /** Tells the observers, the map and the totals that one entry takes the place of another. */
  #account(map: MapRow, before: Entry | undefined, after: Entry | undefined): void {
    if (before !== undefined)
      for (const observe of this.observers) observe(before, before.id === after?.id ? "update" : "remove");
    const bytesAfter = after === undefined ? 0 : entryBytes(after.key, after.value);
    const growthBytes = bytesAfter - (before === undefined ? 0 : entryBytes(before.key, before.value));
    this.totals.checksum = addChecksum(
      this.totals.checksum,
      (after?.checksum ?? 0) - (before?.checksum ?? 0),
    );
    this.writtenBytes += bytesAfter;
    if (growthBytes === 0) return;
    this.bytes += growthBytes;
    this.caches.delete(map);
    map.bytes += growthBytes;
    this.caches.add(map);
    map.count += Number(after !== undefined) - Number(before !== undefined);
    if (map.count < 0 || map.bytes < 0)
      invariantViolated(`map ${map.id} has ${map.count} entries of ${map.bytes} bytes`);
    this.#changed.add(map);
  }
}

function newEntry(id: number, map: MapRow, { key, revision, expiresAtMs, value }: EntryContent): Entry {
  const entry = { id, mapId: map.id, key, revision, expiresAtMs, value, checksum: 0 };
  entry.checksum = entryChecksum(entry);
  return entry;
}

function addChecksum(sum: number, change: number): number {
  return (sum + CHECKSUM_MODULUS + change) % CHECKSUM_MODULUS;
}

/** Reads all entries, and compares them with their maps and the totals. @throws DamageError */
export function checkTables(database: Database): void {
  const counts = new Map(readMaps(database).map(({ id, count }) => [id, count]));
  const after = (id: number) => findEntry(database.connection, "id > ? ORDER BY id", id);
  let checksum = 0;
  for (let entry = after(0); entry !== undefined; entry = after(entry.id)) {
    checksum = addChecksum(checksum, entry.checksum);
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
