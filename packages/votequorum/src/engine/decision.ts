import { invariantViolated } from "@corosync/support";
import { NODE_FLAG } from "../protocol/message-ids.ts";
import type { Notifications } from "./notifications.ts";
import { type Split, winsTie } from "./tie-breaker.ts";
import { calculateQuorum, possibleVotes } from "./vote-calculation.ts";
import type { VoteState } from "./vote-state.ts";
import { signedId } from "./voter-record.ts";

/** The options of a recalculation. */
export interface Recalculation {
  /** Whether quorum may decrease. */
  readonly allowDecrease?: boolean;
  /** Whether to set expected votes to the number of nodes present. */
  readonly byCurrentNodes?: boolean;
}

/** Decides whether this node is quorate (spec services-quorum-cmap-cfg 3.5). */
export class Decision {
  constructor(
    readonly state: VoteState,
    readonly notifications: Notifications,
    readonly weighTheOtherHalf: boolean,
    readonly isQuorate?: () => boolean,
  ) {}

  recalculate({ allowDecrease = false, byCurrentNodes = false }: Recalculation = {}): void {
    const { state } = this;
    const possible = possibleVotes(state.voteCount);
    const voters = byCurrentNodes ? possible.voters : 0;
    if (possible.votes > state.us.expectedVotes) {
      state.us.expectedVotes = possible.votes;
      this.notifications.notifyExpectedVotes();
    }
    if (state.options.trackExpectedVotes && state.us.expectedVotes > state.trackedExpectedVotes)
      state.setTrackedExpectedVotes(state.us.expectedVotes);
    const result = calculateQuorum(state.voteCount, { allowDecrease, maxExpected: voters });
    state.quorum = result.quorum & 0xff;
    state.setExpectedOfMembers(voters);
    this.#count(result.totalVotes);
    this.#conclude();
  }

  /** Makes the count the decision that clients see, unless a ring is forming. */
  #conclude(): void {
    const { state } = this;
    if (state.forming.waits) return;
    const quorate = this.isQuorate?.() ?? state.counted;
    const changed = quorate !== state.quorate;
    if (changed)
      state.host.log("debug", quorate ? "There are now enough votes for quorum" : "The quorum is lost");
    state.quorate = quorate;
    if (changed && !state.synchronizing) this.report();
  }

  /** Reports the decision to the quorum service, then to votequorum's clients. */
  report(): void {
    const { host, members, quorate, ringId, forming } = this.state;
    if (forming.waits)
      invariantViolated(
        `quorum of ring ${ringId.sequence} is reported before its members' votes are counted`,
      );
    host.quorum.report(members, quorate, ringId);
    this.notifications.notifyQuorum();
  }

  /** Makes `wait_for_all`, if it is set, withhold the quorum from the next count on, as after a start. */
  restartWait(): void {
    const { state } = this;
    if (!state.options.waitForAll) return;
    state.counted = false;
    state.us.setFlag(NODE_FLAG.quorate, false);
    state.setWaitForAllStatus(true);
  }

  /**
   * Whether this node would stay quorate if these nodes formed the next ring.
   * @param deviceCasts whether to count the votes of the quorum device
   */
  wouldKeepQuorum(nodeIds: readonly number[], deviceCasts: boolean): boolean {
    const { state } = this;
    const members = nodeIds.map((id) => ({
      votes: state.votesOf(id),
      expectedVotes: state.us.expectedVotes,
    }));
    const { quorum, totalVotes } = calculateQuorum(
      { ...state.voteCount, members, deviceCasts },
      { allowDecrease: false, maxExpected: 0 },
    );
    const rings = { memberIds: nodeIds, ring: nodeIds, previousRing: state.members };
    // What another node has said about its device cannot be corrected without a ring, so only this node's counts.
    const isMaster = deviceCasts && state.deviceMasterWins;
    return totalVotes >= (quorum & 0xff) || this.#tieBreakerDecides(totalVotes, rings) || isMaster;
  }

  /** Decides whether this node is quorate by its own count. */
  #count(totalVotes: number): void {
    const { state } = this;
    const { options, us, host } = state;
    if (options.waitForAll && state.waitForAllStatus) {
      if (totalVotes !== us.expectedVotes) {
        const votes = `${totalVotes | 0} of ${us.expectedVotes | 0} votes are present`;
        host.log("notice", `wait_for_all is withholding quorum: ${votes}`);
        return;
      }
      state.setWaitForAllStatus(false);
    }
    const enough = state.quorum <= totalVotes;
    if (enough) this.#rememberExtremeIds();
    const { nodes, members, previousMembers } = state;
    const memberIds = nodes.members().map(({ id }) => id);
    const rings = { memberIds, ring: members, previousRing: previousMembers };
    const quorate = enough || this.#tieBreakerDecides(totalVotes, rings) || this.#masterWins();
    state.counted = quorate;
    us.setFlag(NODE_FLAG.quorate, quorate);
    if (options.waitForAll) state.setWaitForAllStatus(!quorate);
  }

  #rememberExtremeIds(): void {
    const { us, nodes } = this.state;
    const ids = [us, ...nodes.members()].map(({ id }) => signedId(id));
    this.state.setExtremeIds(Math.min(...ids), Math.max(...ids));
  }

  #tieBreakerDecides(votes: number, rings: Pick<Split, "memberIds" | "ring" | "previousRing">): boolean {
    const { options, us, quorum, nodes, lowestId, highestId } = this.state;
    const gone = rings.previousRing.filter((id) => !rings.ring.includes(id));
    const votesGone = gone.reduce((sum, id) => sum + (nodes.find(id)?.votes ?? 0), 0);
    return winsTie(options.tieBreaker, {
      ...rings,
      votes,
      expectedVotes: us.expectedVotes,
      quorum,
      votesGone: this.weighTheOtherHalf ? votesGone : null,
      lowestId,
      highestId,
    });
  }

  #masterWins(): boolean {
    const { deviceMasterWins, nodes } = this.state;
    return (
      deviceMasterWins &&
      nodes
        .members()
        .some((node) => node.has(NODE_FLAG.deviceMasterWins) && node.has(NODE_FLAG.deviceCastsVote))
    );
  }
}
