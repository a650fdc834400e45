import type { ByteSpan } from "@corosync/codec";
import { unreadableStamp, writeStamp } from "@corosync/codec/internal";
import { requestHeader, responseHeader, type ServiceEngine } from "@corosync/engine";
import { answer, reserveResponse, STAMP_AT } from "@corosync/engine/internal";
import type {
  ConnectionHandler,
  PeerCredentials,
  RequestOutcome,
  ServerConnection,
  TransportServer,
} from "@corosync/ipc";
import { Errno, FlowControl, type FlowControlWord } from "@corosync/ipc/internal";

/** Observes the clients of all services, for statistics. */
export interface ClientObserver {
  /** Called when a client's connection to a service has been accepted. */
  opened(service: ServiceEngine, connection: ServerConnection): void;
  /** Called when a client has disconnected, after the service has been notified. */
  closed(service: ServiceEngine, connection: ServerConnection): void;
}

/** The id of the response to a request that the service does not know. */
const REFUSAL_ID = 0;

export interface EndpointEnvironment {
  /** Whether the services are synchronizing or the send queue is full. */
  isRingBusy(): boolean;
  /** Returns `ACCEPTED`, or a negative errno. */
  accept(credentials: PeerCredentials | null): number;
  /** A request found no room on the ring and waits for `offerAgain`. */
  requestWaits(): void;
  readonly clients: ClientObserver | null;
}

/** The clients of one service, over all its transports. */
export class ServiceEndpoint implements ConnectionHandler {
  readonly #servers: TransportServer[] = [];
  /** Open connections, oldest first. */
  readonly #connections = new Set<ServerConnection>();
  #word: FlowControlWord = FlowControl.open;
  #turnShare = 1;
  #closed = false;

  constructor(
    /** The name that clients connect to. */
    readonly name: string,
    readonly engine: ServiceEngine,
    readonly environment: EndpointEnvironment,
  ) {}

  attach(server: TransportServer): void {
    this.#servers.push(server);
    server.setFlowControl(this.#word);
    server.setTurnShare(this.#turnShare);
  }

  accept(credentials: PeerCredentials | null): number {
    return this.#closed ? -Errno.ENOSYS : this.environment.accept(credentials);
  }

  connectionOpened(connection: ServerConnection): void {
    if (this.#closed) return;
    this.#connections.add(connection);
    this.engine.connectionOpened?.(connection);
    this.environment.clients?.opened(this.engine, connection);
  }

  request(connection: ServerConnection, request: ByteSpan): RequestOutcome {
    const formats = this.engine.requestFormats ?? this.engine.formats;
    const id = request.i32(requestHeader.at.id);
    const handler = this.engine.requests[id];
    if (handler && formats && unreadableStamp(request.bytes, request.offset + STAMP_AT, formats)) {
      // The stamp tells a newer client which format to use instead.
      const { bytes, offset } = reserveResponse(connection, id, "CS_ERR_VERSION", responseHeader.size);
      writeStamp(bytes, offset + STAMP_AT, formats);
      return "done";
    }
    if (handler === undefined || this.#closed) {
      refuse(connection);
      return "done";
    }
    // This is the only place where the state of the ring holds a request back, so one that needs no ring is answered in
    // every state. Nothing is refused because the ring is busy: the request waits (spec ipc 8.1, "loss window").
    if (handler.flowControl && this.environment.isRingBusy()) return "later";
    const outcome = handler.handle(connection, request);
    if (outcome === "later") this.environment.requestWaits();
    return outcome;
  }

  connectionClosed(connection: ServerConnection): void {
    const wasOpen = this.#connections.delete(connection);
    if (!wasOpen) return;
    this.engine.connectionClosed?.(connection);
    this.environment.clients?.closed(this.engine, connection);
  }

  setFlowControl(word: FlowControlWord): void {
    if (word === this.#word) return;
    this.#word = word;
    for (const server of this.#servers) server.setFlowControl(word);
  }

  /** How much of a turn each client gets. */
  setTurnShare(share: number): void {
    if (share === this.#turnShare) return;
    this.#turnShare = share;
    for (const server of this.#servers) server.setTurnShare(share);
  }

  /** Makes the transports offer the deferred requests again. */
  offerAgain(): void {
    for (const server of this.#servers) server.resume();
  }

  /** Closes all connections. The engine is notified at once, newest connection first (spec services-cpg-sam 1.2). */
  close(): Promise<unknown> {
    this.#closed = true;
    for (const connection of [...this.#connections].reverse()) this.connectionClosed(connection);
    return Promise.all(this.#servers.map((server) => server.close()));
  }
}

/** Answers a request that the service does not know with a bare header. */
function refuse(connection: ServerConnection): void {
  if (connection.counters !== undefined) connection.counters.invalidRequests++;
  answer(connection, REFUSAL_ID, "CS_ERR_INVALID_PARAM");
}
