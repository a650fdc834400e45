import { writeSync } from "node:fs";
import { Socket } from "node:net";
import type { ByteChannel, ByteSink } from "../../protocol/byte-channel.ts";
import type { PeerCredentials } from "../../protocol/connection.ts";

/** A unix stream socket as a byte channel. The socket must allow half-open connections. */
export class SocketChannel implements ByteChannel {
  sink: ByteSink;
  #socket: Socket;
  #ended = false;
  #error: Error | null = null;
  readonly #written = (error?: Error | null): void => {
    if (!error) this.sink.written();
  };

  constructor(socket: Socket, sink: ByteSink) {
    this.#socket = socket;
    this.sink = sink;
    // Pass on a plain Uint8Array: some methods of a Buffer behave differently, and its copies are Buffers too.
    socket.on("data", ({ buffer, byteOffset, byteLength }: Uint8Array) =>
      this.sink.received(new Uint8Array(buffer, byteOffset, byteLength)),
    );
    this.#watchForEnd(socket);
  }

  /** Only the option `onread` limits reads, and a server cannot set it. So a new socket object replaces the accepted one. */
  limitReads(maxBytes: number, duplicate: (descriptor: number) => number): void {
    const accepted = this.#socket;
    const descriptor = socketDescriptor(accepted);
    if (descriptor === null) return;
    const buffer = new Uint8Array(maxBytes);
    const callback = (length: number) => {
      this.sink.received(buffer.slice(0, length));
      return true;
    };
    const options = { fd: duplicate(descriptor), allowHalfOpen: true, onread: { buffer, callback } };
    this.#socket = new Socket(options);
    this.#watchForEnd(this.#socket);
    accepted.removeAllListeners("end").removeAllListeners("close").destroy();
  }

  #watchForEnd(socket: Socket): void {
    socket.on("end", () => this.#end());
    socket.on("error", (error) => {
      this.#error = error;
    });
    socket.on("close", () => {
      this.#end();
      this.sink.gone();
    });
  }

  write(bytes: Uint8Array): void {
    if (!this.#socket.destroyed) this.#socket.write(bytes, this.#written);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  end(): void {
    if (!this.#socket.destroyed) this.#socket.end();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.sink.ended(this.#error);
  }
}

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
    return null;
  }
}

/** The socket's file descriptor, read from an internal field of Node. Null if this version of Node lacks it. */
function socketDescriptor(socket: Socket): number | null {
  const handle: unknown = Reflect.get(socket, "_handle");
  if (typeof handle !== "object" || handle === null) return null;
  const descriptor: unknown = Reflect.get(handle, "fd");
  if (typeof descriptor !== "number") return null;
  return Number.isInteger(descriptor) && descriptor >= 0 ? descriptor : null;
}

const INTERVAL_MS = 1000;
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
    timer ??= setInterval(probe, INTERVAL_MS).unref();
  });
  socket.on("resume", stop);
  socket.on("close", stop);
}
