import * as fs from "node:fs";
import { mkdir, open, realpath, rename, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { lockDirectory, syncDirectory } from "@corosync/ipc/internal";
import { CsError } from "@corosync/service";
import { PAGE_BYTES } from "./database.ts";
import { type Connection, isOutOfRoom, openSqlite } from "./sqlite.ts";

export const DATABASE = "store.db";
const WAL = `${DATABASE}-wal`;
const OWN_FILES = /^(store\.db|stamp|synced$|lost\+found$|\.)/;
/** Longer than a tick of the clock with which the kernel dates files. */
const FILE_CLOCK_MS = 20;
const CACHE_KIB = 8192;
const LEAST_ROOM_BYTES = 256 * 1024;

/** No copy of a file has both its inode and its birth time, which is "" if unknown. */
export type FileIdentity = { readonly inode: string; readonly birth: string };

/** All that a `LogStorage` needs of a disk. Simulations have one that loses what was not synced. */
export interface Directory {
  readonly path: string;
  readonly connection: Connection;
  /** Makes all transactions that were committed before the call survive a power cut. */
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
  /** SQLite has no locks on the write-ahead log, so a second descriptor cannot release them. */
  #wal: number | null = null;

  private constructor(
    readonly path: string,
    readonly isTemporary: boolean,
    readonly hasBirthTimes: boolean,
    readonly unlock: () => Promise<void>,
  ) {
    // SQLite gives its other files the permissions of this one. Closing a file would release this process's locks on it.
    if (this.identity(DATABASE) === null) fs.writeFileSync(join(path, DATABASE), "", { mode: 0o600 });
    this.connection = openSqlite(join(path, DATABASE));
    // With "normal", SQLite syncs only around a checkpoint. `sync` does the rest, without blocking this thread.
    this.connection.exec(`
      PRAGMA store.journal_mode = wal;
      PRAGMA store.synchronous = ${isTemporary ? "off" : "normal"};
      PRAGMA store.cache_size = -${CACHE_KIB}`);
  }

  /**
   * Creates a directory if necessary, and locks it.
   * @param check is called with the path of an existing database before this process reads it
   * @throws CsError CS_ERR_BUSY when it is in use, CS_ERR_INVALID_PARAM when it holds other files; the system's errors
   */
  static async open(wanted: string, check: (file: string) => Promise<void>): Promise<StoreDirectory> {
    const firstCreated = await mkdir(wanted, { recursive: true, mode: 0o700 });
    const path = await realpath(wanted);
    const last = firstCreated === undefined ? path : dirname(await realpath(firstCreated));
    for (let child = path; child !== last; child = dirname(child)) await syncDirectory(dirname(child));
    const hasBirth = await hasBirthTimes(path);
    const unlock = await lockDirectory(path);
    try {
      const names = fs.readdirSync(path);
      const other = names.find((name) => !OWN_FILES.test(name));
      if (names.includes(DATABASE)) await check(join(path, DATABASE));
      else if (other !== undefined)
        throw refusal(path, `it has no file "${DATABASE}", but contains "${other}"; use an empty directory`);
      return new StoreDirectory(path, false, hasBirth, unlock);
    } catch (error) {
      await unlock();
      throw error;
    }
  }

  /** For a store that is not kept. Call `unlink` once all its connections are open. */
  static temporary(): StoreDirectory {
    const path = fs.mkdtempSync(join(tmpdir(), "corosync-store-"));
    return new StoreDirectory(path, true, false, async () => undefined);
  }

  /** Open files outlast their names, so even a program that is killed leaves nothing behind. */
  unlink(): void {
    if (this.isTemporary) fs.rmSync(this.path, { recursive: true, force: true });
  }

  /** The size of the volume, and by how much the database and its write-ahead log can grow on it. */
  measure(): { readonly volumeBytes: number; readonly roomBytes: number } {
    const { bavail, blocks, bsize } = fs.statfsSync(this.isTemporary ? dirname(this.path) : this.path);
    // Some file systems report no size at all.
    if (blocks === 0) return { volumeBytes: Number.MAX_SAFE_INTEGER, roomBytes: Number.MAX_SAFE_INTEGER };
    const bytesOf = (pragma: string) =>
      PAGE_BYTES * this.connection.get<[number]>(`PRAGMA store.${pragma}`)![0];
    const allocatedBytes = this.isTemporary
      ? bytesOf("page_count")
      : Number(this.#stat(DATABASE)?.size ?? 0) + Number(this.#stat(WAL)?.size ?? 0);
    const usedBytes = bytesOf("page_count") - bytesOf("freelist_count");
    return { volumeBytes: blocks * bsize, roomBytes: bavail * bsize + allocatedBytes - usedBytes };
  }

  /** Whether the write-ahead log can be emptied, and there is some room beyond that. */
  hasRoom(): boolean {
    try {
      this.connection.exec("PRAGMA store.wal_checkpoint(TRUNCATE)");
    } catch (error) {
      if (isOutOfRoom(error)) return false;
      throw error;
    } finally {
      this.#seen.delete(WAL);
    }
    return this.measure().roomBytes >= LEAST_ROOM_BYTES;
  }

  async sync(): Promise<void> {
    const isFirst = this.#wal === null;
    this.#wal ??= fs.openSync(join(this.path, WAL), "r+");
    const wal = this.#wal;
    // A transaction is either still in the write-ahead log, or in the database by a checkpoint, which has synced it.
    await new Promise<void>((resolve, reject) =>
      fs.fdatasync(wal, (error) => (error ? reject(error) : resolve())),
    );
    if (isFirst) await syncDirectory(this.path);
  }

  /** Writes to an open file succeed even when it has lost its name or its content, but the next start would fail. */
  checkInPlace(): void {
    for (const name of [DATABASE, WAL]) {
      const [before, now] = [this.#seen.get(name), this.#stat(name)];
      if (now === undefined || (before !== undefined && (now.ino !== before.ino || now.size < before.size)))
        throw new Error(
          `The file "${name}" was deleted, moved, truncated or replaced while it was in use. Restart the program with an empty directory, and it will fetch the state from the others`,
        );
      this.#seen.set(name, now);
    }
  }

  identity(name: string): FileIdentity | null {
    const stats = this.#stat(name);
    return stats
      ? { inode: `${stats.ino}`, birth: `${(this.hasBirthTimes && stats.birthtimeNs) || ""}` }
      : null;
  }

  read(name: string): string | null {
    return this.#stat(name) ? fs.readFileSync(join(this.path, name), "utf8") : null;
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
    const next = `${name}.new`;
    await rm(join(this.path, next), { force: true });
    const file = await open(join(this.path, next), "w", 0o600);
    try {
      await file.writeFile(text(this.identity(next)!));
      await file.datasync();
    } finally {
      await file.close();
    }
    await rename(join(this.path, next), join(this.path, name));
    await syncDirectory(this.path);
  }

  async close(): Promise<void> {
    if (this.#wal !== null) fs.closeSync(this.#wal);
    try {
      this.connection.close();
    } finally {
      this.unlink();
      await this.unlock();
    }
  }

  #stat(name: string): fs.BigIntStats | undefined {
    return fs.statSync(join(this.path, name), { bigint: true, throwIfNoEntry: false });
  }
}

/** Where the system call statx is missing or forbidden, Node reports the time of the last change as the birth time. */
async function hasBirthTimes(path: string): Promise<boolean> {
  const { birthtimeNs, ctimeNs } = fs.statSync(path, { bigint: true });
  if (birthtimeNs !== ctimeNs) return true;
  await delay(FILE_CLOCK_MS);
  fs.utimesSync(path, new Date(), new Date());
  return fs.statSync(path, { bigint: true }).birthtimeNs === birthtimeNs;
}

/** For a directory that is not this member's. */
export function refusal(path: string, why: string): CsError {
  const cause = new Error(`${why}.`);
  const advice = `The directory cannot be used: ${cause.message}`;
  return new CsError("CS_ERR_INVALID_PARAM", `storage ${path}`, { advice, cause });
}

/** Turns any error of a directory into one that names it. */
export function storageError(path: string, cause: unknown): CsError {
  if (cause instanceof CsError) return cause;
  const advice = `${(cause as Error).message.replace(/\.$/, "")}.`;
  return new CsError("CS_ERR_FAILED_OPERATION", `storage ${path}`, { advice, cause });
}
