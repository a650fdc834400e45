// What Node's sockets cannot do, and is done on their file descriptors instead.
import { readSync, writeSync } from "node:fs";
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
    // A client is then asked to prove its identity.
    return null;
  }
}

/** The socket's file descriptor, read from an internal field of Node. Null if this version of Node lacks it. */
export function socketDescriptor(socket: Socket): number | null {
  return handleField(socket, "fd");
}

function handleField(socket: Socket, name: string): number | null {
  const value: unknown = Reflect.get(Object(Reflect.get(socket, "_handle")), name);
  return typeof value === "number" && Number.isInteger(value) && value >= 0 ? value : null;
}

/**
 * Returns the number of bytes that were passed to `socket.write` and that the kernel has not taken. `writableLength`
 * cannot tell that, because it counts the whole of a write that is partly done.
 * @throws if the socket is closed, or the runtime lacks Node's internal counters
 */
export function unsentBytesOf(socket: Socket): number {
  if (socket.writableLength === 0 && !socket.errored) return 0;
  const begunBytes = handleField(socket, "bytesWritten");
  const queuedBytes = handleField(socket, "writeQueueSize");
  if (begunBytes === null || queuedBytes === null || socket.errored)
    throw new Error("the socket is not usable");
  return socket.bytesWritten - begunBytes + queuedBytes;
}

/**
 * Writes as much as the kernel takes at once, and returns the number of bytes.
 * @throws if the peer has disconnected, even if `bytes` is empty
 */
export function writeNow(socket: Socket, bytes: Uint8Array): number {
  const descriptor = socketDescriptor(socket);
  if (descriptor === null) throw new Error("the socket is not usable");
  try {
    return writeSync(descriptor, bytes);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EAGAIN") return 0;
    throw error;
  }
}

const READ_BYTES = 64 * 1024;
/** Far more than a socket holds by default. The limit stops a peer that has closed only its reading side. */
const MAX_REMAINDER_BYTES = 8 * 1024 * 1024;

/**
 * Reads what a peer has sent before it disconnected. Call this function when a write has failed, because Node then
 * destroys the socket with all its unread data. What Node has already buffered is emitted as `data` first.
 */
export function readRemainder(socket: Socket, received: (bytes: Uint8Array) => void): void {
  if (socket.destroyed) return;
  while (socket.readableLength > 0 && socket.read() !== null);
  const buffer = new Uint8Array(READ_BYTES);
  for (let totalBytes = 0; totalBytes < MAX_REMAINDER_BYTES;) {
    const length = readNow(socket, buffer);
    if (length === 0) return;
    totalBytes += length;
    received(buffer.slice(0, length));
  }
}

/** Returns the number of bytes read, or 0 if there are none. The kernel reports an error only after the last byte. */
function readNow(socket: Socket, buffer: Uint8Array): number {
  const descriptor = socketDescriptor(socket);
  try {
    return descriptor === null ? 0 : readSync(descriptor, buffer);
  } catch {
    return 0;
  }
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
