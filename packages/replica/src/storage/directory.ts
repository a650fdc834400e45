import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { constants, tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { CsError } from "@corosync/engine";
import { MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import {
  type FileIdentity,
  fileIdentity,
  files,
  isDisplaced,
  lockDirectory,
  probeBirthTimes,
  readBoundedSync,
  replaceFile,
  syncDirectory,
} from "@corosync/support/system";
import { CheckpointReserve } from "./checkpoint-reserve.ts";
import { DamageError, PAGE_BYTES } from "./database.ts";
import { BUSY_MS, type Connection, codeOf, openSqlite } from "./sqlite.ts";
import { WriteAheadLog } from "./write-ahead-log.ts";

export const DATABASE = "store.db";
const WAL = `${DATABASE}-wal`;
const OWN_FILES = /^(store\.db|stamp|synced$|reserve$|lost\+found$|\.)/;
const CACHE_KIB = 8192;
const LEAST_ROOM_BYTES = 256 * 1024;
const NO_ROOM = ["SQLITE_FULL", "ENOSPC", "EFBIG"];
const PROBE_BYTES = 64 * 1024;

type CheckpointMode = "PASSIVE" | "RESTART" | "TRUNCATE";

/** The room on a volume, in bytes. */
export interface Volume {
  readonly volumeBytes: number;
  /** What no file has taken. */
  readonly freeBytes: number;
  /** By how much the data can grow: the free bytes, and all that the store's files have beyond their data. */
  readonly roomBytes: number;
  readonly walBytes: number;
}

/** All that a `LogStorage` needs of a disk. Simulations have one that loses what was not synced. */
export interface Directory {
  readonly path: string;
  readonly connection: Connection;
  /**
   * Writes everything again that may be only in the page cache, where a failed sync has left it. That includes a failed
   * sync of an earlier process.
   */
  rewriteIfInDoubt(): void;
  /** Makes all transactions that were committed before the call survive a power cut. Call `rewriteIfInDoubt` first. */
  sync(): Promise<void>;
  /** @throws Error if the database's files were deleted, moved, truncated or replaced */
  checkInPlace(): void;
  /** These return null for a missing file. */
  identity(name: string): FileIdentity | null;
  read(name: string): string | null;
  /** Writes less than a sector over a file's beginning, without a sync. */
  overwrite(name: string, text: string): void;
  /** Puts a new file in the place of one, atomically and durably. */
  replace(name: string, text: (identity: FileIdentity) => string): Promise<void>;
}

/** The files of a store on a real disk. */
export class StoreDirectory implements Directory {
  readonly connection: Connection;
  /** What each file of the database was at the last check. */
  readonly #seen = new Map<string, fs.BigIntStats>();
  readonly #wal: WriteAheadLog;
  #isDirectorySynced = false;
  /** The length of the write-ahead log at which a checkpoint is due. The initial value is SQLite's default. */
  #checkpointPages = 1000;
  readonly #pageBytes: number;
  readonly #reserve: CheckpointReserve;
  /** The database file and the reserve together have at least this size. */
  #securedBytes = 0;

  private constructor(
    readonly path: string,
    readonly isTemporary: boolean,
    readonly hasBirthTimes: boolean,
    readonly unlock: () => Promise<void>,
  ) {
    // SQLite gives its other files the permissions of this one. Closing a file would release this process's locks on it.
    if (this.identity(DATABASE) === null) fs.writeFileSync(join(path, DATABASE), "", { mode: 0o600 });
    this.#reserve = new CheckpointReserve(join(path, "reserve"));
    this.connection = openSqlite(join(path, DATABASE));
    // With "normal", SQLite syncs only around a checkpoint. `sync` does the rest, without blocking this thread.
    this.connection.exec(`
      PRAGMA page_size = ${PAGE_BYTES};
      PRAGMA journal_mode = wal;
      PRAGMA synchronous = ${isTemporary ? "off" : "normal"};
      PRAGMA wal_autocheckpoint = ${isTemporary ? this.#checkpointPages : 0};
      PRAGMA cache_size = -${CACHE_KIB}`);
    [this.#pageBytes] = this.connection.get<[number]>("PRAGMA page_size")!;
    this.#wal = new WriteAheadLog(join(path, WAL), this.#pageBytes);
  }

  /**
   * Creates a directory if necessary, and locks it.
   * @param check is called with the path of an existing database before this process reads it
   * @throws CsError CS_ERR_BUSY when it is in use, CS_ERR_INVALID_PARAM when it holds other files; DamageError; the
   *   system's errors
   */
  static async open(wanted: string, check: (file: string) => Promise<void>): Promise<StoreDirectory> {
    const firstCreated = await files.mkdir(wanted, { recursive: true, mode: 0o700 });
    const path = await files.realpath(wanted);
    const last = firstCreated === undefined ? path : dirname(await files.realpath(firstCreated));
    for (let child = path; child !== last; child = dirname(child)) await syncDirectory(dirname(child));
    const hasBirth = await probeBirthTimes(path);
    const lock = await lockDirectory(path);
    if (lock === null) {
      const advice = "The directory is in use by another program, or by another store in this program.";
      throw new CsError("CS_ERR_BUSY", `storage ${path}`, { advice });
    }
    try {
      const names = fs.readdirSync(path);
      const other = names.find((name) => !OWN_FILES.test(name));
      if (names.includes(DATABASE)) await check(join(path, DATABASE));
      // SQLite would delete the write-ahead log, with the last writes of a database that may only have been moved.
      else if (names.includes(WAL)) throw new DamageError(`the file "${DATABASE}" is missing`);
      else if (other !== undefined)
        throw refusal(
          path,
          `it has no file "${DATABASE}", but contains "${other}"; name a directory that only the store uses`,
        );
      return new StoreDirectory(path, false, hasBirth, lock.unlock);
    } catch (error) {
      await lock.unlock();
      throw error;
    }
  }

  /** For a store that is not kept. Call `unlink` once all its connections are open. */
  static temporary(): StoreDirectory {
    const path = fs.mkdtempSync(join(tmpdir(), "corosync-store-"));
    return new StoreDirectory(path, true, false, async () => undefined);
  }

  /** Open files outlast their names, so even a program that is killed leaves no files. */
  unlink(): void {
    if (this.isTemporary) fs.rmSync(this.path, { recursive: true, force: true });
  }

  measure(): Volume {
    // The counts are in units of frsize, which Node 26.0 does not report.
    const {
      bavail,
      blocks,
      bsize,
      frsize = bsize,
    } = fs.statfsSync(this.isTemporary ? dirname(this.path) : this.path);
    const walBytes = this.#sizeOf(WAL);
    const unlimited = Number.MAX_SAFE_INTEGER;
    // Some file systems report no size at all.
    if (blocks === 0) return { volumeBytes: unlimited, freeBytes: unlimited, roomBytes: unlimited, walBytes };
    const databaseBytes = this.#pagesInBytes("page_count");
    const allocatedBytes = this.isTemporary
      ? databaseBytes
      : this.#sizeOf(DATABASE) + walBytes + this.#reserve.bytes;
    const usedBytes = databaseBytes - this.#pagesInBytes("freelist_count");
    const freeBytes = bavail * frsize;
    return {
      volumeBytes: blocks * frsize,
      freeBytes,
      roomBytes: freeBytes + allocatedBytes - usedBytes,
      walBytes,
    };
  }

  /** Sets the length of the write-ahead log at which it is copied to the database file, and begun anew. */
  setCheckpointBytes(bytes: number): void {
    this.#checkpointPages = Math.ceil(bytes / this.#pageBytes);
    if (this.isTemporary) this.connection.exec(`PRAGMA wal_autocheckpoint = ${this.#checkpointPages}`);
  }

  /**
   * Call it after each commit. It replaces SQLite's automatic checkpoint, which ignores a failed sync. The next automatic
   * checkpoint would then succeed, and discard the write-ahead log although the database file lacks pages on disk.
   * @throws the error of the checkpoint, unless it means that there is no room
   */
  checkpointIfDue(): void {
    if (this.isTemporary || !this.#wal.hasPages(this.#checkpointPages)) return;
    try {
      this.#emptyWal("PASSIVE");
    } catch (error) {
      if (!this.probeForFullDisk(error)) throw error;
    }
  }

  /** Call it before each commit; see `CheckpointReserve`. @throws the system's error if there is no room */
  reserveForCheckpoint(): void {
    if (this.isTemporary) return;
    const neededBytes = this.#pagesInBytes("page_count");
    if (neededBytes <= this.#securedBytes) return;
    const fileBytes = this.#sizeOf(DATABASE);
    this.#securedBytes = fileBytes + this.#reserve.growTo(neededBytes - fileBytes);
  }

  /**
   * Empties the write-ahead log. No transaction may be open.
   * @param mode "TRUNCATE" gives the room of the log back to the volume, and "RESTART" keeps it
   * @param waitMs how long to wait for readers of an earlier state
   * @returns false if there still is such a reader
   */
  checkpoint(mode: Exclude<CheckpointMode, "PASSIVE">, waitMs: number): boolean {
    // Afterwards a log that something else has truncated would look like one that was emptied here.
    this.checkInPlace();
    this.connection.exec(`PRAGMA busy_timeout = ${waitMs}`);
    try {
      return this.#emptyWal(mode);
    } catch (error) {
      if (!this.probeForFullDisk(error)) throw error;
      this.#releaseReserve();
      return this.#emptyWal(mode);
    } finally {
      this.connection.exec(`PRAGMA busy_timeout = ${BUSY_MS}`);
    }
  }

  /** Empties the write-ahead log if that is possible. Returns whether there is some room afterwards. */
  reclaimRoom(): boolean {
    try {
      const isEmpty = this.checkpoint("TRUNCATE", 0);
      return (isEmpty ? this.measure().roomBytes : this.measure().freeBytes) >= LEAST_ROOM_BYTES;
    } catch (error) {
      if (this.probeForFullDisk(error)) return false;
      throw error;
    }
  }

  /**
   * Whether an error means that there is no room. SQLite has one code for an exceeded quota, a limit on the size of files
   * and a failing disk, so for that code a write of our own has to show the reason.
   */
  probeForFullDisk(error: unknown): boolean {
    if (!["SQLITE_IOERR_WRITE", "SQLITE_IOERR_SHMSIZE"].includes(codeOf(error))) return saysNoRoom(error);
    const probe = join(this.path, ".probe");
    try {
      fs.writeFileSync(probe, randomBytes(PROBE_BYTES));
      fs.truncateSync(probe, Math.max(this.#sizeOf(DATABASE), this.#sizeOf(WAL)) + PROBE_BYTES);
      return false;
    } catch (refusal) {
      return saysNoRoom(refusal);
    } finally {
      fs.rmSync(probe, { force: true });
    }
  }

  /** The next checkpoint rewrites the database's pages, because SQLite copies the whole of a log that it has recovered. */
  rewriteIfInDoubt(): void {
    this.#wal.rewriteIfInDoubt();
  }

  async sync(): Promise<void> {
    // A transaction is either still in the write-ahead log, or in the database by a checkpoint, which has synced it.
    await this.#wal.sync();
    if (!this.#isDirectorySynced) await syncDirectory(this.path);
    this.#isDirectorySynced = true;
  }

  checkInPlace(): void {
    for (const name of [DATABASE, WAL]) {
      const now = this.#stat(name);
      if (isDisplaced(this.#seen.get(name), now))
        throw new Error(
          `The file "${name}" was deleted, moved, truncated or replaced while it was in use, as by VACUUM or a checkpoint from outside. Keep the directory as it is, and restart the program, which then checks the database`,
        );
      this.#seen.set(name, now!);
    }
  }

  identity(name: string): FileIdentity | null {
    const stats = this.#stat(name);
    return stats ? fileIdentity(stats, this.hasBirthTimes) : null;
  }

  read(name: string): string | null {
    return this.#stat(name) ? readBoundedSync(join(this.path, name), MAX_SMALL_FILE_BYTES).toString() : null;
  }

  overwrite(name: string, text: string): void {
    const fd = fs.openSync(join(this.path, name), fs.constants.O_WRONLY | fs.constants.O_CREAT, 0o600);
    try {
      fs.writeSync(fd, text, 0);
    } finally {
      fs.closeSync(fd);
    }
  }

  async replace(name: string, text: (identity: FileIdentity) => string): Promise<void> {
    const content = (temporary: string) => text(this.identity(basename(temporary))!);
    await replaceFile(join(this.path, name), (file, path) => file.writeFile(content(path)), 0o600);
  }

  async close(): Promise<void> {
    try {
      this.#closeConnection();
      if (this.#sizeOf(WAL) === 0) this.#releaseReserve();
    } finally {
      this.#wal.close();
      this.unlink();
      await this.unlock();
    }
  }

  /** The last connection to close makes a checkpoint, unless it is read-only. So a reader prevents an unsafe checkpoint. */
  #closeConnection(): void {
    let reader: Connection | undefined;
    try {
      this.rewriteIfInDoubt();
    } catch {
      if (this.#sizeOf(WAL) > 0) reader = openSqlite(join(this.path, DATABASE), "ro");
    } finally {
      this.connection.close();
      reader?.close();
    }
  }

  #emptyWal(mode: CheckpointMode): boolean {
    // If the power fails during a checkpoint, only the write-ahead log can repair the database file.
    this.rewriteIfInDoubt();
    let isBlocked: number;
    try {
      [isBlocked] = this.connection.get<[number]>(`PRAGMA wal_checkpoint(${mode})`)!;
    } catch (error) {
      if (codeOf(error) === "SQLITE_IOERR_FSYNC") this.#wal.failure = error;
      throw error;
    }
    if (isBlocked || mode !== "TRUNCATE") return !isBlocked;
    this.#seen.delete(WAL);
    this.#releaseReserve();
    return true;
  }

  #releaseReserve(): void {
    this.#reserve.release();
    this.#securedBytes = 0;
  }

  #pagesInBytes(pragma: "page_count" | "freelist_count"): number {
    return this.#pageBytes * this.connection.get<[number]>(`PRAGMA ${pragma}`)![0];
  }

  #sizeOf(name: string): number {
    return Number(this.#stat(name)?.size ?? 0);
  }

  #stat(name: string): fs.BigIntStats | undefined {
    return fs.statSync(join(this.path, name), { bigint: true, throwIfNoEntry: false });
  }
}

function saysNoRoom(error: unknown): boolean {
  // Node has no name for an exceeded quota.
  return (
    NO_ROOM.includes(codeOf(error)) || (error as NodeJS.ErrnoException).errno === -constants.errno.EDQUOT
  );
}

/** For a directory that is not this member's. */
export function refusal(path: string, why: string): CsError {
  const cause = new Error(`${why}.`);
  const advice = `The directory cannot be used: ${cause.message}`;
  return new CsError("CS_ERR_INVALID_PARAM", `storage ${path}`, { advice, cause });
}

/** Turns any error of a directory into one that names it. */
export function storageError(path: string, cause: unknown): CsError {
  if (codeOf((cause as Error).cause ?? cause) === "SQLITE_BUSY") {
    const advice =
      "Another program has locked the database, as VACUUM does. Keep the directory as it is, and restart this program when the other program has ended.";
    return new CsError("CS_ERR_FAILED_OPERATION", `storage ${path}`, { advice });
  }
  if (cause instanceof CsError) return cause;
  const advice = `${(cause as Error).message.replace(/\.$/, "")}.`;
  return new CsError("CS_ERR_FAILED_OPERATION", `storage ${path}`, { advice, cause });
}
