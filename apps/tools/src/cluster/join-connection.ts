/** The connection between a joining host and the host that invited it: lines of JSON over TLS, keyed by the token. */
import { once } from "node:events";
import type { TLSSocket } from "node:tls";
import { connectWithPsk, HANDSHAKE_TIMEOUT_MS, type PskListener } from "@corosync/ipc/tls";
import { readLines } from "@corosync/support/system";
import type { Token } from "./token.ts";

/** The longest message holds a key, and a corosync.conf that a rollout has carried in at most 1000 KiB of JSON. */
const MAX_MESSAGE_BYTES = 1 << 20;
const LINGER_MS = 1000;

export type Message = Readonly<Record<string, unknown>>;

/** An authenticated connection. */
export class JoinConnection {
  readonly peerAddress: string;
  readonly #socket: TLSSocket;
  readonly #lines: AsyncIterator<Buffer>;

  constructor(socket: TLSSocket) {
    this.peerAddress = socket.remoteAddress ?? "";
    // The lines are read lazily, and an error before the first of them must not end the process.
    this.#socket = socket.on("error", () => undefined);
    this.#lines = readLines(socket, MAX_MESSAGE_BYTES);
  }

  send(message: Message): void {
    this.#socket.write(`${JSON.stringify(message)}\n`);
  }

  /** Returns the next message. Returns null, and closes the connection, if that is late, too long or malformed. */
  async receive(timeoutMs: number): Promise<Message | null> {
    const timer = setTimeout(() => this.#socket.destroy(), timeoutMs);
    const message = await this.#read().catch(() => null);
    clearTimeout(timer);
    if (typeof message === "object" && message !== null) return message as Message;
    this.#socket.destroy();
    return null;
  }

  /** Closes the connection after what has been sent. */
  close(): void {
    this.#socket.end().unref();
    setTimeout(() => this.#socket.destroy(), LINGER_MS).unref();
  }

  async #read(): Promise<unknown> {
    const { done, value } = await this.#lines.next();
    return done ? null : JSON.parse(value.toString());
  }
}

/** @throws the error of TCP or TLS, or an AbortError when time runs out */
export async function connectToInviter({ address, port, secret }: Token): Promise<JoinConnection> {
  const socket = connectWithPsk(address, port, secret);
  try {
    await once(socket, "secureConnect", { signal: AbortSignal.timeout(HANDSHAKE_TIMEOUT_MS) });
  } catch (error) {
    socket.destroy();
    throw error;
  }
  return new JoinConnection(socket);
}

/** Waits for the next host that knows the secret. Returns null once the port is closed. */
export async function acceptJoin(listener: PskListener): Promise<JoinConnection | null> {
  const socket = await listener.accept();
  return socket && new JoinConnection(socket);
}
