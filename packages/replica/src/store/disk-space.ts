import type { StoreDirectory, Volume } from "../storage/directory.ts";
import { inMib, limitsOf } from "./store-limits.ts";

/** How long a checkpoint waits for readers. The program's own reads end sooner. */
const READER_MS = 100;

/** Follows the room on a member's volume, and keeps the write-ahead log from taking it. */
export class DiskSpace {
  /** As of the last call of `measure`. */
  volume: Volume;
  /** The sizes that follow from the cluster's limit, and the same for what this volume can hold of it. */
  limits = limitsOf(0);
  ownLimits = limitsOf(0);
  /** Says that a reader keeps the write-ahead log from being emptied, for as long as it does. */
  warning: string | null = null;

  constructor(
    readonly directory: Pick<
      StoreDirectory,
      "path" | "isTemporary" | "measure" | "checkpoint" | "setCheckpointBytes"
    >,
    readonly warn: (text: string) => void,
  ) {
    this.volume = directory.measure();
  }

  /** By how much the data can grow. */
  get roomBytes(): number {
    return this.warning === null ? this.volume.roomBytes : this.volume.freeBytes;
  }

  /** True before this member has to refuse anything, so that the others hear of it and caches give way in time. */
  get isNearlyFull(): boolean {
    return this.roomBytes < 1.5 * this.ownLimits.reserveBytes;
  }

  setLimit(limitBytes: number): void {
    const ownBytes = Math.min(limitBytes, Math.floor(this.volume.volumeBytes / 2.5));
    if (limitBytes === this.limits.limitBytes && ownBytes === this.ownLimits.limitBytes) return;
    this.limits = limitsOf(limitBytes);
    this.ownLimits = limitsOf(ownBytes);
    // `reserveBytes` includes a write-ahead log of this length.
    this.directory.setCheckpointBytes(this.ownLimits.maxWriteBytes);
  }

  /** Measures the volume, and empties the write-ahead log if it is too long, or could not grow much. No transaction may be open. */
  measure(): void {
    const { directory } = this;
    this.volume = directory.measure();
    const { walBytes, freeBytes } = this.volume;
    // A log of the usual length keeps its room, so that deletes go on while another program fills the volume.
    const mode = walBytes > this.ownLimits.reserveBytes ? "TRUNCATE" : "RESTART";
    if (directory.isTemporary || walBytes <= Math.min(this.ownLimits.reserveBytes, freeBytes))
      this.warning = null;
    else if (directory.checkpoint(mode, this.warning === null ? READER_MS : 0)) {
      this.warning = null;
      this.volume = directory.measure();
    } else if (this.warning === null) {
      this.warning = `has a write-ahead log of more than ${inMib(walBytes)}, which grows until a reader of its database in ${directory.path} has ended. End that reader, such as a sqlite3 shell, before the volume is full`;
      this.warn(this.warning);
    }
  }
}
