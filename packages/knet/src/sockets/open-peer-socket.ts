import { NativePeerSocket, type OpenDatagramSocket } from "./native-peer-socket.ts";
import { NodePeerSocket } from "./node-peer-socket.ts";
import type { PeerSocket, PeerSocketOptions } from "./peer-socket.ts";

/**
 * Binds a port, which has no peers yet.
 * @param openDatagramSocket of `@corosync/native`, or null for Node's own sockets
 * @throws the system's error when the address or port is unavailable
 */
export async function openPeerSocket(
  options: PeerSocketOptions,
  openDatagramSocket: OpenDatagramSocket | null,
): Promise<PeerSocket> {
  if (openDatagramSocket === null) return NodePeerSocket.open(options);
  return new NativePeerSocket(options, openDatagramSocket);
}
