/** A file that holds its own identity, and is replaced whenever it changes, shows that it was restored from a backup. */
import { setTimeout as delay } from "node:timers/promises";
import { type FileStats, files } from "./files.ts";

/** Longer than a tick of the clock with which the kernel dates files. */
const FILE_CLOCK_MS = 20;

/**
 * Distinguishes a file from its copies, such as a restored backup. No copy has both the inode number and the birth time
 * of the original. `birth` is "" if the birth time is unknown.
 */
export type FileIdentity = { readonly inode: string; readonly birth: string };

/**
 * Returns the identity of the file that `stats` describes.
 * @param hasBirth whether the system reports real birth times, as `probeBirthTimes` determines
 */
export function fileIdentity(stats: FileStats, hasBirth: boolean): FileIdentity {
  return { inode: `${stats.ino}`, birth: `${(hasBirth && stats.birthtimeNs) || ""}` };
}

export function isSameFile(one: FileIdentity | undefined, other: FileIdentity | null): boolean {
  if (!one || other === null) return false;
  return one.inode === other.inode && (one.birth === other.birth || one.birth === "" || other.birth === "");
}

/**
 * Resolves with true if Node reports the real birth time of the file at `path`. Where the system call statx is missing
 * or forbidden, Node reports the time of the last change instead. The test may update the file's timestamps.
 */
export async function probeBirthTimes(path: string): Promise<boolean> {
  const { birthtimeNs, ctimeNs } = await files.stat(path);
  if (birthtimeNs !== ctimeNs) return true;
  await delay(FILE_CLOCK_MS);
  await files.utimes(path, new Date(), new Date());
  return (await files.stat(path)).birthtimeNs === birthtimeNs;
}

/**
 * Returns true if a file that is in use has been deleted, moved, truncated or replaced. Writes to an open file succeed even
 * then, but the next start would not find them.
 *
 * @param before what the path led to earlier, if that is known
 * @param now what the path leads to now, or undefined if there is no file
 */
export function isDisplaced(
  before: Pick<FileStats, "ino" | "size"> | undefined,
  now: Pick<FileStats, "ino" | "size"> | undefined,
): boolean {
  return now === undefined || (before !== undefined && (now.ino !== before.ino || now.size < before.size));
}
