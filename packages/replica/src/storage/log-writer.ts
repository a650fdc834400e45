import { CsError } from "@corosync/service";
import type { Persistence } from "../protocol/persistence.ts";

/** A snapshot replaces the log on disk when the log exceeds both this many characters and twice the state's size. */
const LOG_CHARACTERS = 8 * 1024 * 1024;
/** The disk counts as failed when the log that waits in memory exceeds this many characters. */
const WAITING_CHARACTERS = 256 * 1024 * 1024;

/** The storage of a replica. Calls must not overlap. Each is atomic, and survives a power cut once it resolves. */
export interface Disk {
  /** Appends a record. */
  append(record: string): Promise<void>;
  /**
   * Replaces the contents of the disk with the chunks of a snapshot and one record.
   * @param record is called after all chunks have been read; if it returns null, the disk keeps its old contents
   */
  replace(chunks: Iterable<string>, record: () => string | null): Promise<void>;
}

/** Writes a replica to a disk. All changes that accumulate during one write share the next. */
export class LogWriter {
  #work: Promise<void> | null = null;
  #isEnded = false;
  /** The number of characters in the records since the last snapshot, and in that snapshot. */
  #recordCharacters: number;
  #snapshotCharacters: number;

  /**
   * @param written is called after each write; call `Replica.flush` then
   * @param failed is called when the disk fails or cannot keep up
   */
  constructor(
    readonly disk: Disk,
    readonly persistence: Persistence,
    readonly written: () => void,
    readonly failed: (error: unknown) => void,
    readonly logCharacters = LOG_CHARACTERS,
  ) {
    this.#recordCharacters = persistence.logCharacters;
    this.#snapshotCharacters = 0;
  }

  /** Starts to write what has changed. Call it after each `Replica.flush`. */
  write(): void {
    if (this.#isEnded || !this.persistence.hasChanges) return;
    this.#work ??= this.#writeAll();
    if (this.persistence.logCharacters <= WAITING_CHARACTERS) return;
    const advice = "The disk cannot keep up with the other members: too many writes are queued in memory.";
    this.#fail(new CsError("CS_ERR_FAILED_OPERATION", "storage", { advice }));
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
    const { persistence } = this;
    try {
      while (persistence.hasChanges && !this.#isEnded) {
        const isLong = this.#recordCharacters > Math.max(this.logCharacters, 2 * this.#snapshotCharacters);
        // Do not run the first step within `write`, whose caller stores the promise.
        await null;
        if (isLong || persistence.needsSnapshot) await this.#writeSnapshot();
        else await this.disk.append(this.#takeRecord());
        if (persistence.needsSnapshot) continue;
        persistence.written();
        this.written();
      }
    } catch (error) {
      this.#fail(error);
    }
    this.#work = null;
  }

  /** If the state cannot be serialized, the log grows instead, so that a later command can correct the state. */
  async #writeSnapshot(): Promise<void> {
    const { persistence } = this;
    const undo = persistence.checkpoint();
    const errors: unknown[] = [];
    this.#recordCharacters = this.#snapshotCharacters = 0;
    // If the state is replaced during the write, the snapshot of the old state is discarded.
    const record = () => (persistence.needsSnapshot || errors.length > 0 ? null : this.#takeRecord());
    await this.disk.replace(this.#counted(persistence.takeSnapshot(), errors), record);
    if (errors.length === 0 || undo()) return;
    const advice = `The state cannot be saved: ${errors[0]}`;
    throw new CsError("CS_ERR_FAILED_OPERATION", "storage", { advice, cause: errors[0] });
  }

  #takeRecord(): string {
    const record = this.persistence.takeRecord();
    this.#recordCharacters += record.length;
    return record;
  }

  *#counted(chunks: Iterable<string>, errors: unknown[]): Generator<string, void, undefined> {
    try {
      for (const chunk of chunks) {
        this.#snapshotCharacters += chunk.length;
        yield chunk;
      }
    } catch (error) {
      errors.push(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.failed(error);
  }
}
