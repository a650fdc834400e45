import { closeSync, constants, fdatasyncSync, fsyncSync, ftruncateSync, openSync, writeSync } from "node:fs";
import { dirname, join } from "node:path";
import { clockSteps } from "@corosync/support";
import { MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { checkSyncIsAllowed, files, readBoundedSync } from "@corosync/support/system";
import { RingIdFileError } from "./ring-id-file-error.ts";
import { RING_SEQUENCE_MAX, RING_SEQUENCE_STEP } from "./wire/ring-id-field.ts";

const FILE_BYTES = 8;
const FILE_MODE = 0o600;
/** The file is not truncated first, so that the old sequence survives a full disk or a crash. */
const WRITE_IN_PLACE = constants.O_WRONLY | constants.O_CREAT;

/**
 * The ring sequence on stable storage, so that a node never reuses one (spec totem 4.1): eight bytes in
 * `ringid_<nodeid>` of the state directory, little-endian.
 */
export class RingIdFile {
  /** The path of the file. */
  readonly path: string;
  readonly #mustGrow: boolean;

  /**
   * @param mustGrow whether sequences must grow even after a power cut or the loss of the file. Each one is then synced,
   *   so every new ring waits for all members' disks. `load` returns at least a sequence that is derived from the time
   *   of day, which suffices if the cluster has averaged fewer than four new rings a second.
   */
  constructor(directory: string, nodeId: number, mustGrow = false) {
    this.#mustGrow = mustGrow;
    this.path = join(directory, `ringid_${nodeId}`);
  }

  /**
   * Returns the stored sequence, or with `mustGrow` that of the clock if it is higher. A file that is missing,
   * unreadable, too short or out of range is written anew with the sequence 0.
   * @throws RingIdFileError when the file cannot be created
   */
  load(): number {
    const nowMs = Date.now();
    const stored = this.#readOrCreate();
    return this.#mustGrow ? Math.max(stored, RING_SEQUENCE_STEP * clockSteps(nowMs)) : stored;
  }

  #readOrCreate(): number {
    try {
      const bytes = readBoundedSync(this.path, MAX_SMALL_FILE_BYTES);
      if (bytes.length >= FILE_BYTES) {
        const sequence = bytes.readBigUInt64LE();
        // The next sequence must be within the range that other nodes accept.
        if (sequence < BigInt(RING_SEQUENCE_MAX)) return Number(sequence);
      }
    } catch {
      // An unreadable file counts as missing: C starts from 0 as well.
    }
    this.#create();
    if (this.#mustGrow) this.#syncDirectory();
    return 0;
  }

  /** Makes the name of a new file survive a power cut, where the system lets a directory be synced. */
  #syncDirectory(): void {
    let fd: number | undefined;
    try {
      fd = openSync(dirname(this.path), "r");
      fsyncSync(fd);
    } catch {
      // The file itself is synced, which on journaling file systems includes its name.
    }
    if (fd !== undefined) closeSync(fd);
  }

  /**
   * Writes the sequence without blocking the event loop, because a disk may stall for any length of time. Call it again
   * only when the promise has settled.
   * @throws RingIdFileError
   */
  async store(sequence: number): Promise<void> {
    const bytes = Buffer.alloc(FILE_BYTES);
    bytes.writeBigUInt64LE(BigInt(sequence));
    try {
      const file = await files.open(this.path, WRITE_IN_PLACE, FILE_MODE);
      try {
        const bytesWritten = await file.write(bytes, 0);
        if (bytesWritten !== FILE_BYTES) throw new Error("short write");
        if (this.#mustGrow) await file.datasync();
      } finally {
        await file.close();
      }
    } catch (error) {
      throw fileError(`Cannot save the ring id ${sequence.toString(16)}`, error);
    }
  }

  #create(): void {
    try {
      if (this.#mustGrow) checkSyncIsAllowed();
      const fd = openSync(this.path, WRITE_IN_PLACE, FILE_MODE);
      try {
        const bytesWritten = writeSync(fd, new Uint8Array(FILE_BYTES));
        if (bytesWritten !== FILE_BYTES) throw new Error("short write");
        ftruncateSync(fd, FILE_BYTES);
        if (this.#mustGrow) fdatasyncSync(fd);
      } finally {
        closeSync(fd);
      }
    } catch (error) {
      throw fileError(`Cannot create the ring id file '${this.path}'`, error);
    }
  }
}

function fileError(failure: string, cause: unknown): RingIdFileError {
  return new RingIdFileError(`${failure}: ${(cause as Error).message}`, { cause });
}
