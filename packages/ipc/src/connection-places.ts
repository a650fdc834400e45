import type { PeerCredentials } from "./connection.ts";

/** Extra places reserved for root, so that an administrator's tools still work when all other places are taken. */
export const ROOT_PLACES = 64;
const ROOT_UID = 0;

/** A peer that has not finished its handshake. */
export interface Stranger {
  /** Closes this connection at once, to make room for a new client. */
  makeRoom(): void;
}

/**
 * Counts the open files used by the connections of all services. Each file takes one place. When all places are taken,
 * a new client replaces the one that has waited longest without finishing its handshake.
 */
export class ConnectionPlaces {
  readonly #limit: number;
  /** The number of places of each connection. */
  readonly #takenBy = new Map<object, number>();
  #takenCount = 0;
  readonly #strangers = new Set<Stranger>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** The total number of places in use. */
  get taken(): number {
    return this.#takenCount;
  }

  /**
   * Takes a place for a new connection.
   * @returns false when there is none
   */
  take(stranger: Stranger, credentials: PeerCredentials | null): boolean {
    if (this.#takenCount >= this.#limitFor(credentials)) {
      const [longest] = this.#strangers;
      if (longest === undefined) return false;
      this.leave(longest);
      longest.makeRoom();
    }
    this.#give(stranger, 1);
    this.#strangers.add(stranger);
    return true;
  }

  /**
   * Takes further places for a connection that needs more than one.
   * @returns false when there are too few
   */
  takeMore(stranger: Stranger, count: number, credentials: PeerCredentials | null): boolean {
    if (this.#takenCount + count > this.#limitFor(credentials)) return false;
    this.#give(stranger, (this.#takenBy.get(stranger) ?? 0) + count);
    return true;
  }

  /** Transfers a peer's places to `client` when the handshake has finished. */
  letIn(stranger: Stranger, client: object): void {
    const count = this.#takenBy.get(stranger) ?? 1;
    this.leave(stranger);
    this.#give(client, count);
  }

  /** Gives back the places of a connection that has ended. */
  leave(peer: Stranger | object): void {
    this.#give(peer, 0);
    this.#strangers.delete(peer as Stranger);
  }

  #limitFor(credentials: PeerCredentials | null): number {
    return credentials?.uid === ROOT_UID ? this.#limit + ROOT_PLACES : this.#limit;
  }

  #give(peer: object, count: number): void {
    this.#takenCount += count - (this.#takenBy.get(peer) ?? 0);
    if (count === 0) this.#takenBy.delete(peer);
    else this.#takenBy.set(peer, count);
  }
}
