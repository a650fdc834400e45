/**
 * The versions of the formats that are this project's own, on the wire and on disk. Members tell each other the newest
 * one that they have, and use a format only when all have it. See docs/administrators/upgrades.md.
 */

/** The formats that a release can read and write. */
export interface Formats {
  readonly oldest: number;
  readonly newest: number;
  /**
   * A lower number with which a supported release stamps its messages of format `oldest`. Such a message is read only if
   * its sender's newest format is at least `oldest`. With `{ oldest: 2, newest: 2, alias: 1 }`, the stamps (2, 2) and
   * (1, 2) are read, and (1, 1) is refused.
   */
  readonly alias?: number;
}

/** For all but the store and defined services, which have ranges of their own. */
export const FORMATS: Formats = { oldest: 1, newest: 1 };

/** A stamp is the format in which a message is written, and the newest one that its sender has, in a byte each. */
export const STAMP_BYTES = 2;

/** Writes the stamp of a message in the oldest format, which is what a member uses until it knows better. */
export function writeStamp(bytes: Uint8Array, at: number, { oldest, newest }: Formats = FORMATS): void {
  bytes[at] = oldest;
  bytes[at + 1] = newest;
}

/** Returns a copy of `bytes` with a stamp in front. */
export function withStamp(bytes: Uint8Array): Uint8Array {
  const stamped = new Uint8Array(STAMP_BYTES + bytes.length);
  writeStamp(stamped, 0);
  stamped.set(bytes, STAMP_BYTES);
  return stamped;
}

/** Returns null if data in this format can be read. Otherwise returns the end of a sentence about that data. */
export function unreadableFormat(
  format = 0,
  { oldest, newest }: Formats = FORMATS,
  adviceIfOlder = "upgrade the older installation first, one release at a time",
): string | null {
  if (format >= oldest && format <= newest) return null;
  const known = oldest === newest ? `format ${newest}` : `formats ${oldest} to ${newest}`;
  const advice = format > newest ? "upgrade this installation" : adviceIfOlder;
  return `has format ${format}, which is from ${format > newest ? "a newer" : "an older"} release. This release reads ${known}; ${advice}`;
}

/** Like `unreadableFormat`, for the message or request that has its stamp at the offset `at`. */
export function unreadableStamp(bytes: Uint8Array, at: number, formats: Formats): string | null {
  const format = bytes[at];
  const isAlias = format === formats.alias && (bytes[at + 1] ?? 0) >= formats.oldest;
  return isAlias ? null : unreadableFormat(format, formats);
}
