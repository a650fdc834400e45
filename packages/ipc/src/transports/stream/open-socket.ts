/** Opens the sockets of services. */
import { once } from "node:events";
import { connect, type Server, type Socket } from "node:net";
import { isListening } from "@corosync/support/system";

/** The most connections that may wait to be accepted, as in libqb (spec ipc 2.2). */
const BACKLOG = 128;

/**
 * Connects to an address from `serviceAddress`. The socket allows half-open connections.
 * @throws the system's error
 */
export async function connectSocket(address: string): Promise<Socket> {
  const socket = connect({ path: address, allowHalfOpen: true });
  await once(socket, "connect");
  return socket;
}

/**
 * Makes a server listen on an address from `serviceAddress`.
 * @throws the system's error
 */
export async function listenSocket(listener: Server, address: string): Promise<void> {
  // Without `exclusive`, a worker of node:cluster would have the primary process listen for it.
  await once(listener.listen({ path: address, backlog: BACKLOG, exclusive: true }), "listening");
}

/** Whether a process listens on an address from `serviceAddress`. See `isListening`. */
export function isAddressServed(address: string): Promise<boolean> {
  return isListening(connectSocket(address));
}
