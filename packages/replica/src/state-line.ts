import { randomBytes } from "node:crypto";
import { once } from "node:events";
import type { AddressInfo, Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { connect, createServer } from "node:tls";
import type { Offer } from "./messages.ts";

/**
 * A TCP connection for one transfer of a large state. The group would carry the state to every node, and delay all
 * other messages of the ring meanwhile. The connection is TLS with a key that is used once and travels through the
 * group, so it is as private as the ring is.
 */

/** How long a sender waits for the receiver to connect. The receiver gives up a silent transfer after twice that. */
const CONNECT_MS = 1500;
/** A connection that carries nothing for this long is closed. */
const SILENCE_MS = 10_000;
const CONNECTIONS_MAX = 16;
const KEY_BYTES = 32;
const LENGTH_BYTES = 4;
const READ_BYTES = 64 * 1024;
/** An upper bound for a piece of a state, which has to fit into a string. */
const MESSAGE_BYTES_MAX = 2 ** 30;
const TLS = { minVersion: "TLSv1.3", ciphers: "TLS_AES_128_GCM_SHA256" } as const;

/**
 * Listens until the one receiver has connected.
 * @param port 0 for any free one
 * @param offer tells the receiver the port and the key
 * @throws the system's error when the port is not free; an AbortError when nobody connects in time
 */
export async function openLine(
  host: string,
  port: number,
  offer: (port: number, key: string) => void,
): Promise<Socket> {
  const key = randomBytes(KEY_BYTES);
  const signal = AbortSignal.timeout(CONNECT_MS);
  // The server has no certificate, so a handshake can only succeed with the key.
  const server = createServer({ ...TLS, pskCallback: () => key, handshakeTimeout: CONNECT_MS });
  server.maxConnections = CONNECTIONS_MAX;
  server.on("tlsClientError", (_error, socket) => socket.destroy());
  try {
    await once(server.listen({ host, port, exclusive: true }), "listening", { signal });
    offer((server.address() as AddressInfo).port, key.toString("hex"));
    const [socket] = await once(server, "secureConnection", { signal });
    return guarded(socket).resume();
  } finally {
    server
      .on("secureConnection", (socket) => socket.destroy())
      .on("error", () => undefined)
      .close();
  }
}

/** Sends one message, and lets the program do its other work. @throws when the connection is broken */
export async function sendOnLine(socket: Socket, message: Uint8Array): Promise<void> {
  const length = Buffer.allocUnsafe(LENGTH_BYTES);
  length.writeUInt32LE(message.length);
  await new Promise<void>((resolve, reject) => {
    socket.cork();
    socket.write(length);
    socket.write(message, (error) => (error ? reject(error) : resolve()));
    socket.uncork();
  });
  await nextTurn();
}

/** Connects to a sender. The bytes passed to `take` are valid only during that call. */
export function joinLine(host: string, { port, key }: Offer, take: (message: Uint8Array) => void): Socket {
  const chunk = Buffer.allocUnsafe(READ_BYTES);
  let gathered = Buffer.allocUnsafe(READ_BYTES);
  let filled = 0;
  const callback = (count: number): boolean => {
    if (filled + count > gathered.length) gathered = Buffer.concat([gathered], 2 * gathered.length);
    filled += chunk.copy(gathered, filled, 0, count);
    while (filled >= LENGTH_BYTES) {
      const end = LENGTH_BYTES + gathered.readUInt32LE();
      if (end > MESSAGE_BYTES_MAX) socket.destroy();
      if (end > filled) break;
      take(gathered.subarray(LENGTH_BYTES, end));
      filled = gathered.copy(gathered, 0, end, filled);
    }
    return true;
  };
  const options = {
    ...TLS,
    host,
    port,
    pskCallback: () => ({ psk: Buffer.from(key, "hex"), identity: "replica" }),
    // No authority is trusted, so a server cannot show a certificate in place of the key.
    ca: [],
    rejectUnauthorized: true,
    onread: { buffer: chunk, callback },
  };
  const socket = guarded(connect(options));
  return socket;
}

/** Errors need no handling here: the receiver notices that its transfer has stalled, and asks again. */
function guarded(socket: Socket): Socket {
  return socket.on("error", () => undefined).setTimeout(SILENCE_MS, () => socket.destroy());
}
