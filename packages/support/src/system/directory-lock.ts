import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { files } from "./files.ts";
import { isListening } from "./listening.ts";

const PREFIX = ".lock-";

export interface DirectoryLock {
  /** The name of the lock's socket in the directory. If that socket is deleted, another caller can take the lock. */
  readonly name: string;
  unlock(): Promise<void>;
}

/**
 * Takes an exclusive lock on a directory. The lock excludes other processes, and also other callers in this process.
 *
 * Node has no file locks, and a process id means nothing across containers. Each caller therefore listens on a Unix
 * socket in the directory, which refuses connections once the caller's process has ended. A caller starts listening
 * before it looks for other callers' sockets, so two callers that start at the same time cannot both succeed.
 * @returns the lock, or null if the directory is already locked
 */
export async function lockDirectory(directory: string): Promise<DirectoryLock | null> {
  // The path of a socket can have only about 100 bytes, but Linux offers a short one for every open directory.
  // Node closes the descriptor if this thread ends.
  const descriptor = openSync(directory, "r");
  const base = process.platform === "linux" ? `/proc/self/fd/${descriptor}` : directory;
  const own = PREFIX + randomBytes(6).toString("hex");
  const server = createServer((socket) => socket.destroy()).unref();
  let unlocked: Promise<void> | undefined;
  const unlock = () => {
    unlocked ??= new Promise((resolve) => server.close(resolve)).then(() => closeSync(descriptor));
    return unlocked;
  };
  try {
    // Without `exclusive`, a worker of node:cluster would have the primary process listen for it.
    server.listen({ path: join(base, own), exclusive: true });
    await once(server, "listening");
    for (const name of await files.readdir(directory)) {
      if (!name.startsWith(PREFIX) || name === own) continue;
      const probe = connect({ path: join(base, name) });
      if (await isListening(once(probe, "connect").then(() => probe))) {
        await unlock();
        return null;
      }
      await files.remove(join(directory, name));
    }
  } catch (error) {
    await unlock();
    throw error;
  }
  return { name: own, unlock };
}
