import type { Socket } from "node:dgram";

/**
 * Asks the kernel for a receive buffer of this size. Deno would not pass that on, and would allocate twice as much for
 * each datagram (findings/deno-allocates-the-receive-buffer-for-each-datagram.sh), so there the default size stays.
 */
export function setReceiveBuffer(socket: Socket, bytes: number): void {
  if (!("deno" in process.versions)) socket.setRecvBufferSize(bytes);
}
