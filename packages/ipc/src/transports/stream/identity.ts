// Node loads `promises` when it is first used, and most clients are never asked for a proof.
import { accessSync, constants, promises as files } from "node:fs";
import type { IdentityCheck, IdentityProof } from "../../protocol/byte-channel.ts";
import type { PeerCredentials } from "../../protocol/connection.ts";
import { CHALLENGE_BYTES } from "../../protocol/frame.ts";

/**
 * A client proves its user by creating a directory here (spec ipc 10.5). A file would prove nothing, because the client
 * could hard-link another user's file.
 */
const SHM_DIRECTORY = "/dev/shm";
/** The pid of a client that has proved its identity, because a directory does not show which process created it. */
export const UNKNOWN_PID = 0;

function proofPath(challenge: Uint8Array): string {
  return `${SHM_DIRECTORY}/.cs-id-${Buffer.from(challenge).toString("hex")}`;
}

/** Whether this process may create proofs in /dev/shm. */
export function canProveIdentity(): boolean {
  try {
    accessSync(SHM_DIRECTORY, constants.W_OK | constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

export const shmIdentityProof: IdentityProof = {
  async create(challenge) {
    await files.mkdir(proofPath(challenge), { mode: 0o700 }).catch(() => undefined);
  },
  async remove(challenge) {
    await files.rmdir(proofPath(challenge)).catch(() => undefined);
  },
};

export const shmIdentityCheck: IdentityCheck = {
  // Using the global `crypto` spares every client from loading node:crypto.
  challenge: () => crypto.getRandomValues(new Uint8Array(CHALLENGE_BYTES)),
  async owner(challenge): Promise<PeerCredentials | null> {
    const path = proofPath(challenge);
    const found = await files.lstat(path).catch(() => null);
    if (found === null || !found.isDirectory()) return null;
    await files.rmdir(path).catch(() => undefined);
    return { pid: UNKNOWN_PID, uid: found.uid, gid: found.gid };
  },
};
