import { NOT_NEGATIVE, NUMBER, type OptionSchemas, POSITIVE } from "@corosync/support";

/** Limits on the resources that the clients of one service may use. */
export interface ServerLimits {
  /**
   * The maximum length of a message in bytes, including its header. A client may request a lower limit. Defaults to 1
   * MiB.
   */
  readonly maxMessageBytes: number;
  /**
   * The maximum number of simultaneous connections, including unfinished handshakes. Ignored if the server uses a
   * shared `ConnectionLimit`. Defaults to 1024.
   */
  readonly connections: number;
  /**
   * The maximum number of bytes of events that may be queued for all clients together. At the limit, the client with
   * the longest queue is disconnected. Ignored if the server uses a shared `BacklogLimit`. Defaults to 512 MiB.
   */
  readonly queuedBytes: number;
  /**
   * The maximum number of requests that the server handles for one client in one turn of the event loop. Defaults to
   * 512.
   */
  readonly requestsPerTurn: number;
  /**
   * The number of request bytes after which the server stops handling a client's requests until the next turn of the
   * event loop. Defaults to 256 KiB.
   */
  readonly bytesPerTurn: number;
  /**
   * How long a client may take to complete the handshake before it is disconnected, in milliseconds. Defaults to 10000.
   */
  readonly handshakeTimeoutMs: number;
  /** How long a closed connection may take to send its remaining data, in milliseconds. Defaults to 1000. */
  readonly lingerMs: number;
}

export const SERVER_LIMITS: OptionSchemas<ServerLimits> = {
  maxMessageBytes: POSITIVE,
  connections: NUMBER,
  queuedBytes: POSITIVE,
  requestsPerTurn: POSITIVE,
  bytesPerTurn: POSITIVE,
  handshakeTimeoutMs: NOT_NEGATIVE,
  lingerMs: NOT_NEGATIVE,
};

export const DEFAULT_SERVER_LIMITS: ServerLimits = {
  maxMessageBytes: 1024 * 1024,
  connections: 1024,
  queuedBytes: 512 * 1024 * 1024,
  requestsPerTurn: 512,
  bytesPerTurn: 256 * 1024,
  handshakeTimeoutMs: 10_000,
  lingerMs: 1000,
};
