import type { CsError } from "@corosync/service";
import type { Persistence } from "../protocol/persistence.ts";
import { type LogFile, storageError } from "./log-file.ts";

/** How often a disk that has refused a write is tried again. */
const RETRY_MS = 500;
const NO_ROOM = ["ENOSPC", "EDQUOT", "EFBIG"];

/** The owner of a `LogWriter`, and its settings. */
export interface WriterHost {
  /** A snapshot replaces the file when that is longer than twice the state, plus this. */
  readonly slackBytes: number;
  /** Called after each write; call `Replica.flush` then. */
  written(): void;
  /** Called when the disk has failed for another reason than a lack of room. */
  failed(error: CsError): void;
}

/**
 * Writes a replica to a disk. All changes that accumulate during one write share the next.
 *
 * A file shrinks only by a snapshot, which needs room beside it. So the disk counts as full while that room is still
 * there, and deletes can be written. If something else takes it, the member waits and acknowledges nothing.
 */
export class LogWriter {
  /** Whether the state should not grow. */
  isFull = false;
  /** Whether the disk has refused the last write. */
  isBlocked = false;
  #work: Promise<void> | null = null;
  #isEnded = false;
  #retryMs = 0;
  #freeBytes = 0;
  /** The length of the file after the last snapshot, or the last attempt at one. */
  #compactedLength = 0;

  constructor(
    readonly file: LogFile,
    readonly persistence: Persistence,
    readonly host: WriterHost,
  ) {}

  /** Starts to write what has changed. Call it after each `Replica.flush`. */
  write(): void {
    if (this.#isEnded || this.#work !== null || this.file.scheduler.nowMs() < this.#retryMs) return;
    // A disk that is full is looked at again even without changes.
    if (this.persistence.hasChanges || this.isFull) this.#work = this.#writeAll();
  }

  /** Writes what is left. Resolves when the disk is no longer in use. */
  async end(): Promise<void> {
    this.persistence.requestCommitIndex();
    this.write();
    await this.#work;
    this.#isEnded = true;
    await this.#work;
  }

  async #writeAll(): Promise<void> {
    const { persistence, file } = this;
    // If the state is replaced during the write, the snapshot of the old state is discarded.
    const record = () => (persistence.needsSnapshot ? null : persistence.takeRecord());
    try {
      // Do not run the first step within `write`, whose caller stores the promise.
      await null;
      while (!this.#isEnded) {
        if (this.#isSnapshotDue() || persistence.needsSnapshot) {
          this.#compactedLength = file.length;
          const isReplaced = await file.replace(persistence.takeSnapshot(), record);
          this.#compactedLength = file.length;
          if (!isReplaced) {
            persistence.notWritten();
            continue;
          }
        } else if (persistence.hasChanges) await this.#append(persistence.takeRecord());
        else break;
        this.isBlocked = false;
        persistence.written();
        this.host.written();
      }
    } catch (error) {
      this.#handle(error as NodeJS.ErrnoException);
    }
    this.#work = null;
  }

  /** Other members may go on writing, so the log leaves room for the snapshot of a state that has been emptied. */
  async #append(record: Uint8Array): Promise<void> {
    if (this.#freeBytes - record.length < this.host.slackBytes / 256)
      throw Object.assign(new Error("the disk is full"), { code: "ENOSPC" });
    await this.file.append(record);
  }

  /** Also updates `isFull`. */
  #isSnapshotDue(): boolean {
    const { length, directory } = this.file;
    const stateBytes = this.persistence.copy.application.bytes;
    const reserveBytes = this.host.slackBytes / 8 + stateBytes / 16;
    this.#freeBytes = directory.freeBytes();
    const spareBytes = this.#freeBytes - stateBytes;
    this.isFull = this.isBlocked || spareBytes < reserveBytes;
    const isLong = length > 2 * stateBytes + this.host.slackBytes;
    const isTight = spareBytes < 2 * reserveBytes && length > stateBytes + reserveBytes;
    const hasGrown = length > this.#compactedLength + reserveBytes;
    return (isLong || isTight) && spareBytes > 0 && hasGrown;
  }

  #handle(error: NodeJS.ErrnoException): void {
    if (NO_ROOM.includes(error.code!)) {
      this.persistence.notWritten();
      this.isFull = this.isBlocked = true;
      this.#retryMs = this.file.scheduler.nowMs() + RETRY_MS;
    } else if (!this.#isEnded) {
      this.#isEnded = true;
      this.host.failed(storageError(this.file.directory.path, error));
    }
  }
}
