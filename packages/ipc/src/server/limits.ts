/** Limits on the resources that the clients of one service may use. */
export interface ServerLimits {
  /** Longest message, header included, in bytes; clients may ask for less. Default 1 MiB. */
  readonly maxMessageBytes: number;
  /**
   * The most connections at a time, including those in the handshake. Ignored with a shared `ConnectionLimit`. Default
   * 1024.
   */
  readonly connections: number;
  /**
   * The most bytes of events that may be queued for all clients together. At the limit, the client with the longest
   * queue is disconnected. Ignored with a shared `BacklogLimit`. Default 512 MiB.
   */
  readonly queuedBytes: number;
  /** The most requests that are handled per client in one turn of the event loop. Default 512. */
  readonly requestsPerTurn: number;
  /** Bytes of requests after which a client's turn is over. Default 256 KiB. */
  readonly bytesPerTurn: number;
  /** How long a peer may take to complete the handshake, in ms. Default 10 s. */
  readonly handshakeTimeoutMs: number;
  /** How long a closed connection may take to send the rest of its data, in ms. Default 1 s. */
  readonly lingerMs: number;
}

export const DEFAULT_SERVER_LIMITS: ServerLimits = {
  maxMessageBytes: 1024 * 1024,
  connections: 1024,
  queuedBytes: 512 * 1024 * 1024,
  requestsPerTurn: 512,
  bytesPerTurn: 256 * 1024,
  handshakeTimeoutMs: 10_000,
  lingerMs: 1000,
};
