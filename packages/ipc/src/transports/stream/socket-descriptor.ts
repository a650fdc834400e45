// What Node's sockets cannot do, and is done on their file descriptors instead.
import { writeSync } from "node:fs";
import type { Socket } from "node:net";
import type { PeerCredentials } from "../../protocol/connection.ts";

/**
 * Asks the kernel for the credentials of a socket's peer.
 * @param descriptor the socket's file descriptor
 */
export type GetPeerCredentials = (descriptor: number) => PeerCredentials;

/** The process at the other end of a socket; null when the system does not report it. */
export function socketPeer(socket: Socket, ask: GetPeerCredentials | null): PeerCredentials | null {
  if (ask === null) return null;
  const descriptor = socketDescriptor(socket);
  if (descriptor === null) return null;
  try {
    return ask(descriptor);
  } catch {
    // The client is then asked to prove its identity.
    return null;
  }
}

/** The socket's file descriptor, read from an internal field of Node. Null if this version of Node lacks it. */
export function socketDescriptor(socket: Socket): number | null {
  const handle: unknown = Reflect.get(socket, "_handle");
  if (typeof handle !== "object" || handle === null) return null;
  const descriptor: unknown = Reflect.get(handle, "fd");
  if (typeof descriptor !== "number") return null;
  return Number.isInteger(descriptor) && descriptor >= 0 ? descriptor : null;
}

const PROBE_INTERVAL_MS = 1000;
const NOTHING = new Uint8Array(0);

/**
 * Detects that the peer of a paused socket has disconnected. Node reports the end of a connection only after all data
 * has been read, but a zero-length write fails at once. Writing directly to the file descriptor leaves Node's socket
 * intact, so the remaining data can still be read.
 */
export function onCloseWhilePaused(socket: Socket, lost: () => void): void {
  const descriptor = socketDescriptor(socket);
  if (descriptor === null) return;
  let timer: NodeJS.Timeout | undefined;
  const stop = () => {
    clearInterval(timer);
    timer = undefined;
  };
  const probe = () => {
    try {
      writeSync(descriptor, NOTHING);
    } catch {
      stop();
      lost();
    }
  };
  socket.on("pause", () => {
    timer ??= setInterval(probe, PROBE_INTERVAL_MS).unref();
  });
  socket.on("resume", stop);
  socket.on("close", stop);
}
