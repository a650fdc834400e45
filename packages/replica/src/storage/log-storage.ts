/**
 * Keeps a member's log and promise in the database that also holds its state. One transaction has the changes to all
 * three, and the applied index, so whatever a power cut leaves is the member as it was at some moment.
 *
 * A member must also notice a database that has forgotten what it promised. SQLite takes a damaged end of its write-ahead
 * log for an interrupted write, so the file `synced` says which transaction was durable. A restored backup is revealed by
 * the file `stamp`, which holds its own inode and the database's, which no copy can keep. It is replaced by a new file as
 * the log grows, so it also reveals a backup that was written over the existing files.
 */

import { invariantViolated } from "@corosync/support";
import { type FileIdentity, isSameFile } from "@corosync/support/system";
import type { Entry, LogPrefix } from "../protocol/log.ts";
import { decodeEntry, encodeEntry } from "../protocol/messages.ts";
import type { Persistence, RecordHead } from "../protocol/persistence.ts";
import { STORE_FORMATS, unreadableStore } from "../protocol/store-format.ts";
import { checksumOf, DamageError, type Database } from "./database.ts";
import { DATABASE, type Directory, refusal } from "./directory.ts";

const SCHEMA = "CREATE TABLE IF NOT EXISTS log (id INTEGER PRIMARY KEY, entry BLOB, checksum INTEGER)";
/** The stamp is about this much older than the last write at most. Replacing it costs two syncs. */
const STAMP_MS = 1000;
/** Each text of the file `synced` covers the one before. */
const SYNCED_LENGTH = 64;

/** A member's id, and the number of one of its transactions. */
type Progress = readonly [id: string, transaction: number];
type MemberRecord = RecordHead & { readonly transaction: number };

/** The owner of a `LogStorage`. */
export interface StorageHost {
  /** The store and the node that the directory belongs to, in words. */
  readonly owner: string;
  nowMs(): number;
  /** Called after each sync; call `Replica.flush` then. */
  synced(): void;
  /** Called when a sync has failed. */
  failed(error: unknown): void;
}

/** Writes a replica to a disk. All transactions that are committed during one sync share the next. */
export class LogStorage {
  /** Why a sync has failed. The kernel may have dropped the data then, so no other is tried. */
  failure: unknown = null;
  #progress: Progress = ["", 0];
  /** The index of the last row of the table `log`. */
  #lastIndex: number;
  #syncing: Promise<void> | null = null;
  #stamping: Promise<void> | null = null;
  #stampedMs = Number.NEGATIVE_INFINITY;

  /**
   * Passes what the database holds to a replica that has not joined its group.
   * @throws CsError CS_ERR_INVALID_PARAM when it belongs to another store or node; DamageError
   */
  constructor(
    readonly directory: Directory,
    readonly database: Database,
    readonly persistence: Persistence,
    readonly host: StorageHost,
  ) {
    database.define(SCHEMA);
    const own = { format: STORE_FORMATS.newest, owner: host.owner };
    const { format, owner } = database.record<typeof own>("owner") ?? own;
    const unreadable = unreadableStore(format);
    if (unreadable !== null) throw refusal(directory.path, `it ${unreadable}`);
    if (owner !== own.owner) throw refusal(directory.path, `it belongs to ${owner}, not to ${own.owner}`);
    const saved = readLog(database);
    this.#lastIndex = saved?.head.lastIndex ?? 0;
    // A stamp is written only once the first record is durable.
    if (saved === null && directory.read("stamp") !== null)
      throw new DamageError(
        "the database file is empty or missing, although the directory has been used before",
      );
    if (saved === null) database.setRecord("owner", own);
    else {
      this.#progress = [saved.head.id, saved.head.transaction];
      persistence.load(saved, this.#isRolledBack());
    }
  }

  /** Adds the replica's changes to the transaction that has those of its state, commits it, and syncs if necessary. */
  commit(): void {
    const { database, persistence } = this;
    this.directory.rewriteIfInDoubt();
    if (persistence.hasChanges) {
      const { head, prefix, from, entries } = persistence.takeRecord();
      // After the write, a file that was truncated would have its full length again.
      if (entries.length > 0 && this.#progress[1] > 0) this.directory.checkInPlace();
      if (prefix !== null) {
        database.setRecord("prefix", prefix);
        database.write("DELETE FROM log WHERE id <= ?", prefix.index);
      }
      if (from > Math.max(this.#lastIndex, prefix?.index ?? 0))
        invariantViolated(`entries after ${from} are written to a log that ends at ${this.#lastIndex}`);
      if (from < this.#lastIndex) database.write("DELETE FROM log WHERE id > ?", from);
      this.#lastIndex = head.lastIndex;
      for (const [i, entry] of entries.entries()) {
        const [index, bytes] = [from + 1 + i, encodeEntry(entry)];
        database.write("INSERT INTO log VALUES (?, ?, ?)", index, bytes, checksumOf(`${index}`, bytes));
      }
      this.#progress = [head.id, this.#progress[1] + 1];
      database.setRecord("member", { ...head, transaction: this.#progress[1] } satisfies MemberRecord);
    }
    database.commit();
    if (persistence.needsSync && this.failure === null) this.#syncing ??= this.#sync();
  }

  /** Resolves when the disk is no longer in use. */
  async idle(): Promise<void> {
    while (this.#syncing !== null || this.#stamping !== null) await (this.#syncing ?? this.#stamping);
  }

  async #sync(): Promise<void> {
    const { directory, persistence, host } = this;
    const progress = this.#progress;
    persistence.beginSync();
    try {
      await directory.sync();
      directory.checkInPlace();
    } catch (error) {
      this.failure = error;
      this.#syncing = null;
      return host.failed(error);
    }
    this.#noteSynced(progress);
    const isFirst = this.#stampedMs === Number.NEGATIVE_INFINITY;
    if (host.nowMs() - this.#stampedMs >= STAMP_MS) this.#stamping ??= this.#stamp(progress);
    // A member that votes before it has a stamp would lose its vote in a power cut.
    if (isFirst) await this.#stamping;
    this.#syncing = null;
    persistence.synced();
    host.synced();
  }

  /** The kernel writes this when it likes. Until then the file merely claims less than is true. */
  #noteSynced(progress: Progress): void {
    try {
      this.directory.overwrite("synced", JSON.stringify(progress).padEnd(SYNCED_LENGTH));
    } catch {
      // As for the stamp.
    }
  }

  /** The log is durable without a new stamp, so a lack of room or of file descriptors must not stop the member. */
  async #stamp(progress: Progress): Promise<void> {
    const { directory } = this;
    this.#stampedMs = this.host.nowMs();
    await directory
      .replace("stamp", (own) => JSON.stringify([own, directory.identity(DATABASE), progress]))
      .catch(() => undefined);
    this.#stamping = null;
  }

  /** Whether the files are copies, or the database lacks a transaction that was durable. */
  #isRolledBack(): boolean {
    const { directory } = this;
    const [id, transaction] = this.#progress;
    const stamp = parse<[FileIdentity, FileIdentity, Progress]>(directory.read("stamp"));
    const synced = parse<Progress>(directory.read("synced"));
    return (
      !isSameFile(stamp?.[0], directory.identity("stamp")) ||
      !isSameFile(stamp?.[1], directory.identity(DATABASE)) ||
      stamp?.[2]?.[0] !== id ||
      [stamp[2], synced].some((seen) => seen?.[0] === id && seen[1] > transaction)
    );
  }
}

/** Returns null for a new database. @throws DamageError */
export function readLog(database: Database) {
  const head = database.record<MemberRecord>("member");
  const prefix = database.record<LogPrefix>("prefix");
  if (head === undefined && prefix === undefined) return null;
  if (head === undefined || prefix === undefined) throw new DamageError("a record of the log is missing");
  const entries: Entry[] = [];
  for (let index = prefix.index + 1; index <= head.lastIndex; index++) {
    const row = database.connection.get<[Buffer, number]>(
      "SELECT entry, checksum FROM log WHERE id = ?",
      index,
    );
    if (row === undefined || row[1] !== checksumOf(`${index}`, row[0]))
      throw new DamageError(`entry ${index} of the log is missing or has a wrong checksum`);
    entries.push(decodeEntry(row[0]));
  }
  return { head, prefix, entries };
}

function parse<Value>(text: string | null): Value | null {
  try {
    return JSON.parse(`${text}`);
  } catch {
    return null;
  }
}
