import type { LibqbAcceptor } from "../../protocol/byte-channel.ts";
import { Errno } from "../../protocol/errno.ts";
// Not loaded on demand, because an upgrade may have replaced the file by the time that the first client comes.
import { createLibqbConnection } from "./server-files.ts";
import type { SharedMemory } from "./shared-memory.ts";

/**
 * A client can be ahead by this many requests, plus the 278 notifications that fill its socket (spec ipc 5.4). An
 * unlimited read takes up to 500, because the client refills the socket meanwhile.
 */
const NOTIFICATIONS_PER_READ = 64;

/**
 * Returns the function that creates ring buffers for libqb clients, or null if they cannot be served.
 * @param shareMemory null if the system calls are unavailable; it returns null on an unsupported processor
 */
export function libqbAcceptor(
  service: string,
  shareMemory: (() => SharedMemory | null) | null,
): LibqbAcceptor | null {
  if (shareMemory === null) return null;
  return async (client, socket) => {
    const memory = shareMemory();
    if (memory === null)
      throw Object.assign(new Error(`unsupported architecture ${process.arch}`), { errno: -Errno.ENOTSUP });
    socket.limitReads?.(NOTIFICATIONS_PER_READ, (descriptor) => memory.duplicate(descriptor));
    return createLibqbConnection(memory, service, client);
  };
}
