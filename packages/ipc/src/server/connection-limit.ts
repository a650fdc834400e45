import { type PeerCredentials, ROOT_UID } from "../protocol/connection.ts";

/** Extra open files reserved for root, so that an administrator's tools still work at the limit. */
export const ROOT_RESERVE = 64;

/** A peer that has not finished its handshake. */
export interface PendingConnection {
  /** Whether its user is known, and may connect. */
  readonly isAuthorized: boolean;
  /** Closes this connection at once, to make room for a new client. */
  evict(): void;
}

/**
 * Counts the open files used by the connections of all services. At the limit, unfinished handshakes are evicted,
 * the oldest first. The handshake of an authorized peer is evicted only if no other is left, and only to make room for
 * another authorized peer.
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
      // `#makeRoom` has evicted all peers that are not authorized, so the oldest one is authorized.
      const [oldest] = this.#pending;
      if (oldest === undefined || !pending.isAuthorized) return false;
      this.#evict(oldest);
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
    this.releasePending(pending);
    this.#setCount(client, count);
  }

  /** Releases the files of an established connection that has ended. */
  release(client: object): void {
    this.#setCount(client, 0);
  }

  /** Releases the files of a connection that has ended during its handshake. */
  releasePending(pending: PendingConnection): void {
    this.#setCount(pending, 0);
    this.#pending.delete(pending);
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
    this.releasePending(pending);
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
