import { Errno } from "../../protocol/errno.ts";
import type { LibqbAcceptor } from "../../protocol/libqb-acceptor.ts";
// Not loaded on demand, because an upgrade may have replaced the file by the time that the first client comes.
import { createLibqbConnection } from "./server-files.ts";
import type { SharedMemory } from "./shared-memory.ts";

/**
 * Each byte on the socket announces one request, and a client waits when 278 unread bytes have filled its socket (spec
 * ipc 5.4). Short reads therefore limit how far it can get ahead of the server. A read without a limit returns up to 500
 * bytes, because the client refills the socket meanwhile.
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
