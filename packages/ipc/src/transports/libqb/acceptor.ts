import type { LibqbAcceptor } from "../../protocol/byte-channel.ts";
import { Errno } from "../../protocol/errno.ts";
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
    // Loaded on demand, because many daemons never see a libqb client.
    const { createLibqbConnection } = await import("./server-files.ts");
    return createLibqbConnection(memory, service, client);
  };
}
