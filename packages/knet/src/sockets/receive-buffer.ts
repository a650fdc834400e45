import type { Socket } from "node:dgram";

/**
 * Asks the kernel for a receive buffer of this size. Deno would not pass that on, and would allocate twice as much for
 * each datagram, so there the default size stays. This script shows it:
 * tools/third-party-behaviour/deno-allocates-the-receive-buffer-for-each-datagram.sh
 */
export function setReceiveBuffer(socket: Socket, bytes: number): void {
  if (!("deno" in process.versions)) socket.setRecvBufferSize(bytes);
}
