import { sequenceAtMost } from "../ring/sequence.ts";

/** The progress of the current ring: which packets this node has delivered, and which packets all members have. */
export interface RingProgress {
  /** The sequence number of the last packet that this node has delivered, or null while a new ring is forming. */
  readonly deliveredSeq: number | null;
  /** The sequence number up to which every member is known to have all packets (spec totem 11.5). */
  readonly safeSeq: number;
  /**
   * Returns true if the token that follows packet `seq` will reach this node without being held by the ring's
   * representative, so that this node does not have to request the token.
   */
  isTokenComing(seq: number): boolean;
  /**
   * Requests the token if the representative of an idle ring may be holding it, so that the token visits this node
   * soon.
   */
  wakeHeldToken(): void;
}

interface Waiter {
  /**
   * The last packet that has to become safe. For a waiter that came while a ring formed, it is null until a token
   * visit.
   */
  seq: number | null;
  readonly done: (isSafe: boolean) => void;
}

/**
 * The callbacks that wait for delivered messages to become safe. The token shows that already, so nothing changes on the
 * wire; it only has to keep rotating while anything waits.
 */
export class SafeWaiters {
  readonly #waiters: Waiter[] = [];
  readonly #ring: () => RingProgress;

  /** @param ring returns the ring, which is created after its process groups */
  constructor(ring: () => RingProgress) {
    this.#ring = ring;
  }

  get isWaiting(): boolean {
    return this.#waiters.length > 0;
  }

  /** Calls `done` once: with true when all packets delivered so far are safe, or with false if the ring ends first. */
  add(done: (isSafe: boolean) => void): void {
    const ring = this.#ring();
    const seq = ring.deliveredSeq;
    this.#waiters.push({ seq, done });
    if (seq === null || !ring.isTokenComing(seq)) ring.wakeHeldToken();
  }

  /** Reports all remaining messages as not safe, because no token of their ring will show which members have them. */
  ringEnded(): void {
    // A callback may add another waiter.
    while (this.#waiters.length > 0) {
      for (const { done } of this.#waiters.splice(0)) done(false);
    }
  }

  /** Reports the waiters whose packets the token has shown to be safe, in the order in which they were added. */
  tokenVisited(): void {
    if (!this.isWaiting) return;
    const { deliveredSeq, safeSeq } = this.#ring();
    if (deliveredSeq === null) return;
    let count = 0;
    for (const waiter of this.#waiters) {
      waiter.seq ??= deliveredSeq;
      if (!sequenceAtMost(waiter.seq, safeSeq)) break;
      count++;
    }
    for (const { done } of this.#waiters.splice(0, count)) done(true);
  }
}
