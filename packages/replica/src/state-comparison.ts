import type { Application } from "./application.ts";
import { encodeJson } from "./messages.ts";
import type { ReplicaHost } from "./replica-host.ts";

/** How often the states are compared, unless that would take more than this share of the time. */
const COMPARISON_MS = 10_000;
const COMPARISON_SHARE = 0.01;
/** The number of comparisons that may be under way. */
const COMPARISONS = 8;

/**
 * Finds members whose state differs: all send a checksum of theirs at the same place of the order. Each comparison
 * covers the next section of a large state, since reading all of it would stop every member for seconds.
 */
export class StateComparison {
  #nextMs = 0;
  /** Whether this member has asked for a comparison that has not taken place yet. */
  #hasAsked = false;
  /** The item of the snapshot at which the next comparison begins. */
  #nextItem = 0;
  /** The checksum of each member's state, for each place that is being compared. */
  readonly #sums = new Map<number, Map<string, string>>();

  constructor(readonly host: ReplicaHost) {}

  /** Asks all members to compare their states, if that is due. */
  ask(term: number): void {
    if (this.#hasAsked || this.host.nowMs() < this.#nextMs) return;
    this.#hasAsked = true;
    this.host.send(encodeJson({ kind: "compare", term, item: this.#nextItem }));
  }

  /** Sends the checksum of the section that begins at `item`. */
  tell(
    place: number,
    item: number,
    application: Pick<Application<unknown, unknown, unknown>, "checksum">,
  ): void {
    const startMs = this.host.nowMs();
    const { sum, next } = application.checksum(item);
    const endMs = this.host.nowMs();
    this.#hasAsked = false;
    this.#nextItem = next;
    this.#nextMs = endMs + Math.max(COMPARISON_MS, (endMs - startMs) / COMPARISON_SHARE);
    this.host.send(encodeJson({ kind: "checksum", place, sum }));
  }

  /**
   * Records a member's checksum.
   * @returns whether the state of the member `id` differs from the majority's at that place
   */
  hear(from: string, place: number, sum: string, id: string, voters: readonly string[]): boolean {
    const sums = this.#sums.get(place) ?? new Map<string, string>();
    this.#sums.set(place, sums.set(from, sum));
    if (this.#sums.size > COMPARISONS) this.#sums.delete(this.#sums.keys().next().value!);
    const mine = sums.get(id);
    const isRight = (right: string) => {
      const agree = voters.filter((voter) => sums.get(voter) === right);
      // In a tie, the half with the oldest voter wins.
      return (
        agree.length * 2 > voters.length || (agree.length * 2 === voters.length && agree[0] === voters[0])
      );
    };
    return mine !== undefined && [...sums.values()].some((other) => other !== mine && isRight(other));
  }

  /** Discards the request and the checksums, because those of an earlier term may not have reached every member. */
  forget(): void {
    this.#sums.clear();
    this.#hasAsked = false;
  }
}
