/** Reads all entries in steps, in the order of their ids, while commands go on changing them. */
import { type Entry, entryBytes, isFullSlice } from "./entry.ts";
import { type Chunk, encodeChunk, encodeFirstChunk } from "./snapshot-chunk.ts";
import type { RowObserver, Tables } from "./tables.ts";
import type { TablesHead } from "./tables-head.ts";

/** Ends a snapshot that cannot be completed. */
export class SnapshotLostError extends Error {}

const [CHUNK_BYTES, CHUNK_BYTES_MAX] = [64 * 1024, 2 * 1024 * 1024];
/** What the id of a removed entry counts for in a chunk. */
const ID_BYTES = 32;
/** How much a scan keeps of entries that have changed before it has read them. */
const KEPT_BYTES = 32 * 1024 * 1024;

/** For each snapshot that is being sent, the entries that have changed since they were. */
const OUTDATED = `CREATE TABLE IF NOT EXISTS outdated (
  snapshot INTEGER, is_removed INTEGER, id INTEGER, PRIMARY KEY (snapshot, is_removed, id)) WITHOUT ROWID`;

/**
 * Sends each entry as it is when its turn comes, and again if it has changed since, until a step leaves nothing to send.
 * That happens whenever the receiver is faster than the writes. Only the ids of the changed entries are kept, on disk.
 * @throws SnapshotLostError
 */
export function* snapshotChunks(tables: Tables): Generator<Uint8Array, void, undefined> {
  const { database } = tables;
  database.define(OUTDATED);
  // Snapshots that were interrupted have left their rows.
  if (tables.observers.size === 0) database.write("DELETE FROM outdated");
  const snapshot = 1 + (database.record<number>("sentSnapshots") ?? 0);
  database.setRecord("sentSnapshots", snapshot);
  let readId = 0;

  const observe: RowObserver = ({ id }, change) => {
    if (id <= readId)
      database.write(
        "INSERT OR IGNORE INTO outdated VALUES (?, ?, ?)",
        snapshot,
        Number(change === "remove"),
        id,
      );
  };
  const takeOutdated = (change: "update" | "remove"): number | undefined => {
    const rows = `outdated WHERE snapshot = ? AND is_removed = ${Number(change === "remove")}`;
    const [id] = database.connection.get<[number]>(`SELECT id FROM ${rows} LIMIT 1`, snapshot) ?? [];
    if (id !== undefined) database.write(`DELETE FROM ${rows} AND id = ?`, snapshot, id);
    return id;
  };
  const nextChunk = (maxBytes: number): Chunk => {
    const removedIds: number[] = [];
    const entries: Entry[] = [];
    let bytes = 0;
    const add = (entry: Entry) => {
      entries.push(entry);
      bytes += sizeOf(entry);
    };
    // Removals come first, because a later entry may have the same key.
    for (; bytes < maxBytes; bytes += ID_BYTES) {
      const id = takeOutdated("remove");
      if (id === undefined) break;
      removedIds.push(id);
    }
    while (bytes < maxBytes) {
      const unread = tables.findAll(maxBytes - bytes, "id > ? ORDER BY id", readId);
      if (unread.length === 0) break;
      readId = unread.at(-1)!.id;
      for (const entry of unread) add(entry);
    }
    // Updates come last, so that a key which is often written is seldom sent.
    for (; bytes < maxBytes; bytes += ID_BYTES) {
      const id = takeOutdated("update");
      if (id === undefined) return { head: headOf(tables), removedIds, entries };
      removedIds.push(id);
      const entry = tables.find("id = ?", id);
      if (entry !== undefined) add(entry);
    }
    return { removedIds, entries };
  };

  tables.observers.add(observe);
  try {
    let { writtenBytes } = tables;
    yield encodeFirstChunk(headOf(tables));
    for (;;) {
      if (!tables.observers.has(observe)) throw new SnapshotLostError();
      // Each step does more than the writes have done since the last, which share this thread with it.
      const chunk = nextChunk(Math.min(CHUNK_BYTES + tables.writtenBytes - writtenBytes, CHUNK_BYTES_MAX));
      writtenBytes = tables.writtenBytes;
      yield encodeChunk(chunk);
      if (chunk.head !== undefined) return;
    }
  } finally {
    tables.observers.delete(observe);
  }
}

/**
 * Yields the entries of one map as they are at the first step, which yields none. An entry that changes before
 * its turn is kept in memory.
 * @throws SnapshotLostError
 */
export function* scanEntries(tables: Tables, mapId: number): Generator<Entry[], void, undefined> {
  const { lastId } = tables.totals;
  const kept: Entry[] = [];
  /** The rows ahead that no longer have what they had at the first step. */
  const updatedIds = new Set<number>();
  let keptBytes = 0;
  let readId = 0;

  const observe: RowObserver = (entry, change) => {
    const isAhead = entry.id > readId && entry.id <= lastId && entry.mapId === mapId;
    if (!isAhead || updatedIds.has(entry.id)) return;
    if (change === "update") updatedIds.add(entry.id);
    // An entry of `findAll` would keep the memory of its whole slice.
    kept.push({ ...entry, key: Buffer.from(entry.key), value: Buffer.from(entry.value) });
    keptBytes += sizeOf(entry);
    if (keptBytes + ID_BYTES * updatedIds.size > KEPT_BYTES) tables.observers.delete(observe);
  };
  const takeKept = (): Entry[] => {
    const entries: Entry[] = [];
    for (const endBytes = keptBytes - CHUNK_BYTES; kept.length > 0 && keptBytes > endBytes;) {
      entries.push(kept.pop()!);
      keptBytes -= sizeOf(entries.at(-1)!);
    }
    return entries;
  };
  const takeRows = (): Entry[] => {
    const rows = tables.findAll(
      CHUNK_BYTES,
      "map = ? AND id > ? AND id <= ? ORDER BY id",
      mapId,
      readId,
      lastId,
    );
    readId = isFullSlice(rows, CHUNK_BYTES) ? rows.at(-1)!.id : lastId;
    return rows.filter(({ id }) => !updatedIds.delete(id));
  };

  tables.observers.add(observe);
  try {
    yield [];
    while (readId < lastId) {
      if (!tables.observers.has(observe)) throw new SnapshotLostError();
      yield kept.length > 0 ? takeKept() : takeRows();
    }
  } finally {
    tables.observers.delete(observe);
  }
}

function headOf({ totals, maps }: Tables): TablesHead {
  return { totals, maps: [...maps.values()] };
}

function sizeOf({ key, value }: Entry): number {
  return entryBytes(key, value);
}
