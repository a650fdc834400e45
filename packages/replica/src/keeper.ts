import { CsError } from "@corosync/service";
import { type Disk, encodeSave, type Kept } from "./storage.ts";

/** A snapshot replaces the log on disk when the log exceeds both this many characters and twice the state's size. */
const LOG_CHARACTERS = 8 * 1024 * 1024;
/** The disk counts as failed when the log that waits in memory exceeds this many characters. */
const WAITING_CHARACTERS = 256 * 1024 * 1024;

/**
 * Saves a replica to a disk, and holds back its promises until the promised data is durable. All changes that
 * accumulate during one write share the next write.
 */
export class Keeper {
  readonly #disk: Disk;
  readonly #replica: Kept;
  readonly #logCharacters: number;
  /** The message to send once all current changes are on the disk. */
  #promise: Uint8Array | null = null;
  #work: Promise<void> | null = null;
  #ended = false;
  /** The number of characters in the records since the last snapshot, and in that snapshot. */
  #recorded = 0;
  #written = 0;

  /**
   * @param send multicasts a promise whose data is now on the disk
   * @param failed is called when the disk fails or cannot keep up
   */
  constructor(
    disk: Disk,
    replica: Kept,
    readonly send: (message: Uint8Array) => void,
    readonly failed: (error: unknown) => void,
    logCharacters = LOG_CHARACTERS,
  ) {
    this.#disk = disk;
    this.#replica = replica;
    this.#logCharacters = logCharacters;
  }

  /** Saves the whole replica. Await this before joining the group, so that the disk has the new start count. */
  begin(): Promise<void> {
    return this.#save(true);
  }

  /** Implements `ReplicaHost.promise`: saves the replica's changes, and then sends the message. */
  promise(message: Uint8Array): void {
    if (this.#ended) return;
    this.#promise = message;
    this.#work ??= this.#saveAll();
    if (this.#replica.logCharacters <= WAITING_CHARACTERS) return;
    const advice = "The disk is so much slower than those of the others that memory would fill.";
    this.#fail(new CsError("CS_ERR_FAILED_OPERATION", "storage", { advice }));
  }

  /** Stops sending promises. Resolves when the disk is no longer in use. */
  async end(): Promise<void> {
    this.#ended = true;
    await this.#work;
  }

  async #saveAll(): Promise<void> {
    try {
      // The replica calls `promise` in the middle of an update, so let it finish first.
      await null;
      while (this.#promise !== null && !this.#ended) {
        const isLong = this.#recorded > Math.max(this.#logCharacters, 2 * this.#written);
        await this.#save(isLong || this.#replica.isReplaced);
      }
    } catch (error) {
      this.#fail(error);
    }
    this.#work = null;
  }

  #fail(error: unknown): void {
    if (this.#ended) return;
    this.#ended = true;
    // The callback may call into the replica, which could be in the middle of an update now.
    queueMicrotask(() => this.failed(error));
  }

  /** @param isWhole whether to replace the log on disk with a snapshot */
  async #save(isWhole: boolean): Promise<void> {
    const replica = this.#replica;
    let promise: Uint8Array | null = null;
    const record = (): string => {
      promise = this.#promise;
      this.#promise = null;
      const text = encodeSave(replica.unsaved());
      this.#recorded += text.length;
      return text;
    };
    if (!isWhole) await this.#disk.append(record());
    else {
      this.#recorded = 0;
      this.#written = 0;
      // If the state is replaced during the write, the snapshot of the old state is discarded.
      await this.#disk.replace(this.#count(replica.snapshot()), () => (replica.isReplaced ? null : record()));
    }
    if (promise !== null && !this.#ended) this.send(promise);
  }

  *#count(pieces: Iterable<string>): Generator<string, void, undefined> {
    for (const piece of pieces) {
      this.#written += piece.length;
      yield piece;
    }
  }
}
