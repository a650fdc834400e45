import { Socket } from "node:net";
import { isMainThread } from "node:worker_threads";
import { type ByteChannel, type ByteSink, NO_SINK } from "../../protocol/byte-channel.ts";
import { kernelCredentials } from "./peer-credentials.ts";
import { readRemainder, socketDescriptor, socketPeer, unsentBytesOf, writeNow } from "./socket-descriptor.ts";

/** A unix stream socket as a byte channel. The socket must allow half-open connections. */
export class SocketChannel implements ByteChannel {
  sink: ByteSink = NO_SINK;
  #socket: Socket;
  #ended = false;
  #error: Error | null = null;
  readonly #written = (error?: Error | null): void => {
    if (error) readRemainder(this.#socket, (bytes) => this.sink.received(bytes));
    else this.sink.written();
  };
  /** The number of bytes that `flushNow` has written in Node's place. */
  #flushedBytes = 0;

  constructor(socket: Socket) {
    this.#socket = socket;
    // Pass on a plain Uint8Array: some methods of a Buffer behave differently, and its copies are Buffers too.
    socket.on("data", ({ buffer, byteOffset, byteLength }: Uint8Array) =>
      this.sink.received(new Uint8Array(buffer, byteOffset, byteLength)),
    );
    this.#watchForEnd(socket);
  }

  /**
   * Node limits reads only for a socket that was created with the option `onread`, which a server cannot set for the
   * sockets that it accepts. So a new socket, on a duplicate of the descriptor, replaces the accepted one.
   */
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
    // The connection lives on in the duplicate, so the sink must not hear of this close.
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

  get isFull(): boolean {
    return this.#socket.writableLength > 0;
  }

  flushNow(unsent: readonly Uint8Array[]): number {
    // A server in this process cannot read during the exit, and ends with the process anyway.
    if (isMainThread && socketPeer(this.#socket, kernelCredentials())?.pid === process.pid) return 0;
    let remainingBytes = unsentBytesOf(this.#socket) - this.#flushedBytes;
    let laterBytes = unsent.reduce((sum, bytes) => sum + bytes.length, 0);
    for (const bytes of unsent) {
      laterBytes -= bytes.length;
      if (remainingBytes <= laterBytes) continue;
      const writtenBytes = writeNow(this.#socket, bytes.subarray(laterBytes - remainingBytes));
      this.#flushedBytes += writtenBytes;
      remainingBytes -= writtenBytes;
      if (remainingBytes > laterBytes) break;
    }
    return remainingBytes;
  }

  checkPeer(): void {
    writeNow(this.#socket, new Uint8Array(0));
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
