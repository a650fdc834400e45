import { lstatSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { processExists } from "@corosync/support/system";

export const FOLDER_PREFIX = "corosync-";
/** The file with the pid of the process that removes the folder on exit. A folder that is to be kept has none. */
export const OWNER_FILE = "local-cluster.pid";

/**
 * Removes the folders of clusters whose process was killed before it could clean up. A folder is removed only if it
 * belongs to this user and its pid file names a process that no longer exists.
 */
export function removeAbandonedFolders(parent: string): void {
  for (const name of readdirSync(parent)) {
    if (!name.startsWith(FOLDER_PREFIX)) continue;
    const path = join(parent, name);
    try {
      if (isAbandoned(path)) rmSync(path, { recursive: true, force: true });
    } catch {
      // Skip a folder that cannot be read or has disappeared.
    }
  }
}

function isAbandoned(path: string): boolean {
  const status = lstatSync(path);
  if (!status.isDirectory() || status.uid !== process.getuid?.()) return false;
  const text = readFileSync(join(path, OWNER_FILE), "utf8");
  return /^\d{1,9}\n$/.test(text) && !processExists(Number(text));
}
