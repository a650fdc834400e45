/** A file that holds its own identity, and is replaced whenever it changes, shows that it was restored from a backup. */
import type { BigIntStats } from "node:fs";
import { stat, utimes } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";

/** Longer than a tick of the clock with which the kernel dates files. */
const FILE_CLOCK_MS = 20;

/** No copy of a file has both its inode and its birth time, which is "" if unknown. */
export type FileIdentity = { readonly inode: string; readonly birth: string };

/** @param hasBirth the result of `probeBirthTimes` */
export function fileIdentity(stats: BigIntStats, hasBirth: boolean): FileIdentity {
  return { inode: `${stats.ino}`, birth: `${(hasBirth && stats.birthtimeNs) || ""}` };
}

export function isSameFile(one: FileIdentity | undefined, other: FileIdentity | null): boolean {
  if (!one || other === null) return false;
  return one.inode === other.inode && (one.birth === other.birth || one.birth === "" || other.birth === "");
}

/**
 * Finds out whether birth times are real, and may touch the file to do so. Where the system call statx is missing or
 * forbidden, Node reports the time of the last change instead.
 */
export async function probeBirthTimes(path: string): Promise<boolean> {
  const { birthtimeNs, ctimeNs } = await stat(path, { bigint: true });
  if (birthtimeNs !== ctimeNs) return true;
  await delay(FILE_CLOCK_MS);
  await utimes(path, new Date(), new Date());
  return (await stat(path, { bigint: true })).birthtimeNs === birthtimeNs;
}
