import type { Join } from "../../wire/join.ts";
import type { Harm } from "../../wire/stability-probe.ts";
import { without } from "../node-set.ts";
import type { Blame } from "./blame.ts";
import { BAD_PATH_MISSES, PROBES_KEPT } from "./probe-history.ts";
import { isMajority, type Situation } from "./situation.ts";

/** The length of one stall after which a ring splits, in failovers. A majority has acted by then, if there is one. */
const SPLIT_AFTER = 3 / 2;
/** The same for two nodes, which have no majority to wait for. Totem has dealt with a clean cut by then. */
const PAIR_SPLIT_AFTER = 9 / 8;
/** For how many failovers a node that obstructs a merge stays away. Its ring needs the first one to exclude it. */
const STAND_ASIDE_FOR = 2;

/** What a node does on its own when no majority of our nodes can decide (spec totem 6.8). */
export class Withdrawal {
  readonly #nodeId: number;
  readonly #blame: Blame;
  #splitFrom: readonly number[] = [];
  #splitUntilMs = 0;
  /** The sequence of the ring in which an ignored node was last heard. */
  #heardSequence = 0;
  /** The latest join of a C node, as long as this node cannot have missed a later one. */
  #cJoin: Join | null = null;
  /** A member of C's ring that this node does not reach, and for how long the others may try to merge without this one. */
  #obstruction: { readonly nodeId: number; readonly untilMs: number } | null = null;

  constructor(nodeId: number, blame: Blame) {
    this.#nodeId = nodeId;
    this.#blame = blame;
  }

  /** The nodes from which this one has separated, until one of them answers reliably, or for the quarantine time. */
  get splitFrom(): readonly number[] {
    return this.#splitFrom;
  }

  /** Records the ring of a mcast or merge detect that is ignored. */
  ringHeard(sequence: number): void {
    this.#heardSequence = sequence;
  }

  cJoinReceived(join: Join, now: Situation): void {
    this.#cJoin = join;
    // Rings merge as a whole, so one broken path can keep two apart although all but this node would be quorate.
    const ring = without(join.processors, join.failed);
    const others = without(now.members, [this.#nodeId, ...ring]);
    const nodeId = ring.find((id) => this.#blame.probesOf(id).isDown);
    if (nodeId === undefined || !join.failed.includes(this.#nodeId)) return;
    if (![now.members, ring].some(now.wouldBeQuorate) && now.wouldBeQuorate([...ring, ...others]))
      this.#obstruction = { nodeId, untilMs: now.nowMs + STAND_ASIDE_FOR * now.failoverMs };
  }

  /** Ends a split, because a majority has taken over and knows better when it needs this node. */
  endSplit(): void {
    this.#splitFrom = [];
  }

  /** Call it after each probe interval. @param stallMs for how long the ring has delivered nothing */
  review(stallMs: number, now: Situation): void {
    const probesOf = (id: number) => this.#blame.probesOf(id);
    if (this.#cJoin !== null && probesOf(this.#cJoin.systemFrom).isDown) this.#cJoin = null;
    if (this.#splitFrom.some((id) => probesOf(id).isUp || !now.peers.includes(id))) this.endSplit();
    if (now.nowMs >= this.#splitUntilMs) this.endSplit();
    // The others have formed more rings than the loss of this node explains, so the fault may have been the network's.
    const isConnected = isMajority(1 + now.peers.filter((id) => probesOf(id).isUp).length, now);
    if (this.#heardSequence > now.ringSequence && isConnected) this.#blame.pardon(this.#nodeId, now);
    const isPair = now.peers.length === 1;
    if (stallMs < (isPair ? PAIR_SPLIT_AFTER : SPLIT_AFTER) * now.failoverMs) return;
    const bad = now.peers.filter(
      (id) => probesOf(id).sinceRepair.misses >= BAD_PATH_MISSES && probesOf(id).isFailing,
    );
    if (isMajority(1 + now.peers.length - bad.length, now)) return;
    // Totem deals with clean cuts by itself, even if several in a row take this long. A pair that it has not separated
    // by now still exchanges some joins, even if no probe gets through.
    const isHalfDead = bad
      .map(probesOf)
      .some(
        ({ sinceRepair, isLagging, misses }) =>
          sinceRepair.isIntermittent || isLagging || (isPair && misses === PROBES_KEPT),
      );
    if (!isHalfDead) return;
    this.#splitFrom = bad;
    this.#splitUntilMs = now.nowMs + now.quarantineMs;
  }

  /**
   * Why this node stays away from a quorate ring with C members, or null if it does not. C ends its ring for every node
   * that it hears, so only silence protects such a ring.
   * @param cNodes the peers that are known to run C
   */
  reasonForSilence(cNodes: readonly number[], now: Situation): Harm | null {
    const probesOf = (id: number) => this.#blame.probesOf(id);
    const obstruction = this.#obstruction;
    if (obstruction !== null && now.nowMs < obstruction.untilMs && probesOf(obstruction.nodeId).isDown)
      return "partition";
    if (this.#cJoin !== null) {
      const { processors, failed } = this.#cJoin;
      const ring = without(processors, failed);
      if (!now.wouldBeQuorate(without(ring, [this.#nodeId]))) return null;
      // The join alone proves nothing: it may be outdated, or come from an unstable node that nobody follows.
      const reached = without(now.gather.processors, now.gather.failed).filter((id) => !probesOf(id).isDown);
      const isExcluded = !ring.includes(this.#nodeId) && !now.wouldBeQuorate(reached);
      if (isExcluded && ring.some((id) => probesOf(id).isDown)) return "partition";
    }
    // Without an answer from any of them, nothing suggests that they have failed rather than this node.
    const isConnected = cNodes.some((id) => probesOf(id).isUp);
    const living = cNodes.filter((id) => !isConnected || probesOf(id).misses < PROBES_KEPT);
    return living.length > 1 && now.wouldBeQuorate(living) ? this.#blame.accusationOf(this.#nodeId) : null;
  }
}
