import type { ByteSpan } from "@corosync/codec";

/** The result of `ConnectionHandler.accept` that admits a client. Any other result is a negative errno. */
export const ACCEPTED = 0;

/**
 * The values of the flow-control word (spec ipc 5.6). The names say whether clients should send: `off` asks all of them
 * to wait, and `offForBulk` only those that multicast.
 */
export const FlowControl = { open: 0, off: 1, offForBulk: 2 } as const;
export type FlowControlWord = (typeof FlowControl)[keyof typeof FlowControl];

export const ROOT_UID = 0;

/** The process id, user id and group id of a client, as far as the transport can determine them. */
export interface PeerCredentials {
  readonly pid: number;
  readonly uid: number;
  readonly gid: number;
}

/**
 * The server's end of one client connection.
 *
 * `respond` and `event` reserve space for one message in the connection's output buffer. The caller must fill in the
 * message before its next call on this connection, and before returning to the event loop. The transport sends the
 * buffered output once per turn of the event loop.
 */
export interface ServerConnection {
  /** The id of the connection, which is unique among all connections of this process. */
  readonly id: number;
  readonly credentials: PeerCredentials | null;
  /**
   * "libqb" if the client uses one of C Corosync's client libraries, which receive lists into arrays of a fixed size.
   * Absent for other clients.
   */
  readonly clientLibrary?: "libqb";
  /**
   * False once the connection is closed. `respond` and `event` then return a scratch buffer whose content is discarded.
   */
  readonly open: boolean;
  /** The connection's statistics, if the transport keeps any. */
  readonly counters?: ConnectionCounters;
  /**
   * Reserves space for a response, and returns the bytes for the caller to fill in. `length` includes the 24-byte
   * header, which is initialized with zeros.
   */
  respond(length: number): ByteSpan;
  /**
   * Reserves space for an event, and returns the bytes for the caller to fill in. `length` includes the 24-byte header,
   * which is initialized with zeros.
   */
  event(length: number): ByteSpan;
  /** Disconnects the client, and logs `reason`. The handler's `connectionClosed` is called afterwards. */
  close(reason: string): void;
}

/**
 * The result of `ConnectionHandler.request`:
 *
 * - `done`: the request was handled.
 * - `later`: the request cannot be handled yet, for example because the ring's send queue is full. The transport keeps
 *   the request and reads nothing more from this client. After `TransportServer.resume`, it passes the request to the
 *   handler again.
 */
export type RequestOutcome = "done" | "later";

/** The callbacks through which a transport passes the connections and requests of clients to a service. */
export interface ConnectionHandler {
  /**
   * Called to decide whether a client may connect. Returns 0 to accept the client, or a negative errno, which is sent
   * to the client as the reason for the refusal (spec ipc 3.4).
   *
   * When the connection limit is reached, the transport also calls this method for clients that have not finished their
   * handshake, to choose which of them to disconnect.
   */
  accept(credentials: PeerCredentials | null): number;
  /** Called when a client has been accepted. */
  connectionOpened(connection: ServerConnection): void;
  /**
   * Called for each request of a client. The bytes of `request` are valid only during the call. The transport has
   * already checked the header: the id is not negative, and the size field equals the length of the request.
   */
  request(connection: ServerConnection, request: ByteSpan): RequestOutcome;
  /** Called when a connection has closed. The handler receives no further requests from that connection. */
  connectionClosed(connection: ServerConnection): void;
}

/** The server end of a transport for one service name. */
export interface TransportServer {
  /**
   * Sets the flow control state that the server announces to its clients (spec ipc 5.6): 0 lets all clients send, 1
   * asks all clients to wait, and 2 asks only clients that multicast to wait.
   *
   * The state is only advice. Requests still reach the handler, because only the handler knows whether a request has to
   * wait.
   */
  setFlowControl(word: FlowControlWord): void;
  /**
   * Scales the limits `requestsPerTurn` and `bytesPerTurn` by `share`, which must be greater than 0 and at most 1. A
   * service uses this method to read less from its clients as its send queue fills (spec services-cpg-sam 1.7).
   */
  setTurnShare(share: number): void;
  /** Retries the requests for which the handler has returned "later". */
  resume(): void;
  /** Disconnects every client and stops listening. */
  close(): Promise<void>;
}

/** Makes sure that requests without a response are not lost when the client's process ends. */
export interface Outbox {
  /**
   * Resolves when all requests that were sent so far have left this process. The server then handles those requests
   * even if this process is killed. Rejects if the connection ends first.
   */
  flushed(): Promise<void>;
  /**
   * Makes `process.exit()` and an uncaught exception wait until the requests that were sent so far have left this
   * process. If the server reads nothing for `stallTimeoutMs`, the process prints a warning and exits.
   */
  flushAtExit(): void;
}

/** The client's end of a connection to a service. */
export interface ClientConnection {
  /** Length of the longest message in either direction, in bytes. */
  readonly maxMessageBytes: number;
  /**
   * The flow control state that the server last announced (spec ipc 5.6): 0 lets all clients send, 1 asks all clients
   * to wait, and 2 asks only clients that multicast to wait. While the state is not 0, requests that must be sent to
   * the cluster are accepted but delayed.
   */
  readonly flowControl: number;
  /**
   * Sends a request, and resolves with a copy of the response. A caller may send further requests without waiting; the
   * responses arrive in the order of the requests.
   */
  request(bytes: Uint8Array): Promise<Uint8Array>;
  /**
   * Reserves `length` bytes for a request that has no response, and returns them. The caller must fill in the bytes
   * before its next call on this connection. The request is sent at the end of the current turn of the event loop.
   */
  send(length: number): ByteSpan;
  /** Tracks the requests of `send`. Absent if the server is in this process, and therefore ends with it. */
  readonly outbox?: Outbox | undefined;
  /** The number of bytes of requests that have been queued, but that the server has not taken yet. */
  readonly pendingBytes: number;
  /** Resolves when `pendingBytes` is at most the limit `lowWaterBytes`. Rejects if the connection closes first. */
  drained(): Promise<void>;
  /**
   * Called for each event that the server sends, in order. The bytes of `event` are valid only during the call. Set
   * this callback once, before the server can send any event.
   */
  onEvent: ((event: ByteSpan) => void) | null;
  /**
   * Stops the calls of `onEvent` until `resume` is called. As far as possible, new events remain queued at the server.
   * Responses still arrive: the client buffers the events that precede a response, and the events that arrive while
   * `drained` is pending.
   */
  pause(): void;
  /** Resumes the delivery of events after `pause`. */
  resume(): void;
  /** False once the connection has failed or is closing. It then refuses requests without sending them. */
  readonly isOpen: boolean;
  /**
   * Resolves when the connection has ended: with null after `close`, otherwise with the error. After a failure, it
   * resolves before the pending requests are rejected.
   */
  readonly closed: Promise<Error | null>;
  /**
   * Sends the pending data, and disconnects once the server has read it. `closed` then resolves with null.
   * @param lastRequest a final request to send, whose response is awaited before disconnecting. If this argument is a
   *   promise, other requests can still be sent until it resolves. The connection is aborted if it makes no progress
   *   for `stallTimeoutMs` (30 s by default).
   */
  close(lastRequest?: Uint8Array | Promise<Uint8Array>): Promise<void>;
}

/** Counters of one client connection, for statistics (spec quorum 5.2, `stats.ipcs`). */
export interface ConnectionCounters {
  requests: number;
  responses: number;
  events: number;
  /** The number of requests that the service did not recognize. */
  invalidRequests: number;
  /** How often a request was deferred because the ring's send queue was full. */
  deferred: number;
  /** The number of events that are queued or in transit, and that the client may not have received yet. */
  eventsWaiting: number;
  /** The number of events that the client has received. */
  eventsDelivered: number;
  /**
   * The connection's current flow control state: 0 if the client may send, and 1 or 2 if it is asked to wait.
   * `flowControlCount` counts how often the state was set to 1 or 2.
   */
  flowControl: number;
  flowControlCount: number;
}

/** Returns new counters, all zero. */
export function newConnectionCounters(): ConnectionCounters {
  return {
    requests: 0,
    responses: 0,
    events: 0,
    invalidRequests: 0,
    deferred: 0,
    eventsWaiting: 0,
    eventsDelivered: 0,
    flowControl: FlowControl.open,
    flowControlCount: 0,
  };
}
