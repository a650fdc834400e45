import type { PacketPath } from "@corosync/totem";

/**
 * Reports which sockets and which calls to OpenSSL a node gets if this thread calls `openCluster`. The native path is
 * several times as fast. It needs Node on 64-bit Linux and the optional package koffi.
 */
export async function packetPath(): Promise<PacketPath> {
  // Imported on demand, so that a program whose node has its own thread does not load the ring in both threads.
  return await (await import("@corosync/totem")).packetPath();
}
