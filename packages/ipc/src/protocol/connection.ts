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

/** The process at the other end, as far as the transport can know. */
export interface PeerCredentials {
  readonly pid: number;
  readonly uid: number;
  readonly gid: number;
}

/**
 * The executive's end of one client connection. `respond` and `event` reserve the bytes of one message in the
 * connection's output. The caller must fill them before it returns to the event loop and before its next call on this
 * connection. The transport sends the buffered output once per turn.
 */
export interface ServerConnection {
  /** Unique among all connections of the process. */
  readonly id: number;
  readonly credentials: PeerCredentials | null;
  /** `libqb` when the client is one of the C libraries, whose arrays have fixed sizes; else absent. */
  readonly clientLibrary?: "libqb";
  /** False once closed; `respond` and `event` then hand out scratch bytes that go nowhere. */
  readonly open: boolean;
  /** The connection's statistics, if the transport keeps any. */
  readonly counters?: ConnectionCounters;
  /** Reserves a response of `length` bytes (24-byte header included), zero-filled up to byte 24. */
  respond(length: number): ByteSpan;
  /** Reserves an event of `length` bytes (24-byte header included), zero-filled up to byte 24. */
  event(length: number): ByteSpan;
  /** Disconnects the client; `reason` goes to the log. `connectionClosed` follows. */
  close(reason: string): void;
}

/**
 * The result of a request. `done`: it was handled. `later`: the ring has no room for it. The transport then keeps the
 * request, reads nothing more from this client, and offers the request again after `resume`.
 */
export type RequestOutcome = "done" | "later";

/** Handles the clients of a service. A transport calls it. */
export interface ConnectionHandler {
  /**
   * Returns 0 to accept a client, or a negative errno that is sent to it as a refusal (spec ipc 3.4). At the connection
   * limit it is also asked about unfinished handshakes, to choose which to close.
   */
  accept(credentials: PeerCredentials | null): number;
  /** A client was accepted. */
  connectionOpened(connection: ServerConnection): void;
  /** Handles a request, which is valid only during the call. Its header was checked: id >= 0, size equals length. */
  request(connection: ServerConnection, request: ByteSpan): RequestOutcome;
  /** The connection is gone; nothing more comes from it. */
  connectionClosed(connection: ServerConnection): void;
}

/** The server end of a transport for one service name. */
export interface TransportServer {
  /**
   * Sets the flow-control word of spec ipc 5.6 (0 open, 1 off, 2 off for bulk senders). It is advice to the clients:
   * their requests still reach the handler, which alone knows whether one has to wait.
   */
  setFlowControl(word: FlowControlWord): void;
  /**
   * Scales the number of requests and bytes handled per client and turn by `share`, above 0 and up to 1. This lets a
   * service read less as its send queue fills (spec services-cpg-sam 1.7).
   */
  setTurnShare(share: number): void;
  /** Offers the deferred requests to the handler again. */
  resume(): void;
  /** Disconnects every client and stops listening. */
  close(): Promise<void>;
}

/** The client's end of one connection. */
export interface ClientConnection {
  /** Length of the longest message in either direction, in bytes. */
  readonly maxMessageBytes: number;
  /**
   * The latest flow-control word from the server (spec ipc 5.6): 0 open, 1 off, 2 off for bulk senders. While it is not
   * 0, requests that need the ring are accepted but delayed.
   */
  readonly flowControl: number;
  /** Sends a request and resolves with a copy of the response. Requests may be pipelined; responses keep the order. */
  request(bytes: Uint8Array): Promise<Uint8Array>;
  /**
   * Reserves `length` bytes for a request without a response. Fill them before the next call; they are sent
   * at the end of the turn.
   */
  send(length: number): ByteSpan;
  /** Bytes handed to `send` that the other end has not taken yet. */
  readonly pendingBytes: number;
  /** Resolves when `pendingBytes` has fallen below the low-water mark. Rejects when the connection closes. */
  drained(): Promise<void>;
  /** Called for each event, in order. The span is valid only during the call. Set it once, before events are due. */
  onEvent: ((event: ByteSpan) => void) | null;
  /**
   * Stops the delivery of events, which then wait at the server as far as possible. Responses still arrive. Events that
   * precede a response, or that arrive while `drained` is pending, are buffered here.
   */
  pause(): void;
  /** Resumes the delivery of events after `pause`. */
  resume(): void;
  /** Resolves when the connection has ended: with null after `close`, otherwise with the error. */
  readonly closed: Promise<Error | null>;
  /**
   * Sends the pending data and disconnects once the server has read it. `closed` then resolves with null.
   * @param lastRequest a request to send and await first. If it is a promise, others can be sent until it resolves. The
   *   connection is aborted after a period of `stallTimeoutMs` (30 s by default) without progress.
   */
  close(lastRequest?: Uint8Array | Promise<Uint8Array>): Promise<void>;
}

/** Counters of one client connection, for statistics (spec quorum 5.2, `stats.ipcs`). */
export interface ConnectionCounters {
  requests: number;
  responses: number;
  events: number;
  /** Requests that the service does not know. */
  invalidRequests: number;
  /** How often a request was deferred because the ring's send queue was full. */
  deferred: number;
  /** Events that the client may not have received yet. */
  eventsWaiting: number;
  /** Events that the client has received. */
  eventsDelivered: number;
  /** The flow-control word, and how often it was set. */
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
