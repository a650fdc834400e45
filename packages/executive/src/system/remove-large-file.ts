import { constants } from "node:fs";
import { files, type OpenFile } from "@corosync/support/system";

/**
 * A file system can delay every sync while it frees blocks: ext4 with `discard` took 200 ms for 400 MB. So a large file
 * is shortened in steps, until the rest is small enough to be freed at once.
 */
const STEP_BYTES = 8 * 1024 * 1024;
const REST_BYTES = 32 * 1024 * 1024;

/** Removes a file's name, and frees its blocks in the background. Never rejects. */
export async function removeLargeFile(path: string): Promise<void> {
  const file = await files.open(path, constants.O_WRONLY | constants.O_NONBLOCK).catch(() => null);
  await files.remove(path).catch(() => undefined);
  if (file === null) return;
  shorten(file)
    .finally(() => file.close())
    .catch(() => undefined);
}

async function shorten(file: OpenFile): Promise<void> {
  const { nlink, size } = await file.stat();
  // The file can have another name. After a crash during a snapshot, that name is the current journal's.
  if (nlink !== 0n) return;
  for (let length = Number(size); length > REST_BYTES; length -= STEP_BYTES) {
    await file.truncate(length - STEP_BYTES);
    await file.datasync();
  }
}
