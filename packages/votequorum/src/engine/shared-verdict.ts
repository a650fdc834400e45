import { invariantViolated } from "@corosync/support";
import type { NodeInfo, QuorumHistory, RememberedRing } from "../protocol/ring-messages.ts";
import { TIE_BREAKER, type TieBreaker } from "./tie-breaker.ts";
import type { VoteOptions } from "./vote-options.ts";
import { signedId } from "./voter-record.ts";

/** The latest statement of a member in this ring. */
interface Statement {
  votes: number;
  expectedVotes: number;
  readonly history: QuorumHistory;
}

/**
 * Decides whether a ring is quorate using only the messages that its members sent in it, so that all reach the same
 * answer. This works among nodes of this implementation, which add their history to their nodeinfo. If a member adds
 * none (a C node, or one with a quorum device), each node decides by its own count, as in C.
 *
 * These rules keep at most one ring quorate (or two with `two_node`, which gives up that guarantee):
 *
 * - A ring needs more than half of the expected votes. With `auto_tie_breaker`, half is enough for the ring that has
 *   the tie breaker: the lowest or highest id in the node list, or the first node of `auto_tie_breaker_node` that is in
 *   that list. This is always the same node; in C it depends on each node's last quorate moment.
 * - Some options let less than half continue, so the other nodes could form a rival majority: `last_man_standing`, and
 *   `auto_tie_breaker` with `wait_for_all` and an odd number of votes. A ring must then descend from the last quorate
 *   ring that any member remembers: it needs more than half of that ring's votes, or half and its tie breaker. A
 *   restarted node remembers no ring and does not count. A ring of all nodes is exempt from this rule.
 * - A ring that broke while it formed (an attempt) may have become quorate on its other members. The same share of its
 *   votes is needed too, unless it cannot have been quorate.
 */
export class SharedVerdict {
  #members: readonly number[] = [];
  readonly #statements = new Map<number, Statement>();
  /** Whether an administrator has cancelled `wait_for_all`. */
  #released = false;
  #quorate = false;

  constructor(readonly options: VoteOptions) {}

  /** Starts over for a new ring, in which no member has sent its state yet. */
  begin(members: readonly number[]): void {
    this.#members = members;
    this.#statements.clear();
    this.#released = false;
    this.#quorate = false;
  }

  /** @param history null when the node adds none */
  heard(nodeId: number, { votes, expectedVotes }: NodeInfo, history: QuorumHistory | null): void {
    if (history === null) this.#statements.delete(nodeId);
    else {
      const expected = Math.max(expectedVotes, history.leastExpectedVotes);
      this.#statements.set(nodeId, { votes, expectedVotes: expected, history });
    }
  }

  /** Removes a member that is leaving cleanly from the decision. */
  left(nodeId: number): void {
    this.#members = this.#members.filter((id) => id !== nodeId);
  }

  votesChanged(nodeId: number, votes: number): void {
    const statement = this.#statements.get(nodeId);
    if (statement !== undefined) statement.votes = votes;
  }

  expectedVotesChanged(expectedVotes: number): void {
    for (const statement of this.#statements.values()) statement.expectedVotes = expectedVotes;
  }

  /** Cancels `wait_for_all` in this ring, so that a majority is enough from now on. */
  release(): void {
    this.#released = true;
  }

  /** Returns whether the ring is quorate, or null until every member has sent its state and history. */
  decide(): boolean | null {
    const { goesByDescent, nodeIds } = this.options;
    const members = this.#members;
    if (members.length === 0 || !members.every((id) => this.#statements.has(id))) return null;
    const complete = nodeIds.every((id) => members.includes(id));
    const votes = this.#votesOf(members);
    const expected = Math.max(...members.map((id) => this.#statements.get(id)!.expectedVotes));
    if (this.#waits && votes < expected) this.#quorate = false;
    else if (!goesByDescent || complete || this.#released) this.#quorate = this.#isMajority(votes, expected);
    else this.#quorate = this.#isEnough(votes, expected) && this.#descends();
    if (this.#quorate && votes * 2 < expected && !goesByDescent && !this.options.twoNode)
      invariantViolated(
        `nodes ${members.join(", ")} are quorate with ${votes} of ${expected} expected votes`,
      );
    return this.#quorate;
  }

  /** Whether this ring has to wait for all nodes: it is not quorate, and no member comes from a quorate ring. */
  get #waits(): boolean {
    if (!this.options.waitForAll || this.#released || this.#quorate) return false;
    return !this.#histories.some(({ quorate }) => quorate);
  }

  #isMajority(votes: number, expected: number): boolean {
    const { twoNode, tieBreaker, nodeIds } = this.options;
    if (twoNode && this.#members.length <= 2) return votes > 0;
    if (votes * 2 !== expected) return votes * 2 > expected;
    // As in C, a half that has only just started is not quorate, unless the tie breaker is configured by node id.
    const goesOn = tieBreaker.type === TIE_BREAKER.list || this.#histories.some(({ last }) => last !== null);
    return goesOn && this.#members.includes(tieWinner(tieBreaker, nodeIds));
  }

  /** Whether the votes suffice for a ring that descends from the last quorate one. */
  #isEnough(votes: number, expected: number): boolean {
    return this.options.lastManStanding || votes >= expected >>> 1;
  }

  #descends(): boolean {
    const remembered = this.#histories.flatMap(({ last }) => last ?? []);
    if (remembered.length === 0) return false;
    const last = remembered.reduce((latest, ring) => (ring.sequence > latest.sequence ? ring : latest));
    const attempts = this.#histories
      .flatMap((history) => history.attempts)
      .filter((ring) => ring.sequence > last.sequence && !this.#isVoid(ring))
      .sort((a, b) => a.sequence - b.sequence);
    const possiblyQuorate = [last];
    for (const ring of attempts)
      if (possiblyQuorate.some((earlier) => this.#mayDescend(ring, earlier))) possiblyQuorate.push(ring);
    return possiblyQuorate.every((ring) => this.#outweighs(ring));
  }

  /**
   * Whether an attempted ring may have outweighed an earlier ring. The votes of an absent node can differ from
   * the node list, so the sums that were recorded with the rings count too.
   */
  #mayDescend({ members, expectedVotes }: RememberedRing, earlier: RememberedRing): boolean {
    const newcomers = members.filter((id) => !earlier.members.includes(id));
    const votes = Math.max(this.#votesOf(members), expectedVotes) - this.#votesOf(newcomers);
    const all = Math.min(this.#votesOf(earlier.members), earlier.expectedVotes);
    if (votes * 2 !== all) return votes * 2 > all;
    return members.includes(tieWinner(this.options.tieBreaker, earlier.members));
  }

  /** Whether an attempted ring can be ignored: one of its members is here and never took part, or knows the outcome. */
  #isVoid({ sequence, members }: RememberedRing): boolean {
    return this.#witnesses(members).some(({ attempts }) =>
      attempts.every((ring) => ring.sequence !== sequence),
    );
  }

  /** Whether this ring has so many votes of the remembered ring that the absent members cannot be quorate. */
  #outweighs({ members, expectedVotes }: RememberedRing): boolean {
    const along = this.#members.filter(
      (id) => members.includes(id) && this.#statements.get(id)!.history.last !== null,
    );
    const votes = this.#votesOf(along);
    if (votes * 2 !== expectedVotes) return votes * 2 > expectedVotes;
    return along.includes(tieWinner(this.options.tieBreaker, members));
  }

  /** The histories of the given nodes that are in this ring and have not restarted. */
  #witnesses(nodeIds: readonly number[]): QuorumHistory[] {
    return this.#members
      .filter((id) => nodeIds.includes(id))
      .map((id) => this.#statements.get(id)!.history)
      .filter(({ last }) => last !== null);
  }

  get #histories(): QuorumHistory[] {
    return this.#members.map((id) => this.#statements.get(id)!.history);
  }

  #votesOf(nodeIds: readonly number[]): number {
    const votesOf = (id: number) => this.#statements.get(id)?.votes ?? this.options.assumedVotes(id);
    return nodeIds.reduce((sum, id) => sum + votesOf(id), 0);
  }
}

/** The node whose half wins a tie. Without a tie breaker it is 0, which is not a valid node id. */
function tieWinner({ type, nodeIds: listed }: TieBreaker, nodeIds: readonly number[]): number {
  if (type === TIE_BREAKER.none) return 0;
  if (type === TIE_BREAKER.list) return listed.find((id) => nodeIds.includes(id)) ?? 0;
  const ids = nodeIds.map(signedId);
  return (type === TIE_BREAKER.lowest ? Math.min(...ids) : Math.max(...ids)) >>> 0;
}
