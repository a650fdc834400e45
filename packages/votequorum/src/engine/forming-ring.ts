interface Kept {
  readonly sender: number;
  take(): void;
}

/** The most messages that are held back. A member normally sends three. */
const KEPT_MAX = 10_000;

/**
 * In C the second member sends first in a new ring, and each round of the synchronization starts one member earlier.
 * Votequorum has the fourth round, which starts three places before the first member, counted around the ring.
 */
const BEFORE_FIRST = 3;

/**
 * Holds back the members' messages while a ring forms, then handles them in the order in which a ring of C nodes
 * delivers them. The values that a node adopts depend on which member sends first, and among our nodes that is a race
 * of microseconds. If any member decides by its own count, as C nodes do, the messages are handled in the order of
 * arrival.
 */
export class FormingRing {
  #kept: Kept[] | null = null;
  #asItCame = false;

  /** Whether messages are being held back, so that the ring cannot decide yet. */
  get waits(): boolean {
    return this.#kept !== null;
  }

  /** @param waits false when this node decides by its own count and handles each message at once */
  begin(waits: boolean): void {
    // As in C, messages count even if their ring never finished forming.
    this.#takeAll();
    this.#kept = waits ? [] : null;
    this.#asItCame = false;
  }

  /** @returns false when the caller must handle the message itself */
  keep(sender: number, take: () => void): boolean {
    if (this.#kept?.push({ sender, take }) === KEPT_MAX) {
      this.#takeAll();
      this.#kept = null;
      return true;
    }
    return this.waits;
  }

  /** Keeps the order of arrival, because a member decides by its own count. */
  keepOrder(): void {
    this.#asItCame = true;
  }

  /** Handles the held messages, once all members have sent theirs. @param members sorted by id */
  complete(members: readonly number[]): void {
    const turn = (sender: number) => (members.indexOf(sender) + BEFORE_FIRST) % members.length;
    if (!this.#asItCame) this.#kept?.sort((a, b) => turn(a.sender) - turn(b.sender));
    this.#takeAll();
    this.#kept = null;
  }

  #takeAll(): void {
    for (const { take } of this.#kept ?? []) take();
  }
}
