import { statSync } from "node:fs";

/** Permissions of the group and of others. */
const OF_OTHERS = 0o077;

/**
 * Whether only the given user and root can access a folder: the user owns it, and neither the group nor others have any
 * permissions. Returns false if the folder cannot be examined.
 */
export function isPrivateFolder(path: string, uid: number): boolean {
  try {
    const folder = statSync(path);
    return folder.isDirectory() && folder.uid === uid && (folder.mode & OF_OTHERS) === 0;
  } catch {
    return false;
  }
}
