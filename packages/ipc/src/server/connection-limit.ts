import { type PeerCredentials, ROOT_UID } from "../protocol/connection.ts";

/** Extra open files reserved for root, so that an administrator's tools still work at the limit. */
export const ROOT_RESERVE = 64;

/** A connection whose client has not finished its handshake. */
export interface PendingConnection {
  /** True if the client's user is known and is allowed to connect. */
  readonly isAuthorized: boolean;
  /** Closes this connection at once, to make room for a new client. */
  evict(): void;
}

/**
 * Limits the number of open files that the client connections of all services use.
 *
 * At the limit, connections that have not finished their handshake are closed to make room, oldest first. The handshake
 * of an authorized client is closed only if no unauthorized handshake is left, and only to make room for another
 * authorized client.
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

  /** The number of open files that all connections currently use. */
  get taken(): number {
    return this.#takenCount;
  }

  /**
   * Counts the socket of a new connection towards the limit.
   * @returns false if the limit is reached, and no unfinished handshake can be closed to make room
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
   * Counts `count` additional open files of a connection towards the limit.
   * @returns false if the files would exceed the limit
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
