/**
 * TLS 1.3 with a pre-shared key and without certificates. The handshake proves to each side that the other has the key,
 * and its ephemeral key exchange keeps a recording secret from someone who learns the key later.
 */
import { once } from "node:events";
import type { AddressInfo, OnReadOpts, Socket } from "node:net";
import { connect, createServer, type Server, type TLSSocket } from "node:tls";
import { Waiters } from "@corosync/support";

/** Whether this runtime has TLS 1.3 with pre-shared keys. Bun and Deno accept the option, but fail the handshake. */
export const HAS_PRE_SHARED_KEYS = !("bun" in process.versions || "deno" in process.versions);
export const HANDSHAKE_TIMEOUT_MS = 10_000;

const TLS = { minVersion: "TLSv1.3", ciphers: "TLS_AES_128_GCM_SHA256" } as const;
/** How many connections may be in their handshake. */
const MAX_PENDING = 64;
/** How many authenticated connections may wait for `accept`. */
const MAX_WAITING = 8;

/** Connects to a `PskListener`. The socket emits `secureConnect` once the listener has proved that it has the key. */
export function connectWithPsk(host: string, port: number, psk: Buffer, onread?: OnReadOpts): TLSSocket {
  const options = {
    ...TLS,
    host,
    port,
    pskCallback: () => ({ psk, identity: "corosync" }),
    // No authority is trusted, so a server cannot show a certificate in place of the key.
    ca: [],
    rejectUnauthorized: true,
    onread,
  };
  // An error must not be thrown as an uncaught exception. The caller sees it as the end of the connection.
  return connect(options)
    .setNoDelay()
    .on("error", () => undefined);
}

interface PendingHandshake {
  readonly socket: Socket;
  readonly address: string | undefined;
  readonly timer: NodeJS.Timeout;
}

/** A TCP server that accepts TLS connections, and returns only those whose peer has the pre-shared key. */
export class PskListener {
  readonly #server: Server;
  /** The connections that are in their handshake, oldest first, by the peer's address and port. */
  readonly #pending = new Map<string, PendingHandshake>();
  readonly #waiting: TLSSocket[] = [];
  /** The calls of `accept` that wait for a connection. */
  readonly #acceptors = new Waiters();

  private constructor(key: Buffer) {
    // The server has no certificate, so a handshake can only succeed with the key.
    this.#server = createServer({ ...TLS, pskCallback: () => key })
      .on("connection", (socket: Socket) => this.#connected(socket))
      .on("tlsClientError", (_error, socket) => socket.destroy())
      .on("secureConnection", (socket) => this.#authenticated(socket))
      // A connection that cannot be accepted must not close the port.
      .on("error", () => undefined);
  }

  /**
   * Starts listening on an address and port, with `key` as the pre-shared key.
   * @throws the system's error, such as EADDRINUSE
   */
  static async open(address: string, port: number, key: Buffer): Promise<PskListener> {
    const listener = new PskListener(key);
    listener.#server.listen({ host: address, port, exclusive: true });
    await once(listener.#server, "listening");
    return listener;
  }

  /** The bound port, which the system chooses if `open` was given port 0. */
  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Waits for the next connection. Returns null once the port is closed. */
  async accept(): Promise<TLSSocket | null> {
    while (this.#server.listening && this.#waiting.length === 0) await this.#acceptors.wait();
    return this.#waiting.shift() ?? null;
  }

  /** Closes the port, and all connections that `accept` has not returned. */
  close(): void {
    this.#server.close();
    for (const peer of this.#pending.keys()) this.#takePending(peer)?.destroy();
    for (const connection of this.#waiting.splice(0)) connection.destroy();
    this.#acceptors.resolve();
  }

  #connected(socket: Socket): void {
    const peer = peerOf(socket);
    this.#takePending(peer)?.destroy();
    const timer = setTimeout(() => this.#takePending(peer)?.destroy(), HANDSHAKE_TIMEOUT_MS);
    this.#pending.set(peer, { socket, address: socket.remoteAddress, timer });
    socket.once("close", () => {
      if (this.#pending.get(peer)?.socket === socket) this.#takePending(peer);
    });
    if (this.#pending.size > MAX_PENDING) this.#evictPending();
  }

  /**
   * Closes the oldest handshake of the address that has the most. So a host that floods the port loses its own
   * connections, and not that of the expected peer.
   */
  #evictPending(): void {
    const peersByAddress = new Map<string | undefined, string[]>();
    for (const [peer, { address }] of this.#pending) {
      const peers = peersByAddress.get(address) ?? [];
      peers.push(peer);
      peersByAddress.set(address, peers);
    }
    let busiest: string[] = [];
    for (const peers of peersByAddress.values()) {
      if (peers.length > busiest.length) busiest = peers;
    }
    const oldest = busiest[0];
    if (oldest !== undefined) this.#takePending(oldest)?.destroy();
  }

  #authenticated(socket: TLSSocket): void {
    // An error shows as the end of the connection.
    socket.setNoDelay().on("error", () => undefined);
    const pending = this.#takePending(peerOf(socket));
    if (pending !== undefined && this.#waiting.length < MAX_WAITING) this.#waiting.push(socket);
    else socket.destroy();
    this.#acceptors.resolve();
  }

  #takePending(peer: string): Socket | undefined {
    const pending = this.#pending.get(peer);
    this.#pending.delete(peer);
    clearTimeout(pending?.timer);
    return pending?.socket;
  }
}

function peerOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
