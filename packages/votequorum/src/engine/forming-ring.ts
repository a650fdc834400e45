interface HeldMessage {
  readonly sender: number;
  take(): void;
}

/** The most messages that are held back. A member normally sends three. */
const HELD_MAX = 10_000;

/**
 * In C the second member sends first in a new ring, and each round of the synchronization starts one member earlier.
 * Votequorum has the fourth round, which starts three positions before the first member, counted around the ring.
 */
const BEFORE_FIRST = 3;

/**
 * Holds back the members' messages while a ring forms, then handles them in the order in which a ring of C nodes
 * delivers them. The values that a node adopts depend on which member sends first, and among our nodes that is a race
 * of microseconds. If any member decides by its own count, as C nodes do, the messages are handled in the order of
 * arrival.
 */
export class FormingRing {
  #held: HeldMessage[] | null = null;
  #inArrivalOrder = false;

  /** Whether messages are being held back, so that the ring cannot decide yet. */
  get waits(): boolean {
    return this.#held !== null;
  }

  /** @param waits false when this node decides by its own count and handles each message at once */
  begin(waits: boolean): void {
    // As in C, messages count even if their ring never finished forming.
    this.#takeAll();
    this.#held = waits ? [] : null;
    this.#inArrivalOrder = false;
  }

  /** @returns false when the caller must handle the message itself */
  keep(sender: number, take: () => void): boolean {
    if (this.#held?.push({ sender, take }) === HELD_MAX) {
      this.#takeAll();
      this.#held = null;
      return true;
    }
    return this.waits;
  }

  /** Keeps the order of arrival, because a member decides by its own count. */
  keepOrder(): void {
    this.#inArrivalOrder = true;
  }

  /** Handles the held messages, once all members have sent theirs. @param members sorted by id */
  complete(members: readonly number[]): void {
    const turn = (sender: number) => (members.indexOf(sender) + BEFORE_FIRST) % members.length;
    if (!this.#inArrivalOrder) this.#held?.sort((a, b) => turn(a.sender) - turn(b.sender));
    this.#takeAll();
    this.#held = null;
  }

  #takeAll(): void {
    for (const { take } of this.#held ?? []) take();
  }
}
