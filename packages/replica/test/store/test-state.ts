import { joinFields } from "../../src/protocol/fields.ts";
import { STORE_FORMATS } from "../../src/protocol/store-format.ts";
import { Database, PAGE_BYTES } from "../../src/storage/database.ts";
import { openSqlite } from "../../src/storage/sqlite.ts";
import { decodeKey, encodeKey, entryBytes } from "../../src/store/entry.ts";
import { type CommandHead, type Operation, StoreState } from "../../src/store/store-state.ts";
import { checkTables } from "../../src/store/tables.ts";

export const NO_LIMIT = 2 ** 30;
export const sizeOf = (key: string, value: string) => entryBytes(encodeKey(key), Buffer.from(value));

/** A state in memory, with short ways to apply commands to it. */
export function stateWith(limitBytes = NO_LIMIT, database = new Database(openSqlite(null))) {
  database.connection.exec(`PRAGMA page_size = ${PAGE_BYTES}`);
  const changes: string[] = [];
  const state = new StoreState(database, (change) =>
    changes.push(change === null ? "snapshot" : `${change.type} ${decodeKey(change.key)}`),
  );
  const apply = (head: CommandHead, values: string[] = [], timeMs = 0) =>
    state.apply(joinFields([JSON.stringify(head), ...values]), timeMs, limitBytes, STORE_FORMATS.newest);
  const run = (name: string, operation: Operation, timeMs = 0) => apply([name, operation], [], timeMs);
  const set = (name: string, key: string, value = "v", ttlMs: number | null = null) =>
    apply([name, ["set", [key, ttlMs]]], [value]);
  const keysOf = (name: string) => state.entriesOf(name).map(({ key }) => key);
  const entry = (name: string, key: string) =>
    state.tables.entry(state.tables.maps.get(name)!, encodeKey(key));
  const rows = () => database.connection.all("SELECT * FROM entries ORDER BY id");
  /** Commits, and checks the checksums and counts. */
  const commit = () => {
    state.tables.save();
    database.commit();
    checkTables(database);
  };
  const pages = (pragma: string) => database.connection.get<[number]>(`PRAGMA ${pragma}`)![0];
  const usedBytes = () => PAGE_BYTES * (pages("page_count") - pages("freelist_count"));
  return { state, database, changes, apply, run, set, keysOf, entry, rows, commit, usedBytes };
}

export function take(state: StoreState, chunks: Iterable<Uint8Array>) {
  const snapshot = state.openSnapshot();
  for (const chunk of chunks) snapshot.add(Buffer.from(chunk));
  return snapshot;
}
