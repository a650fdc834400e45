import {
  closeSync,
  constants,
  fdatasyncSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  readFileSync,
  writeSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { RING_SEQUENCE_MAX } from "./wire/ring-id-field.ts";

const FILE_BYTES = 8;
/** The file is not truncated first, so that the old sequence survives a full disk or a crash. */
const WRITE_IN_PLACE = constants.O_WRONLY | constants.O_CREAT;
/** A sequence that follows the clock counts quarters of a second from this time. A ring adds 4, too. */
const CLOCK_ORIGIN_MS = Date.UTC(2026, 0);
/** A clock beyond this is wrong, and would use up the numbers that are derived from the sequence. */
const CLOCK_MAX_MS = Date.UTC(2090, 0);

/** The ring sequence could not be read from or written to stable storage; the process must end with exit code 21. */
export class RingIdFileError extends Error {
  override readonly name = "RingIdFileError";
}

/**
 * The ring sequence on stable storage, so that a node never reuses one (spec totem 4.1): eight bytes in
 * `ringid_<nodeid>` of the state directory, little-endian.
 */
export class RingIdFile {
  private readonly path: string;
  private readonly mustGrow: boolean;

  /**
   * @param mustGrow whether sequences must grow even after a power cut or the loss of the file. Each one is then synced,
   *   so every new ring waits for all members' disks. `load` returns at least a sequence that is derived from the time
   *   of day, which suffices if the cluster has averaged fewer than four new rings a second.
   */
  constructor(directory: string, nodeId: number, mustGrow = false) {
    this.mustGrow = mustGrow;
    this.path = join(directory, `ringid_${nodeId}`);
  }

  /**
   * Returns the stored sequence. If there is none yet, stores and returns 0.
   * @throws RingIdFileError when the file cannot be created
   */
  load(): number {
    const nowMs = Date.now();
    const isUsable = this.mustGrow && nowMs < CLOCK_MAX_MS;
    return Math.max(this.read(), isUsable ? 4 * Math.floor((nowMs - CLOCK_ORIGIN_MS) / 250) : 0);
  }

  private read(): number {
    try {
      const bytes = readFileSync(this.path);
      if (bytes.length >= FILE_BYTES) {
        const sequence = bytes.readBigUInt64LE();
        // The next sequence must be within the range that other nodes accept.
        if (sequence < BigInt(RING_SEQUENCE_MAX)) return Number(sequence);
      }
    } catch {
      // An unreadable file counts as missing: C starts from 0 as well.
    }
    this.write(0, `Couldn't create ringid file '${this.path}'`);
    if (this.mustGrow) this.syncDirectory();
    return 0;
  }

  /** Makes the name of a new file survive a power cut, where the system lets a directory be synced. */
  private syncDirectory(): void {
    let fd: number | undefined;
    try {
      fd = openSync(dirname(this.path), "r");
      fsyncSync(fd);
    } catch {
      // The file itself is synced, which on journaling file systems includes its name.
    }
    if (fd !== undefined) closeSync(fd);
  }

  /** @throws RingIdFileError */
  store(sequence: number): void {
    this.write(sequence, `Couldn't store new ring id ${sequence.toString(16)} to stable storage`);
  }

  private write(sequence: number, failure: string): void {
    const bytes = new DataView(new ArrayBuffer(FILE_BYTES));
    bytes.setUint32(0, sequence >>> 0, true);
    bytes.setUint32(4, Math.floor(sequence / 0x1_0000_0000), true);
    try {
      const fd = openSync(this.path, WRITE_IN_PLACE, 0o600);
      try {
        if (writeSync(fd, bytes) !== FILE_BYTES) throw new Error("short write");
        ftruncateSync(fd, FILE_BYTES);
        if (this.mustGrow) fdatasyncSync(fd);
      } finally {
        closeSync(fd);
      }
    } catch (error) {
      throw new RingIdFileError(`${failure}: ${(error as Error).message}`, { cause: error });
    }
  }
}
