/**
 * Replaces files so that a crash or a power cut leaves the old content or the new: write a temporary file, sync it,
 * rename it, and sync the directory. The temporary file is always created anew, so that neither a link nor the
 * permissions of an existing one are followed.
 */
import { closeSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { files, type OpenFile } from "./files.ts";
import { checkSyncIsAllowed } from "./permission-model.ts";

/**
 * The content of a file, or a function that writes the content. The function receives the open file and its temporary
 * path.
 */
type Content = string | Uint8Array | ((file: OpenFile, path: string) => Promise<void>);

/**
 * Replaces a file atomically, by writing `<path>.new` and renaming it. Resolves when the new file is on disk. After a
 * failure, the temporary file is removed. Calls with the same temporary file must not overlap.
 */
export async function replaceFile(
  path: string,
  content: Content,
  mode: number,
  { temporary = `${path}.new` } = {},
): Promise<void> {
  try {
    await writeNewFile(temporary, content, mode);
    await files.rename(temporary, path);
  } catch (error) {
    // A partial file would keep a full disk full. If it cannot be removed, the first error is still the one to report.
    await files.remove(temporary).catch(() => undefined);
    throw error;
  }
  await syncDirectory(dirname(path));
}

/**
 * Creates a file, replacing any file at that path, and flushes its content to disk. This is the first step of
 * `replaceFile`, for a caller that renames the file later.
 */
export async function writeNewFile(path: string, content: Content, mode: number): Promise<void> {
  await files.remove(path);
  const file = await files.open(path, "wx", mode);
  try {
    if (typeof content === "function") await content(file, path);
    else await file.writeFile(content);
    await file.sync();
  } finally {
    await file.close();
  }
}

/**
 * Flushes a directory to disk, so that the files created or renamed in it survive a power failure. This is the last
 * step of `replaceFile`.
 */
export async function syncDirectory(path: string): Promise<void> {
  const directory = await files.open(path, "r");
  await directory.sync().finally(() => directory.close());
}

/**
 * Replaces a file atomically, and blocks until the new file is on disk. Unlike `replaceFile`, this function leaves the
 * temporary file behind after a failure. `beforeRename` is called when the temporary file is complete.
 */
export function replaceFileSync(
  path: string,
  content: string | Uint8Array,
  mode: number,
  { temporary = `${path}.new`, beforeRename = (): void => undefined } = {},
): void {
  rmSync(temporary, { force: true });
  writeFileSync(temporary, content, { mode, flag: "wx" });
  syncPathSync(temporary);
  beforeRename();
  renameSync(temporary, path);
  syncPathSync(dirname(path));
}

/**
 * Flushes a file or a directory to disk, so that its content survives a power failure. Blocks until the flush has
 * finished.
 */
export function syncPathSync(path: string): void {
  checkSyncIsAllowed();
  const descriptor = openSync(path, "r");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
