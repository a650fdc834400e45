import { ByteSpan } from "@corosync/codec";
import { InvariantError } from "@corosync/support";
import type { ByteChannel, ByteSink, PauseReason, TaskScheduler } from "../protocol/byte-channel.ts";
import {
  type ConnectionHandler,
  FlowControl,
  newConnectionCounters,
  type PeerCredentials,
  type ServerConnection,
} from "../protocol/connection.ts";
import {
  FLOW_CONTROL_BYTES,
  FRAME_HEADER_BYTES,
  FrameType,
  frameTypeName,
  ProtocolError,
} from "../protocol/frame.ts";
import { FrameReader } from "../protocol/frame-reader.ts";
import {
  checkMessage,
  DISCONNECT_ID,
  MessageHeader,
  REQUEST_HEADER_BYTES,
  RESPONSE_HEADER_BYTES,
} from "../protocol/message.ts";
import type { ChunkPool } from "../protocol/output-buffer.ts";
import { Timer } from "../protocol/scheduling.ts";
import type { BacklogLimit, Reader } from "./backlog-limit.ts";
import { RequestThrottle } from "./request-throttle.ts";
import { type Output, outputTo } from "./split-output.ts";

/**
 * - `open`: requests are handled, and output is sent.
 * - `draining`: the client has disconnected, but the requests that it has sent are still handled.
 * - `closing`: in the next turn the buffered output is sent, and the client is disconnected.
 * - `aborting`: in the next turn the buffered output is discarded, and the client is disconnected.
 * - `closed`: the handler has been notified. The channel may still be sending the rest of the output.
 */
type State = "open" | "draining" | "closing" | "aborting" | "closed";

/** The size of a client's event queue above which `RequestThrottle` delays its requests. */
const THROTTLE_BYTES = 32 * 1024 * 1024;

/** A client that has been accepted. */
export interface AcceptedClient {
  readonly id: number;
  readonly credentials: PeerCredentials | null;
  readonly maxMessageBytes: number;
  readonly clientLibrary?: "libqb";
}

/** The server of a service, as its connections use it. */
interface Server {
  readonly handler: ConnectionHandler;
  readonly loop: TaskScheduler;
  readonly limits: {
    readonly requestsPerTurn: number;
    readonly bytesPerTurn: number;
    readonly lingerMs: number;
  };
  logClientError(text: string): void;
  readonly pool: ChunkPool;
  readonly backlogLimit: BacklogLimit;
  readonly turnShare: number;
  wake(connection: AcceptedConnection): void;
  defer(connection: AcceptedConnection): void;
  notifyClosed(connection: AcceptedConnection): void;
  forgetConnection(connection: AcceptedConnection): void;
}

/** The executive's end of one client connection. */
export class AcceptedConnection implements ServerConnection, ByteSink, Reader {
  readonly id: number;
  readonly credentials: PeerCredentials | null;
  /** `declare` keeps the property absent, rather than undefined, for the other clients. */
  declare readonly clientLibrary?: "libqb";
  readonly counters = newConnectionCounters();
  readonly #server: Server;
  readonly #channel: ByteChannel;
  readonly #maxMessageBytes: number;
  readonly #reader: FrameReader;
  readonly #output: Output;
  #state: State = "open";
  #channelGone = false;
  /** Whether the handler answered `later` and has not been asked again. */
  #deferred = false;
  #pause: PauseReason | null = null;
  readonly #throttle: RequestThrottle;
  #turnScheduled = false;
  /** Whether `received` is handling requests, and will then either send the output or schedule a turn. */
  #mayRespondAtOnce = false;
  /** The current flow-control word, and the one that was last sent to the client. */
  #flowControl: number = FlowControl.open;
  #sentFlowControl: number = FlowControl.open;
  /** What the client may still use in this turn. */
  #requestsLeft: number;
  #bytesLeft: number;
  readonly #lingerTimer: Timer;

  constructor(server: Server, channel: ByteChannel, client: AcceptedClient) {
    this.id = client.id;
    this.credentials = client.credentials;
    if (client.clientLibrary !== undefined) this.clientLibrary = client.clientLibrary;
    this.#server = server;
    this.#channel = channel;
    this.#maxMessageBytes = client.maxMessageBytes;
    this.#reader = new FrameReader(client.maxMessageBytes);
    this.#output = outputTo(channel, server.pool, server.backlogLimit);
    const throttleBytes = Math.min(THROTTLE_BYTES, server.backlogLimit.limitBytes / 2);
    this.#throttle = new RequestThrottle(throttleBytes, server.loop, () => this.wake());
    this.#lingerTimer = new Timer(server.loop);
    this.#requestsLeft = server.limits.requestsPerTurn;
    this.#bytesLeft = server.limits.bytesPerTurn;
  }

  /** Bytes that wait for the client or are on their way to it. */
  get pendingBytes(): number {
    return this.#output.pendingBytes;
  }

  /** Disconnects a client that does not read, and discards its queued output at once. */
  disconnect(reason: string): void {
    this.#output.drop();
    this.#abort(reason);
  }

  get open(): boolean {
    return this.#state === "open";
  }

  respond(length: number): ByteSpan {
    this.counters.responses++;
    return this.#reserve(FrameType.response, length);
  }

  event(length: number): ByteSpan {
    this.counters.events++;
    this.counters.eventsWaiting++;
    return this.#reserve(FrameType.event, length);
  }

  close(reason: string): void {
    if (this.#state !== "open") return;
    this.#server.logClientError(`client ${this.id} disconnected: ${reason}`);
    this.shutDown();
  }

  /** Sends the buffered output and disconnects, without logging. */
  shutDown(): void {
    if (this.#state === "draining") this.#finish();
    if (this.#state !== "open") return;
    this.#state = "closing";
    this.wake();
  }

  /** Sends the client the flow-control word (spec ipc 5.6) in its next turn, if it differs from the last one sent. */
  setFlowControl(word: number): void {
    this.#flowControl = word;
    this.counters.flowControl = word;
    if (word !== FlowControl.open) this.counters.flowControlCount++;
    this.wake();
  }

  /** Offers a deferred request to the handler again in the next turn. */
  retryDeferred(): void {
    this.#deferred = false;
    this.wake();
  }

  /** Schedules a turn for this connection. */
  wake(): void {
    if (this.#turnScheduled || this.#mayRespondAtOnce) return;
    this.#turnScheduled = true;
    this.#server.wake(this);
  }

  /** Handles as many requests as one turn of the event loop allows, and sends the buffered output. */
  turn(): void {
    this.#turnScheduled = false;
    const { limits, turnShare } = this.#server;
    this.#requestsLeft = limits.requestsPerTurn * turnShare;
    this.#bytesLeft = limits.bytesPerTurn * turnShare;
    if (this.#handlesRequests) this.#work();
    if (this.#state === "closing" || this.#state === "aborting") this.#finish();
    else if (this.#state === "open") this.#flush();
  }

  received(bytes: Uint8Array): void {
    if (this.#state !== "open") return;
    this.#reader.push(bytes);
    const { loop } = this.#server;
    this.#mayRespondAtOnce = loop.isIdle?.() === true;
    this.#work();
    this.#mayRespondAtOnce = false;
    // A response must not overtake the events that its request caused on other connections, even of other services.
    if (this.open && this.#pause === null && loop.isIdle?.()) this.#flush();
    else this.wake();
  }

  written(): void {
    if (this.#state !== "open") return;
    this.#output.written();
    this.#throttle.outputRead();
    if (this.#output.pendingBytes === 0) this.#countEventsAsDelivered();
    if (this.#output.queuedBytes > 0) this.wake();
  }

  ended(error: Error | null): void {
    if (this.#state !== "open") return;
    if (error instanceof ProtocolError) {
      this.#abort(error.message);
      return;
    }
    this.#state = "draining";
    this.#output.drop();
    this.wake();
  }

  gone(): void {
    this.ended(null);
    this.#channelGone = true;
    this.#forgetIfDone();
  }

  get #handlesRequests(): boolean {
    return this.#state === "open" || this.#state === "draining";
  }

  #flush(): void {
    const flowControl = this.#flowControl;
    if (flowControl !== this.#sentFlowControl) {
      this.#sentFlowControl = flowControl;
      this.#output.reserve(FrameType.flowControl, FLOW_CONTROL_BYTES).setU32(0, flowControl);
    }
    this.#output.flush();
  }

  #reserve(type: FrameType, length: number): ByteSpan {
    if (length < RESPONSE_HEADER_BYTES)
      throw new RangeError(`a ${frameTypeName(type)} of ${length} bytes is shorter than its header`);
    if (this.open && length > this.#maxMessageBytes)
      this.#abort(
        `message of ${length} bytes exceeds the connection's limit of ${this.#maxMessageBytes} bytes`,
      );
    if (this.open) this.#server.backlogLimit.makeRoom(FRAME_HEADER_BYTES + length);
    // Making room may have disconnected this very client.
    if (!this.open) return new ByteSpan(new Uint8Array(length));
    this.wake();
    return this.#output.reserve(type, length);
  }

  /** Writes are not tracked per event, so events count as delivered only when the whole output has been sent. */
  #countEventsAsDelivered(): void {
    const { counters } = this;
    counters.eventsDelivered += counters.eventsWaiting;
    counters.eventsWaiting = 0;
  }

  /** Handles what has been received, as far as flow control and this turn's share allow. */
  #work(): void {
    let pause: PauseReason | null = null;
    try {
      pause = this.#handleRequests();
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      this.#abort(error instanceof Error ? error.message : String(error));
    }
    if (!this.#handlesRequests) return;
    if (pause === null && this.#state === "draining") {
      this.#finish();
      return;
    }
    this.#setPause(pause);
    if (pause === "yielding") this.wake();
  }

  /** @returns why requests remain, or null if none do */
  #handleRequests(): PauseReason | null {
    const server = this.#server;
    const reader = this.#reader;
    while (reader.peek()) {
      if (this.#deferred) return "blocked";
      if (this.#throttle.holdIfBacklogged(this.#output.pendingBytes)) return "blocked";
      if (this.#requestsLeft <= 0 || this.#bytesLeft <= 0) return "yielding";
      const request = reader.body;
      this.#checkRequest(reader.type, request);
      const outcome = server.handler.request(this, request);
      if (outcome === "later") {
        this.#deferred = true;
        server.defer(this);
        this.counters.deferred++;
        return "blocked";
      }
      this.counters.requests++;
      this.#requestsLeft--;
      this.#bytesLeft -= request.length;
      reader.advance();
      if (!this.#handlesRequests) return null;
    }
    return null;
  }

  #checkRequest(type: FrameType, request: ByteSpan): void {
    if (type !== FrameType.request)
      throw new ProtocolError(`unexpected ${frameTypeName(type)} frame from a client`);
    checkMessage("request", request, REQUEST_HEADER_BYTES);
    const id = request.i32(MessageHeader.idAt);
    if (id === DISCONNECT_ID) throw new ProtocolError("the client asked to be disconnected");
    if (id < 0) throw new ProtocolError(`request has the reserved id ${id}`);
  }

  /** Logs the reason and disconnects a client that broke the rules or whose handler failed. */
  #abort(reason: string): void {
    if (!this.#handlesRequests) return;
    this.#server.logClientError(`client ${this.id} disconnected: ${reason}`);
    this.#state = "aborting";
    this.wake();
  }

  #setPause(pause: PauseReason | null): void {
    if (this.#pause === pause) return;
    this.#pause = pause;
    if (pause === null) this.#channel.resume();
    else this.#channel.pause(pause);
  }

  #finish(): void {
    const isAborted = this.#state === "aborting";
    if (this.#state === "closing") this.#output.flushAll();
    this.#state = "closed";
    this.#throttle.end();
    this.#output.drop();
    if (isAborted) this.#channel.destroy();
    else {
      this.#channel.end();
      this.#setPause(null);
    }
    this.#server.notifyClosed(this);
    if (!this.#channelGone)
      this.#lingerTimer.start(this.#server.limits.lingerMs, () => this.#channel.destroy());
    this.#forgetIfDone();
  }

  #forgetIfDone(): void {
    if (this.#state !== "closed" || !this.#channelGone) return;
    this.#lingerTimer.cancel();
    this.#server.forgetConnection(this);
  }
}
