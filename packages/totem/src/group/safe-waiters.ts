import { sequenceAtMost } from "../ring/sequence.ts";

/** How far the packets of the installed ring have come. */
export interface RingProgress {
  /** The last packet that this node has delivered, or null while a new ring forms. */
  readonly deliveredSeq: number | null;
  /** The last packet that every member is known to have (spec totem 11.4). */
  readonly safeSeq: number;
}

interface Waiter {
  /** Null until the first token of a ring that was being installed. */
  seq: number | null;
  readonly done: (isSafe: boolean) => void;
}

/**
 * The callbacks that wait for delivered messages to become safe. The token shows that already, so nothing changes on the
 * wire; it only has to keep rotating while anything waits.
 */
export class SafeWaiters {
  readonly #waiters: Waiter[] = [];
  #isWatching = false;

  constructor(readonly groups: { readonly ring: RingProgress; afterToken(work: () => boolean): void }) {}

  add(done: (isSafe: boolean) => void): void {
    this.#waiters.push({ seq: this.groups.ring.deliveredSeq, done });
    if (this.#isWatching) return;
    this.#isWatching = true;
    this.groups.afterToken(() => {
      this.#reportSafe();
      this.#isWatching = this.#waiters.length > 0;
      return !this.#isWatching;
    });
  }

  /** Reports all remaining messages as not safe, because no token of their ring will show which members have them. */
  ringEnded(): void {
    while (this.#waiters.length > 0) {
      for (const { done } of this.#waiters.splice(0)) done(false);
    }
  }

  #reportSafe(): void {
    const { deliveredSeq, safeSeq } = this.groups.ring;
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
