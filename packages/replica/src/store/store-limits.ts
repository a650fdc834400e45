/** The sizes that follow from a store's one limit. */
import * as v from "valibot";

const MIB = 2 ** 20;
const DEFAULT_BYTES = 1024 * MIB;

/** A write is in the log and in its map, and both pass through the write-ahead log. */
export const WRITE_COPIES = 4;

export const LIMIT_BYTES = v.message(
  v.pipe(v.number(), v.safeInteger(), v.minValue(MIB)),
  `an integer of at least ${MIB}`,
);

export function limitsOf(limitBytes: number) {
  const maxWriteBytes = Math.min(4 * MIB, Math.floor(limitBytes / 8));
  const reserveBytes = MIB + WRITE_COPIES * maxWriteBytes;
  return {
    limitBytes,
    maxWriteBytes,
    /** How much of the log is kept for members that were away. */
    keptBytes: Math.min(16 * MIB, limitBytes / 8),
    /** With less room than this, a member refuses writes that add data, so that deletes can still be written. */
    reserveBytes,
    /** A member that takes a snapshot keeps its old data until it has all of the new. */
    neededVolumeBytes: 2 * limitBytes + reserveBytes,
  };
}

/** The limit of a new store, unless the option `maxStoreBytes` is given. */
export function defaultLimitBytes(volumeBytes: number): number {
  let bytes = DEFAULT_BYTES;
  while (bytes > MIB && limitsOf(bytes).neededVolumeBytes > volumeBytes) bytes -= MIB;
  return bytes;
}

export function inMib(bytes: number): string {
  return `${(bytes / MIB).toFixed(1)} MiB`;
}
