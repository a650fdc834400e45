import {
  checkNestedOptions,
  checkOptions,
  expecting,
  FUNCTION,
  OBJECT,
  type OptionSchemas,
  STRING,
} from "@corosync/support";
import { connectChannel } from "../../client/connect-channel.ts";
import { CLIENT_LIMITS, type ClientLimits } from "../../client/ipc-client.ts";
import { type ByteChannel, type ByteSink, NO_SINK, type TaskScheduler } from "../../protocol/byte-channel.ts";
import type {
  ClientConnection,
  ConnectionHandler,
  PeerCredentials,
  TransportServer,
} from "../../protocol/connection.ts";
import { CsError } from "../../protocol/cs-error.ts";
import { CoalescedTask } from "../../protocol/scheduling.ts";
import { IpcServer } from "../../server/ipc-server.ts";
import { DEFAULT_SERVER_LIMITS, SERVER_LIMITS, type ServerLimits } from "../../server/limits.ts";
import type { TransportLog } from "../../server/transport-log.ts";
import { nodeLoop } from "../node-loop.ts";

/** Options of `memoryTransport`. */
export interface MemoryTransportOptions {
  /** The service's name, for log lines. */
  readonly service?: string;
  /** The event loop on which the transport runs. Defaults to Node's event loop; a simulator passes its own. */
  readonly loop?: TaskScheduler;
  readonly log?: TransportLog;
  readonly limits?: Partial<ServerLimits>;
  readonly clientLimits?: Partial<ClientLimits>;
  /**
   * The credentials that the server's handler receives for every client. Defaults to null, which means an unidentified
   * client.
   */
  readonly credentials?: PeerCredentials | null;
  /** Called to get the id of each new connection, which must be unique within the process. Defaults to a counter. */
  readonly nextConnectionId?: () => number;
}

const OPTIONS: OptionSchemas<MemoryTransportOptions> = {
  service: STRING,
  loop: OBJECT,
  log: FUNCTION,
  limits: OBJECT,
  clientLimits: OBJECT,
  credentials: expecting("an object or null", (value) => typeof value === "object"),
  nextConnectionId: FUNCTION,
};

/** An in-process transport: its server, and a function that connects clients to that server. */
export interface MemoryTransport {
  readonly server: TransportServer;
  /**
   * Opens a new client connection to the server.
   * @throws CsError if the server refuses the client, or has been closed
   */
  connect(): Promise<ClientConnection>;
}

/**
 * Creates a server whose clients run in the same process, for simulations and tests. The transport speaks the same
 * protocol as a socket, over a pipe in memory. If `options.loop` is given, the transport depends neither on real time
 * nor on the operating system.
 */
export function memoryTransport(
  handler: ConnectionHandler,
  options: MemoryTransportOptions = {},
): MemoryTransport {
  checkOptions(options, OPTIONS);
  checkNestedOptions("limits", options.limits, SERVER_LIMITS);
  checkNestedOptions("clientLimits", options.clientLimits, CLIENT_LIMITS);
  const { service = "memory", loop = nodeLoop, credentials = null } = options;
  const server = new IpcServer({
    service,
    handler,
    loop,
    log: options.log ?? (() => undefined),
    limits: options.limits,
    nextConnectionId: options.nextConnectionId,
  });
  const operation = `connect to ${service}`;
  const connect = (): Promise<ClientConnection> => {
    if (server.closing) return Promise.reject(new CsError("CS_ERR_LIBRARY", operation));
    const { near, far } = MemoryChannel.pair(loop);
    server.accept(far, credentials);
    return connectChannel(near, {
      operation,
      maxMessageBytes: options.limits?.maxMessageBytes ?? DEFAULT_SERVER_LIMITS.maxMessageBytes,
      loop,
      limits: options.clientLimits,
    });
  };
  return { server, connect };
}

/** Writes of up to this length are copied into a shared slab, which is cheaper than an allocation each. */
const SHORT_BYTES = 1024;
const SLAB_BYTES = 8 * 1024;

/** One end of a pipe within the process. Bytes written at one end arrive at the other in a later turn. */
export class MemoryChannel implements ByteChannel {
  sink: ByteSink = NO_SINK;
  /** The other end, which `pair` sets. */
  #other: MemoryChannel = this;
  /** Bytes from the other end that were not received yet, and the end of the stream. */
  #inbox: (Uint8Array | "end")[] = [];
  #slab = new Uint8Array(0);
  #slabAt = 0;
  #paused = false;
  /** Whether this end has sent the end of the stream, through `end` or `destroy`. */
  #endSent = false;
  #endReceived = false;
  #gone = false;
  readonly #delivery: CoalescedTask;

  private constructor(loop: TaskScheduler) {
    this.#delivery = new CoalescedTask(
      (run) => loop.schedule(run),
      () => this.#deliver(),
    );
  }

  static pair(loop: TaskScheduler): { near: MemoryChannel; far: MemoryChannel } {
    const near = new MemoryChannel(loop);
    const far = new MemoryChannel(loop);
    near.#other = far;
    far.#other = near;
    return { near, far };
  }

  write(bytes: Uint8Array): void {
    if (!this.#endSent) this.#other.#put(this.#copy(bytes));
  }

  /** Copies bytes for the receiver to own. Short copies share an allocation, which is never reused. */
  #copy(bytes: Uint8Array): Uint8Array {
    const { length } = bytes;
    if (length > SHORT_BYTES) return bytes.slice();
    if (this.#slabAt + length > this.#slab.length) {
      this.#slab = new Uint8Array(SLAB_BYTES);
      this.#slabAt = 0;
    }
    const copy = this.#slab.subarray(this.#slabAt, this.#slabAt + length);
    copy.set(bytes);
    this.#slabAt += length;
    return copy;
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#schedule();
  }

  end(): void {
    if (this.#endSent) return;
    this.#endSent = true;
    this.#other.#put("end");
    this.#schedule();
  }

  destroy(): void {
    this.end();
    this.#inbox = [];
    this.#endReceived = true;
    this.#schedule();
  }

  #put(item: Uint8Array | "end"): void {
    if (this.#endReceived) return;
    this.#inbox.push(item);
    this.#schedule();
  }

  #schedule(): void {
    if (!this.#gone) this.#delivery.request();
  }

  #deliver(): void {
    while (!this.#paused) {
      const item = this.#inbox.shift();
      if (item === undefined) break;
      if (item === "end") {
        this.#endReceived = true;
        this.#inbox = [];
        this.sink.ended(null);
      } else {
        this.#other.sink.written();
        this.sink.received(item);
      }
    }
    if (!this.#endSent || !this.#endReceived || this.#gone) return;
    this.#gone = true;
    this.sink.gone();
  }
}
