import type { Socket } from "node:net";
import type { PeerCredentials } from "../connection.ts";

/**
 * Asks the kernel for the credentials of a socket's peer.
 * @param descriptor the socket's file descriptor
 */
export type AskPeer = (descriptor: number) => PeerCredentials;

/** The process at the other end of a socket; null when the system cannot tell. */
export function socketPeer(socket: Socket, ask: AskPeer | null): PeerCredentials | null {
  const descriptor = ask === null ? null : socketDescriptor(socket);
  if (ask === null || descriptor === null) return null;
  try {
    return ask(descriptor);
  } catch {
    return null;
  }
}

/** The socket's file descriptor, read from an internal field of Node. Null if this version of Node lacks it. */
export function socketDescriptor(socket: Socket): number | null {
  const handle: unknown = Reflect.get(socket, "_handle");
  if (typeof handle !== "object" || handle === null) return null;
  const descriptor: unknown = Reflect.get(handle, "fd");
  return typeof descriptor === "number" && Number.isInteger(descriptor) && descriptor >= 0
    ? descriptor
    : null;
}
