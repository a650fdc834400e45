import { invariantViolated } from "@corosync/support";
import { isQuorum, type Voters } from "./voters.ts";

/** The most rounds that wait for their confirmations. Reads that begin meanwhile share the next. */
const ROUNDS_IN_FLIGHT = 4;

interface Round {
  readonly sequence: number;
  /** The last index of the log when the round's message was delivered; infinite until then. */
  index: number;
  readonly confirmed: Set<string>;
}

/**
 * Linearizable reads without an entry, a disk or a clock (Raft's ReadIndex). A write that was acknowledged before a read
 * began is ordered before the read's message, unless it belongs to a later term. A quorum that confirms the message in
 * this term shows that there was none.
 */
export class Reads {
  /** The reads of all rounds up to this one may be served. */
  served = 0;
  #sequence = 0;
  #isWanted = false;
  #rounds: Round[] = [];

  get isIdle(): boolean {
    return !this.#isWanted && this.#rounds.length === 0;
  }

  /** Whether `next` would return a round. */
  get isDue(): boolean {
    return this.#isWanted && this.#rounds.length < ROUNDS_IN_FLIGHT;
  }

  /** Returns the round of a read that begins now. */
  request(): number {
    this.#isWanted = true;
    return this.#sequence + 1;
  }

  /** Returns the number of the next round to send, or null if none is due. */
  next(): number | null {
    if (!this.isDue) return null;
    this.#isWanted = false;
    this.#rounds.push({ sequence: ++this.#sequence, index: Number.POSITIVE_INFINITY, confirmed: new Set() });
    return this.#sequence;
  }

  /** Notes the delivery of this member's own message. */
  delivered(sequence: number, lastIndex: number): void {
    for (const round of this.#rounds) if (round.sequence === sequence) round.index = lastIndex;
  }

  /** A confirmation also holds for all earlier rounds. */
  confirmed(sequence: number, memberId: string): void {
    for (const round of this.#rounds) if (round.sequence <= sequence) round.confirmed.add(memberId);
  }

  serve(voters: Voters, appliedIndex: number): void {
    for (let round = this.#rounds[0]; round !== undefined; round = this.#rounds[0]) {
      const { sequence, index, confirmed } = round;
      if (index > appliedIndex || !isQuorum(voters, (id) => confirmed.has(id))) return;
      if (sequence <= this.served)
        invariantViolated(`read round ${sequence} would be served after round ${this.served}`);
      this.served = sequence;
      this.#rounds.shift();
    }
  }

  /** The indexes and confirmations of an ended term prove nothing, so one new round replaces its rounds. */
  endTerm(): void {
    this.#isWanted ||= this.#rounds.length > 0;
    this.#rounds = [];
  }
}
