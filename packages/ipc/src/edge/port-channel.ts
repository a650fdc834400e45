import type { MessagePort } from "node:worker_threads";
import { type ByteChannel, type ByteSink, NO_SINK } from "../byte-channel.ts";

/** Data, the end of the stream (null), or the number of writes that the other end has received. */
type PortMessage = Uint8Array | null | number;

/** A message port as a byte channel, for two threads of one program. */
export class PortChannel implements ByteChannel {
  sink: ByteSink = NO_SINK;
  readonly #port: MessagePort;
  /** Messages that arrived while the channel was paused. */
  #inbox: (Uint8Array | null)[] = [];
  #paused = false;
  #endSent = false;
  #endReceived = false;
  #closed = false;
  /** The number of writes received in this turn. They are acknowledged together. */
  #taken = 0;

  constructor(port: MessagePort) {
    this.#port = port;
    port.on("message", (message: PortMessage) => {
      if (typeof message === "number") for (let i = 0; i < message; i++) this.sink.written();
      else {
        this.#inbox.push(message);
        this.#deliver();
      }
    });
    port.on("close", () => {
      this.#closed = true;
      this.#paused = false;
      // The other thread may have exited without ending the stream.
      if (!this.#endReceived) this.#inbox.push(null);
      this.#deliver();
      this.sink.gone();
    });
  }

  write(bytes: Uint8Array): void {
    if (this.#endSent) return;
    const copy = bytes.slice();
    this.#port.postMessage(copy, [copy.buffer]);
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    setImmediate(() => this.#deliver());
  }

  end(): void {
    if (this.#endSent) return;
    this.#endSent = true;
    this.#port.postMessage(null);
    if (this.#endReceived) this.#port.close();
  }

  destroy(): void {
    this.end();
    this.#inbox = [];
    this.#port.close();
  }

  #deliver(): void {
    while (!this.#paused && this.#inbox.length > 0) {
      const bytes = this.#inbox.shift()!;
      if (bytes === null) this.#end();
      else {
        if (this.#taken++ === 0) setImmediate(() => this.#tellTaken());
        this.sink.received(bytes);
      }
    }
  }

  #tellTaken(): void {
    if (!this.#closed) this.#port.postMessage(this.#taken);
    this.#taken = 0;
  }

  #end(): void {
    if (this.#endReceived) return;
    this.#endReceived = true;
    this.sink.ended(null);
    if (this.#endSent) this.#port.close();
  }
}
