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
 * of microseconds. With wait_for_all, another order can cost a quorum that C keeps. The order applies beside C members
 * too: every node counts for itself, so this one then decides as it would in a ring of C nodes.
 */
export class FormingRing {
  #held: HeldMessage[] | null = null;
  #members: readonly number[] = [];

  /** Whether messages are being held back, so that the ring cannot decide yet. */
  get waits(): boolean {
    return this.#held !== null;
  }

  /**
   * @param members sorted by id
   * @param waits false to handle each message at once
   */
  begin(members: readonly number[], waits: boolean): void {
    // As in C, messages count even if their ring never finished forming.
    this.complete();
    this.#members = members;
    if (waits) this.#held = [];
  }

  /** Handles a message, now or when the ring has formed. */
  handle(sender: number, take: () => void): void {
    if (this.#held === null) take();
    else if (this.#held.push({ sender, take }) === HELD_MAX) this.complete();
  }

  /** Handles the held messages, and holds back no more. */
  complete(): void {
    this.flush();
    this.#held = null;
  }

  /** Handles the messages held so far, so that no later one can overtake them. */
  flush(): void {
    if (this.#held === null) return;
    const turn = ({ sender }: HeldMessage) =>
      (this.#members.indexOf(sender) + BEFORE_FIRST) % this.#members.length;
    for (const { take } of this.#held.sort((a, b) => turn(a) - turn(b))) take();
    this.#held = [];
  }
}
