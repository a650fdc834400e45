import type { LibqbAcceptor } from "../../protocol/byte-channel.ts";
import { Errno } from "../../protocol/errno.ts";
// Not loaded on demand, because an upgrade may have replaced the file by the time that the first client comes.
import { createLibqbConnection } from "./server-files.ts";
import type { SharedMemory } from "./shared-memory.ts";

/**
 * Returns the function that creates ring buffers for libqb clients, or null if they cannot be served.
 * @param shareMemory null if the system calls are unavailable; it returns null on an unsupported processor
 */
export function libqbAcceptor(
  service: string,
  shareMemory: (() => SharedMemory | null) | null,
): LibqbAcceptor | null {
  if (shareMemory === null) return null;
  return async (client) => {
    const memory = shareMemory();
    if (memory === null)
      throw Object.assign(new Error(`unsupported architecture ${process.arch}`), { errno: -Errno.ENOTSUP });
    return createLibqbConnection(memory, service, client);
  };
}
