// Node loads `promises` when it is first used, and most clients are never asked for a proof.
import { accessSync, constants, promises as files } from "node:fs";
import { resolve } from "node:path";
import type { PeerCredentials } from "../../protocol/connection.ts";
import { CHALLENGE_BYTES } from "../../protocol/frame.ts";
import type { IdentityCheck, IdentityProof } from "../../protocol/identity-proof.ts";
import { isAbstract } from "./address.ts";

/**
 * A client proves its user by creating a directory here (spec ipc 10.5). A file would prove nothing, because the client
 * could hard-link another user's file.
 */
const PROOF_DIRECTORY = "/dev/shm";
/** The pid of a client that has proved its identity, because a directory does not show which process created it. */
export const UNKNOWN_PID = 0;

/**
 * Returns the path of the directory that answers a challenge. It includes the server's address. Otherwise a hostile
 * server could pass another server's challenge to its own client, and so connect to that server as the client's user.
 * A socket file is named by its inode, because the two ends may reach it by different paths.
 */
async function proofPath(challenge: Uint8Array, address: string): Promise<string> {
  const prefix = `${PROOF_DIRECTORY}/.cs-id-${Buffer.from(challenge).toString("hex")}`;
  if (isAbstract(address)) return `${prefix}-${Buffer.from(address.replaceAll("\0", "")).toString("hex")}`;
  // A link is not followed: its owner could have pointed it to another socket since the connection was made.
  const { dev, ino } = await files.lstat(address, { bigint: true });
  return `${prefix}-${dev}.${ino}`;
}

/** Whether this process may create proofs in /dev/shm. */
export function canProveIdentity(): boolean {
  try {
    accessSync(PROOF_DIRECTORY, constants.W_OK | constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Returns the proof for one connection to an address. */
export function shmIdentityProof(address: string): IdentityProof {
  let created: Promise<string> | undefined;
  return {
    async create(challenge) {
      created = proofPath(challenge, address).then((path) =>
        files.mkdir(path, { mode: 0o700 }).then(() => path),
      );
      await created.catch(() => undefined);
    },
    async remove() {
      await created?.then((path) => files.rmdir(path)).catch(() => undefined);
    },
  };
}

/** Returns the check of the server that listens on an address. */
export function shmIdentityCheck(address: string): IdentityCheck {
  // The program may change its working directory later.
  const absolute = isAbstract(address) ? address : resolve(address);
  return {
    // Using the global `crypto` spares every client from loading node:crypto.
    challenge: () => crypto.getRandomValues(new Uint8Array(CHALLENGE_BYTES)),
    async owner(challenge): Promise<PeerCredentials | null> {
      try {
        const path = await proofPath(challenge, absolute);
        const found = await files.lstat(path);
        if (!found.isDirectory()) return null;
        // The client removes it too, so a failure leaves nothing behind.
        await files.rmdir(path).catch(() => undefined);
        return { pid: UNKNOWN_PID, uid: found.uid, gid: found.gid };
      } catch {
        // The client has not created the directory, and stays unidentified.
        return null;
      }
    },
  };
}
