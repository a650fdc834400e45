/**
 * A TCP connection between two members, for a large state. It uses TLS with a key that is made for the occasion and
 * travels through the group, so it is as private as the ring is.
 */
import { randomBytes } from "node:crypto";
import type { Socket } from "node:net";
import { setTimeout as delay, setImmediate as nextTurn } from "node:timers/promises";
import { connectWithPsk, PskListener } from "@corosync/ipc/tls";

export { HAS_PRE_SHARED_KEYS } from "@corosync/ipc/tls";

/** Where a member listens, and the key in hexadecimal. */
export interface Endpoint {
  readonly port: number;
  readonly key: string;
}

/** Receives a message. The bytes are valid only during the call. */
export type Receive = (message: Uint8Array) => void;

/** How long a member waits for the other to connect. A replica gives up a silent transfer later than that. */
const CONNECT_MS = 1500;
/** A connection that carries nothing for this long is closed. */
const SILENCE_MS = 10_000;
/** How long a member waits for its port, which another of its transfers may have, and how often it tries. */
const [PORT_MS, PORT_RETRY_MS] = [1000, 20];
const KEY_BYTES = 32;
const LENGTH_BYTES = 4;
const READ_BYTES = 64 * 1024;
/** More than the longest part of a transfer and one read. */
const BUFFER_BYTES_MAX = 1024 * 1024;

/**
 * Listens until one member has connected.
 * @param wantedPort 0 for any free one
 * @param announce passes the port and the key on to that member
 * @throws the system's error when it cannot listen; an Error when time runs out
 */
export async function acceptPeer(
  host: string,
  wantedPort: number,
  announce: (endpoint: Endpoint) => void,
): Promise<Socket> {
  const key = randomBytes(KEY_BYTES);
  const listener = await listen(host, wantedPort, key);
  const { port } = listener;
  const timer = setTimeout(() => listener.close(), CONNECT_MS).unref();
  try {
    announce({ port, key: key.toString("hex") });
    const socket = await listener.accept();
    if (socket === null) throw new Error(`the receiver did not connect to ${host} by TCP on port ${port}`);
    return guarded(socket).resume();
  } finally {
    clearTimeout(timer);
    listener.close();
  }
}

/** A port that stays in use belongs to another program. Any other may still be reachable. */
async function listen(host: string, port: number, key: Buffer): Promise<PskListener> {
  for (const endMs = performance.now() + PORT_MS; performance.now() < endMs; await delay(PORT_RETRY_MS)) {
    try {
      return await PskListener.open(host, port, key);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    }
  }
  return await PskListener.open(host, 0, key);
}

/** Puts the length before a message. */
export function frame(message: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(LENGTH_BYTES + message.length);
  framed.set(message, framed.writeUInt32LE(message.length));
  return framed;
}

/** Returns a function that takes the bytes of a connection, and passes on each whole message while it is open. */
export function frameReader(socket: Socket, receive: Receive): (chunk: Buffer) => void {
  let gathered = Buffer.alloc(0);
  let filled = 0;
  return (chunk) => {
    if (filled + chunk.length > gathered.length)
      gathered = Buffer.concat([gathered], 2 * (filled + chunk.length));
    filled += chunk.copy(gathered, filled);
    let start = 0;
    while (start + LENGTH_BYTES <= filled && !socket.destroyed) {
      const end = start + LENGTH_BYTES + gathered.readUInt32LE(start);
      if (end > BUFFER_BYTES_MAX) socket.destroy();
      if (end > filled) break;
      receive(gathered.subarray(start + LENGTH_BYTES, end));
      start = end;
    }
    if (start > 0) filled = gathered.copy(gathered, 0, start, filled);
  };
}

/** Sends one message, and lets the program do its other work. @throws when the connection is broken */
export async function sendFrame(socket: Socket, message: Uint8Array): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    socket.write(frame(message), (error) => (error ? reject(error) : resolve()));
  });
  await nextTurn();
}

/** Connects to a member that listens with `acceptPeer`. */
export function connectToPeer(host: string, { port, key }: Endpoint, receive: Receive): Socket {
  const chunk = Buffer.allocUnsafe(READ_BYTES);
  const callback = (count: number): boolean => {
    read(chunk.subarray(0, count));
    return true;
  };
  const socket = guarded(connectWithPsk(host, port, Buffer.from(key, "hex"), { buffer: chunk, callback }));
  const read = frameReader(socket, receive);
  return socket;
}

/** Errors need no handling here: a replica notices by itself that a transfer has stalled. */
function guarded(socket: Socket): Socket {
  return socket.setTimeout(SILENCE_MS, () => socket.destroy());
}
