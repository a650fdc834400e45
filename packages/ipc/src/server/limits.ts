import type { PeerCredentials } from "../protocol/connection.ts";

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
  readonly helloTimeoutMs: number;
  /** How long a closed connection may take to send the rest of its data, in ms. Default 1 s. */
  readonly lingerMs: number;
}

export const DEFAULT_SERVER_LIMITS: ServerLimits = {
  maxMessageBytes: 1024 * 1024,
  connections: 1024,
  queuedBytes: 512 * 1024 * 1024,
  requestsPerTurn: 512,
  bytesPerTurn: 256 * 1024,
  helloTimeoutMs: 10_000,
  lingerMs: 1000,
};

/** Extra open files reserved for root, so that an administrator's tools still work at the limit. */
export const ROOT_RESERVE = 64;
export const ROOT_UID = 0;

/** A peer that has not finished its handshake. */
export interface PendingConnection {
  /** Whether its user is known, and may connect. */
  readonly isAuthorized: boolean;
  /** Closes this connection at once, to make room for a new client. */
  evict(): void;
}

/**
 * Counts the open files used by the connections of all services. At the limit, unfinished handshakes are evicted,
 * the oldest first. That of an authorized peer goes last, and only for another such peer.
 */
export class ConnectionLimit {
  readonly #limit: number;
  /** The number of open files of each connection. */
  readonly #takenBy = new Map<object, number>();
  #takenCount = 0;
  readonly #pending = new Set<PendingConnection>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** The total number of open files. */
  get taken(): number {
    return this.#takenCount;
  }

  /**
   * Counts the socket of a new connection.
   * @returns false when the limit is reached and no pending connection can be evicted
   */
  take(pending: PendingConnection, credentials: PeerCredentials | null): boolean {
    if (!this.#makeRoom(pending, 1, credentials)) {
      const [longest] = this.#pending;
      if (longest === undefined || !pending.isAuthorized) return false;
      this.#evict(longest);
    }
    this.#setCount(pending, 1);
    this.#pending.add(pending);
    return true;
  }

  /**
   * Counts further files of a connection.
   * @returns false when they would exceed the limit
   */
  takeMore(pending: PendingConnection, count: number, credentials: PeerCredentials | null): boolean {
    if (!this.#makeRoom(pending, count, credentials)) return false;
    const previous = this.#takenBy.get(pending) ?? 0;
    this.#setCount(pending, previous + count);
    return true;
  }

  /** Transfers a pending connection's files to `client` when the handshake has finished. */
  establish(pending: PendingConnection, client: object): void {
    const count = this.#takenBy.get(pending) ?? 1;
    this.release(pending);
    this.#setCount(client, count);
  }

  /** Releases the files of a connection that has ended. */
  release(peer: PendingConnection | object): void {
    this.#setCount(peer, 0);
    this.#pending.delete(peer as PendingConnection);
  }

  /** Evicts peers that are not authorized until `count` more files fit. Returns whether they do. */
  #makeRoom(pending: PendingConnection, count: number, credentials: PeerCredentials | null): boolean {
    const fits = () => this.#takenCount + count <= this.#limitFor(credentials);
    for (const other of this.#pending) {
      if (fits()) break;
      if (other !== pending && !other.isAuthorized) this.#evict(other);
    }
    return fits();
  }

  #evict(pending: PendingConnection): void {
    this.release(pending);
    pending.evict();
  }

  #limitFor(credentials: PeerCredentials | null): number {
    return credentials?.uid === ROOT_UID ? this.#limit + ROOT_RESERVE : this.#limit;
  }

  #setCount(peer: object, count: number): void {
    this.#takenCount += count - (this.#takenBy.get(peer) ?? 0);
    if (count === 0) this.#takenBy.delete(peer);
    else this.#takenBy.set(peer, count);
  }
}
