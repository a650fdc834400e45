import type { Application } from "./application.ts";
import type { Votes } from "./voters.ts";

/** How often the states are compared, unless that would take more than this share of the time. */
const COMPARISON_MS = 10_000;
const COMPARISON_SHARE = 0.01;

/**
 * Finds members whose state differs: all send a checksum of theirs at the same index. Each comparison covers the next
 * section of a large state, since reading all of it would stop every member for seconds.
 */
export class StateComparison {
  #dueMs: number;
  /** The item of the snapshot at which the next comparison begins. */
  #nextItem = 0;
  /** The index of the latest comparison, and the checksum of each member there. */
  #index = 0;
  readonly #sums = new Map<string, string>();

  constructor(readonly monotonicMs: () => number) {
    this.#dueMs = monotonicMs() + COMPARISON_MS;
  }

  /** Returns the item at which a comparison should begin now, or null if none is due. */
  takeDue(): number | null {
    if (this.monotonicMs() < this.#dueMs) return null;
    this.#dueMs = this.monotonicMs() + COMPARISON_MS;
    return this.#nextItem;
  }

  /** Computes this member's checksum of the section that begins at `item`. */
  compute(item: number, application: Application<unknown>): string {
    const startMs = this.monotonicMs();
    const { sum, next } = application.checksum(item);
    const endMs = this.monotonicMs();
    this.#nextItem = next;
    this.#dueMs = endMs + Math.max(COMPARISON_MS, (endMs - startMs) / COMPARISON_SHARE);
    return sum;
  }

  /**
   * Records a member's checksum.
   * @returns whether the state of the member `self` differs from the majority's at that index
   */
  hear(from: string, index: number, sum: string, self: string, votes: Votes): boolean {
    if (index < this.#index) return false;
    if (index > this.#index) this.#sums.clear();
    this.#index = index;
    const own = this.#sums.set(from, sum).get(self);
    const wins = (other: string) => {
      const agreeing = votes.filter(([, id]) => this.#sums.get(id) === other);
      // In a tie, the half with the first node wins.
      return (
        agreeing.length * 2 > votes.length ||
        (agreeing.length * 2 === votes.length && agreeing[0] === votes[0])
      );
    };
    return own !== undefined && [...this.#sums.values()].some((other) => other !== own && wins(other));
  }

  /** Discards the checksums, because the same index may hold another state after a change of the epoch. */
  forget(): void {
    this.#index = 0;
    this.#sums.clear();
  }
}
