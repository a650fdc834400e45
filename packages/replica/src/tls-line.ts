import { randomBytes } from "node:crypto";
import { on, once } from "node:events";
import type { AddressInfo, Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { connect, createServer } from "node:tls";
import type { Door } from "./messages.ts";
import type { Take } from "./replica-host.ts";

/**
 * A line is a TCP connection between two members, for a large state or for a solo. It uses TLS with a key that is made
 * for the occasion and travels through the group, so it is as private as the ring is.
 */

/** How long a member waits for others to connect. A replica gives up a silent transfer or invitation later than that. */
const CONNECT_MS = 1500;
/** A connection that carries nothing for this long is closed. */
const SILENCE_MS = 10_000;
/** How many connections may be in their handshake, beyond those that are expected. */
const SPARE_CONNECTIONS = 16;
const KEY_BYTES = 32;
const LENGTH_BYTES = 4;
const READ_BYTES = 64 * 1024;
/** An upper bound for a piece of a state, which has to fit into a string. */
const MESSAGE_BYTES_MAX = 2 ** 30;
const TLS = { minVersion: "TLSv1.3", ciphers: "TLS_AES_128_GCM_SHA256" } as const;

/**
 * Listens until `count` members have connected.
 * @param port 0 for any free one
 * @param tell passes the port and the key on to those members
 * @param connected gets each line
 * @throws the system's error when the port is not free; an AbortError when time runs out or `stop` is aborted
 */
export async function openLines(
  { host, port, count }: { readonly host: string; readonly port: number; readonly count: number },
  tell: (door: Door) => void,
  connected: (line: Socket) => void,
  stop = new AbortController(),
): Promise<void> {
  const key = randomBytes(KEY_BYTES);
  const { signal } = stop;
  const timer = setTimeout(() => stop.abort(), CONNECT_MS);
  // The server has no certificate, so a handshake can only succeed with the key.
  const server = createServer({ ...TLS, pskCallback: () => key, handshakeTimeout: CONNECT_MS });
  server.maxConnections = count + SPARE_CONNECTIONS;
  server.on("tlsClientError", (_error, socket) => socket.destroy());
  try {
    await once(server.listen({ host, port, exclusive: true }), "listening", { signal });
    tell({ port: (server.address() as AddressInfo).port, key: key.toString("hex") });
    let missing = count;
    for await (const [socket] of on(server, "secureConnection", { signal })) {
      connected(guarded(socket).resume());
      if (--missing === 0) break;
    }
  } finally {
    clearTimeout(timer);
    server
      .on("secureConnection", (socket) => socket.destroy())
      .on("error", () => undefined)
      .close();
  }
}

/** Puts the length before a message, as a line carries it. */
export function frame(message: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(LENGTH_BYTES + message.length);
  framed.set(message, framed.writeUInt32LE(message.length));
  return framed;
}

/** Returns a function that takes the bytes of a line, and passes on each whole message while the line is open. */
export function frameReader(line: Socket, take: Take): (chunk: Buffer) => void {
  let gathered = Buffer.alloc(0);
  let filled = 0;
  return (chunk) => {
    if (filled + chunk.length > gathered.length)
      gathered = Buffer.concat([gathered], 2 * (filled + chunk.length));
    filled += chunk.copy(gathered, filled);
    let start = 0;
    while (start + LENGTH_BYTES <= filled && !line.destroyed) {
      const end = start + LENGTH_BYTES + gathered.readUInt32LE(start);
      if (end > MESSAGE_BYTES_MAX) line.destroy();
      if (end > filled) break;
      take(gathered.subarray(start + LENGTH_BYTES, end));
      start = end;
    }
    if (start > 0) filled = gathered.copy(gathered, 0, start, filled);
  };
}

/** Sends one message, and lets the program do its other work. @throws when the connection is broken */
export async function sendOnLine(socket: Socket, message: Uint8Array): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    socket.write(frame(message), (error) => (error ? reject(error) : resolve()));
  });
  await nextTurn();
}

/** Connects to a member that listens with `openLines`. */
export function joinLine(host: string, { port, key }: Door, take: Take): Socket {
  const chunk = Buffer.allocUnsafe(READ_BYTES);
  const callback = (count: number): boolean => {
    read(chunk.subarray(0, count));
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
  const read = frameReader(socket, take);
  return socket;
}

/** Errors need no handling here: a replica notices by itself that a transfer or a solo has stalled. */
function guarded(socket: Socket): Socket {
  return socket
    .setNoDelay()
    .on("error", () => undefined)
    .setTimeout(SILENCE_MS, () => socket.destroy());
}
