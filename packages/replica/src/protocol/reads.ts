import { invariantViolated } from "@corosync/support";
import { isQuorum, type Voters } from "./voters.ts";

/**
 * The maximum number of read rounds that may be sent but not yet served. Reads that begin while the member is at this
 * limit share the next round.
 */
const ROUNDS_IN_FLIGHT = 4;

interface Round {
  readonly sequence: number;
  /**
   * The log's last index at the moment when the ring delivered this round's `read` message. Infinity until that
   * delivery.
   */
  index: number;
  readonly confirmed: Set<string>;
}

/**
 * Implements linearizable reads without a log entry, a disk write or a clock, like Raft's ReadIndex.
 *
 * The problem: a member's local copy may be stale. The member may not have applied the latest entries yet, or the other
 * members may have begun a later term without it.
 *
 * The approach: the member multicasts a `read` message, and records its last log index when that message is delivered.
 * Any write of this term that was acknowledged before the read began is ordered before the message, so the write is at
 * or below that index. The voters answer with `confirm`. A quorum of confirmations in this term proves that no later
 * term had begun, and so no later write exists. The read is served when the member has that quorum and has applied the
 * recorded index. Reads that begin at about the same time share one such exchange, called a round.
 *
 * Example: nodes 1, 2 and 3 vote. The `read` message of node 1 is delivered when its log ends at index 12. Node 2
 * confirms, which makes a quorum together with node 1. Node 1 serves the read as soon as it has applied entry 12.
 */
export class Reads {
  /**
   * The number of the latest completed round. Reads that belong to this round or an earlier round may be served from
   * the local copy.
   */
  served = 0;
  #sequence = 0;
  #isWanted = false;
  #rounds: Round[] = [];

  get isIdle(): boolean {
    return !this.#isWanted && this.#rounds.length === 0;
  }

  /** True if a read is waiting for a new round, and the limit on rounds in flight allows that round to be sent. */
  get isDue(): boolean {
    return this.#isWanted && this.#rounds.length < ROUNDS_IN_FLIGHT;
  }

  /** Registers a new read, and returns the number of the round that will serve it. */
  request(): number {
    this.#isWanted = true;
    return this.#sequence + 1;
  }

  /** Starts the next round, and returns the sequence number for its `read` message. Returns null if no round is due. */
  next(): number | null {
    if (!this.isDue) return null;
    this.#isWanted = false;
    this.#rounds.push({ sequence: ++this.#sequence, index: Number.POSITIVE_INFINITY, confirmed: new Set() });
    return this.#sequence;
  }

  /**
   * Called when the ring delivers this member's own `read` message. Records the log index that must be applied before
   * the round is served.
   */
  delivered(sequence: number, lastIndex: number): void {
    for (const round of this.#rounds) if (round.sequence === sequence) round.index = lastIndex;
  }

  /** Records that a member has confirmed the round `sequence`. The confirmation also counts for all earlier rounds. */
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

  /**
   * Called when a term ends. Discards the unfinished rounds, because their indexes and confirmations prove nothing
   * about the next term. One new round will serve all of their reads.
   */
  endTerm(): void {
    this.#isWanted ||= this.#rounds.length > 0;
    this.#rounds = [];
  }
}
