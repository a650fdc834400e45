/**
 * The store's own descriptor of SQLite's write-ahead log. SQLite has no locks on that file, so closing the descriptor
 * cannot release any.
 *
 * When the device refuses a write, Linux reports the error once, marks the page as clean, and keeps it in the page cache.
 * Every process then reads data that is not on disk, and later syncs succeed without writing it. A power cut leaves a
 * hole there, and SQLite discards all transactions that follow a hole. A member cannot tell whether that happened before
 * it started, so it writes the whole log again before it relies on the log.
 */
import * as fs from "node:fs";
import { checkSyncIsAllowed, files } from "@corosync/support/system";

const CHUNK_BYTES = 1024 * 1024;
/** The layout of the file; see "The WAL File Format" in SQLite's documentation. */
const HEADER = { bytes: 32, saltOffset: 16 };
const FRAME_HEADER = { bytes: 24, saltOffset: 8 };
const SALT_BYTES = 8;

export class WriteAheadLog {
  /** The error of a failed sync, of the log or of a checkpoint. The log must then be kept until it is opened again. */
  failure: unknown = null;
  #isInDoubt = true;
  /** SQLite creates the file of a new database only with the first transaction, so it is opened when first needed. */
  #descriptor: number | null = null;
  readonly #salts = [Buffer.alloc(SALT_BYTES), Buffer.alloc(SALT_BYTES)] as const;

  constructor(
    readonly file: string,
    readonly pageBytes: number,
  ) {}

  async sync(): Promise<void> {
    try {
      await files.fdatasync(this.#open());
    } catch (error) {
      this.failure = error;
      throw error;
    }
  }

  /**
   * Writes the log that was found at opening again, unless that has succeeded before.
   * @throws `failure`; the system's errors, after which the call may be repeated
   */
  rewriteIfInDoubt(): void {
    if (this.failure !== null) throw this.failure;
    if (this.#isInDoubt && fs.statSync(this.file, { throwIfNoEntry: false })?.size) this.#rewrite();
    this.#isInDoubt = false;
  }

  /**
   * Returns true if the log has at least this many pages. The size of the file does not tell, because SQLite reuses the
   * file from its start. A page belongs to the present log if its frame repeats the salt of the file's header.
   */
  hasPages(count: number): boolean {
    const descriptor = this.#open();
    const [headerSalt, frameSalt] = this.#salts;
    const frameStart = HEADER.bytes + (count - 1) * (FRAME_HEADER.bytes + this.pageBytes);
    if (fs.readSync(descriptor, frameSalt, 0, SALT_BYTES, frameStart + FRAME_HEADER.saltOffset) < SALT_BYTES)
      return false;
    fs.readSync(descriptor, headerSalt, 0, SALT_BYTES, HEADER.saltOffset);
    return frameSalt.equals(headerSalt);
  }

  close(): void {
    if (this.#descriptor !== null) fs.closeSync(this.#descriptor);
  }

  /** Writes the file's content over itself, and syncs it. This blocks, because SQLite must not write in between. */
  #rewrite(): void {
    const descriptor = this.#open();
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
    for (let position = 0; ;) {
      const length = fs.readSync(descriptor, chunk, 0, CHUNK_BYTES, position);
      if (length === 0) break;
      position += fs.writeSync(descriptor, chunk, 0, length, position);
    }
    checkSyncIsAllowed();
    fs.fdatasyncSync(descriptor);
  }

  #open(): number {
    this.#descriptor ??= fs.openSync(this.file, "r+");
    return this.#descriptor;
  }
}
