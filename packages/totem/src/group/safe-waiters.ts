import { sequenceAtMost } from "../ring/sequence.ts";

/** How far the packets of the installed ring have come. */
export interface RingProgress {
  /** The last packet that this node has delivered, or null while a new ring forms. */
  readonly deliveredSeq: number | null;
  /** The last packet that every member is known to have (spec totem 11.5). */
  readonly safeSeq: number;
  /** Whether the token that follows this packet will reach this node without being held. */
  isTokenComing(seq: number): boolean;
  /** Restarts an idle token, because this node needs a visit. */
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
