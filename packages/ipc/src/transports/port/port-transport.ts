import type { MessagePort } from "node:worker_threads";
import { connectChannel } from "../../client/connect-channel.ts";
import type { ClientLimits } from "../../client/ipc-client.ts";
import { type ByteChannel, type ByteSink, NO_SINK } from "../../protocol/byte-channel.ts";
import type { ClientConnection, ConnectionHandler, TransportServer } from "../../protocol/connection.ts";
import { IpcServer } from "../../server/ipc-server.ts";
import { DEFAULT_SERVER_LIMITS, type ServerLimits } from "../../server/limits.ts";
import type { TransportLog } from "../../server/transport-log.ts";
import { nodeLoop } from "../node-loop.ts";

/** Options for serving clients in other threads. */
export interface PortServerOptions {
  /** The service's name, for log lines. */
  readonly service: string;
  readonly handler: ConnectionHandler;
  readonly log?: TransportLog;
  readonly limits?: Partial<ServerLimits>;
}

/** A service for clients in other threads of the program. */
export interface PortServer {
  readonly server: TransportServer;
  /** Accepts a client, which passes the other end of the port to `connectPort`. */
  accept(port: MessagePort): void;
}

/** Serves clients that are in other threads of the program. */
export function servePorts({ service, handler, log, limits }: PortServerOptions): PortServer {
  const server = new IpcServer({
    service,
    handler,
    loop: nodeLoop,
    log: log ?? (() => undefined),
    limits,
  });
  return { server, accept: (port) => server.accept(new PortChannel(port)) };
}

/** A client's connection to a service in another thread. */
export interface PortConnection extends ClientConnection {
  /** Posts all buffered requests to the other thread, without needing the event loop. */
  flush(): void;
}

/**
 * Connects to a service in another thread, which has the other end of the port.
 * @throws CsError when it refuses, or the thread has ended
 */
export function connectPort(
  port: MessagePort,
  service: string,
  limits?: Partial<ClientLimits>,
): Promise<PortConnection> {
  return connectChannel(new PortChannel(port), {
    operation: `connect to ${service}`,
    maxMessageBytes: DEFAULT_SERVER_LIMITS.maxMessageBytes,
    loop: nodeLoop,
    limits,
  });
}

/** Data, the end of the stream, or the number of writes that the other end has received. */
type PortMessage = Uint8Array | "end" | number;

/** A message port as a byte channel, for two threads of one program. */
class PortChannel implements ByteChannel {
  sink: ByteSink = NO_SINK;
  readonly #port: MessagePort;
  /** Messages that arrived while the channel was paused. */
  #inbox: (Uint8Array | "end")[] = [];
  #paused = false;
  #endSent = false;
  #endReceived = false;
  #closed = false;
  /** The number of writes received in this turn. They are acknowledged together. */
  #unacknowledged = 0;

  constructor(port: MessagePort) {
    this.#port = port;
    port.on("message", this.#receive);
    port.on("close", () => {
      this.#closed = true;
      this.#paused = false;
      // The other thread may have exited without ending the stream.
      if (!this.#endReceived) this.#inbox.push("end");
      this.#deliver();
      this.sink.gone();
    });
  }

  write(bytes: Uint8Array): void {
    if (this.#endSent) return;
    // Unlike `slice`, the constructor does not zero the memory first.
    const copy = new Uint8Array(bytes);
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
    this.#port.postMessage("end");
    if (this.#endReceived) this.#port.close();
  }

  destroy(): void {
    this.end();
    this.#inbox = [];
    // Bun delivers the port's queued messages within `close`, where the sink does not expect a call.
    this.#port.off("message", this.#receive);
    this.#port.close();
  }

  readonly #receive = (message: PortMessage): void => {
    if (typeof message === "number") {
      for (let i = 0; i < message; i++) this.sink.written();
    } else {
      this.#inbox.push(message);
      this.#deliver();
    }
  };

  #deliver(): void {
    while (!this.#paused) {
      const bytes = this.#inbox.shift();
      if (bytes === undefined) break;
      if (bytes === "end") this.#receiveEnd();
      else {
        if (this.#unacknowledged === 0) setImmediate(() => this.#acknowledge());
        this.#unacknowledged++;
        this.sink.received(bytes);
      }
    }
  }

  #acknowledge(): void {
    if (!this.#closed) this.#port.postMessage(this.#unacknowledged);
    this.#unacknowledged = 0;
  }

  #receiveEnd(): void {
    if (this.#endReceived) return;
    this.#endReceived = true;
    this.sink.ended(null);
    if (this.#endSent) this.#port.close();
  }
}
