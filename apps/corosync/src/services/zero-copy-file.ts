import { lstatSync, unlinkSync } from "node:fs";
import type { PeerCredentials } from "@corosync/ipc";

/** Where libcpg makes the files of its zero-copy buffers, and how mkstemp(3) names them. */
const ZERO_COPY_FILE = /^\/(?:dev\/shm|var\/run)\/corosync_zerocopy-[A-Za-z0-9]{6}$/;

/**
 * Removes the file of a client's zero-copy buffer. The memory is freed once the client has released it too. Symbolic
 * links, other users' files and names that libcpg would not create are left alone. In these folders, a user cannot swap
 * in another user's file between the check and the removal.
 */
export function removeZeroCopyFile(path: string, client: PeerCredentials): void {
  if (!ZERO_COPY_FILE.test(path)) return;
  try {
    const file = lstatSync(path);
    if (file.isFile() && file.uid === client.uid) unlinkSync(path);
  } catch {
    // The client has a different /dev/shm, or has already removed the file.
  }
}
