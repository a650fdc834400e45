import type { RingId } from "@corosync/virtual-synchrony";
import type { Join } from "../../wire/join.ts";
import { RING_SEQUENCE_STEP } from "../../wire/ring-id-field.ts";
import { without } from "../node-set.ts";
import type { Blame } from "./blame.ts";
import type { Observation } from "./peer.ts";
import { BAD_PATH_MISSES } from "./probe-history.ts";
import { pauseLimitMs, type Situation } from "./situation.ts";

/** For so long after the pause limit a split waits, so that a majority decides first if there is one. */
const MAJORITY_WAIT_MS = 2000;
/** After this time a split tries to merge, even if the path is no better. Each attempt may stall both sides. */
const SPLIT_MS = 25_000;
/**
 * For so many failovers a C node's join stands for its ring. A C node that ends up alone says so only once, and that
 * packet may be lost. The time is long, because each new attempt to merge stalls the majority for about one failover.
 */
const C_JOIN_FAILOVERS = 15;

interface CJoin {
  readonly systemFrom: number;
  /** The members that it proposes, or those that remain after C has gone. */
  ring: readonly number[];
  readonly receivedMs: number;
  /** Within this time that ring forms, if it ever does. */
  readonly allowedPauseMs: number;
  /** The sequence of that ring. It is an estimate until then, because another member may have had a higher one. */
  sequence: number;
  untilMs: number;
}

/** What a node does on its own when no majority of our nodes can decide (spec totem 6.8). */
export class Withdrawal {
  readonly #nodeId: number;
  readonly #blame: Blame;
  readonly #observe: (nodeId: number) => Observation;
  #splitFrom: readonly number[] = [];
  #splitUntilMs = 0;
  /** The latest join of a C node, as long as it is likely to describe that node's ring. */
  #cJoin: CJoin | null = null;
  /** Whether this node tries to merge because that join has expired, and not because a path has returned. */
  #isRetrying = false;

  constructor(nodeId: number, blame: Blame, observe: (nodeId: number) => Observation) {
    this.#nodeId = nodeId;
    this.#blame = blame;
    this.#observe = observe;
  }

  /** The nodes from which this one has separated, until one of them answers reliably, or for `SPLIT_MS`. */
  get splitFrom(): readonly number[] {
    return this.#splitFrom;
  }

  /**
   * Returns whether a retry has failed, so that this node must fall silent before it ends the ring that is forming.
   * At other times the next probe decides, because the path may just have been repaired.
   */
  cJoinReceived({ systemFrom, processors, failed, ringSequence }: Join, now: Situation): boolean {
    const { nowMs: receivedMs, allowedPauseMs } = now;
    const untilMs = receivedMs + C_JOIN_FAILOVERS * now.failoverMs;
    const sequence = ringSequence + RING_SEQUENCE_STEP;
    const ring = without(processors, failed);
    this.#cJoin = { systemFrom, ring, receivedMs, allowedPauseMs, sequence, untilMs };
    return this.#isRetrying && now.peers.includes(systemFrom) && this.isSilent(now);
  }

  /** Records any join. Once C has left or failed, only the other members tell who remains in its ring. */
  joinReceived({ systemFrom, failed }: Join): void {
    const join = this.#cJoin;
    if (join === null || !join.ring.includes(systemFrom)) return;
    const remaining = without(join.ring, failed);
    // The join is kept, because C may only be restarting, and a node that is not needed would disturb its return.
    if (!remaining.includes(join.systemFrom)) join.ring = remaining;
  }

  /** Records in which ring a node is. That is repeated, so it makes up for lost joins. */
  ringHeard(nodeId: number, { representative, sequence }: RingId, nowMs: number): void {
    const join = this.#cJoin;
    if (join === null || !join.ring.includes(nodeId)) return;
    if (nowMs < join.receivedMs + join.allowedPauseMs) join.sequence = Math.max(join.sequence, sequence);
    // A restarted member is alone at first, so C gets time to propose the next ring.
    else if (sequence !== join.sequence || representative !== Math.min(...join.ring))
      join.untilMs = Math.min(join.untilMs, nowMs + join.allowedPauseMs);
  }

  /** Call it when a node has since been restarted with our daemon, or has formed a ring with this one. */
  forgetJoinOf(nodeId: number): void {
    if (this.#cJoin?.systemFrom === nodeId) this.#cJoin = null;
  }

  /** Ends a split, because a majority has taken over and knows better when it needs this node. */
  endSplit(): void {
    this.#splitFrom = [];
  }

  /** Call it after each probe interval. @param stallMs for how long the ring has delivered nothing */
  review(stallMs: number, now: Situation): void {
    const probesOf = (id: number) => this.#blame.probesOf(id);
    if (this.#cJoin !== null) {
      const { systemFrom: id, untilMs } = this.#cJoin;
      const hasExpired = now.nowMs >= untilMs;
      if (this.isSilent(now)) this.#isRetrying = hasExpired;
      if (hasExpired || probesOf(id).isDown || !now.peers.includes(id)) this.#cJoin = null;
    }
    if (now.wouldBeQuorate(now.members)) this.#isRetrying = false;
    if (this.#splitFrom.some((id) => probesOf(id).isUp || !now.peers.includes(id))) this.endSplit();
    if (now.nowMs >= this.#splitUntilMs) this.endSplit();
    if (stallMs < pauseLimitMs(now) + MAJORITY_WAIT_MS) return;
    const bad = now.peers.filter(
      (id) => probesOf(id).missesSinceRepair >= BAD_PATH_MISSES && probesOf(id).isFailing,
    );
    // A half can be quorate by a device, a tie breaker or two_node. Any other split may leave nobody with quorum.
    if (2 * bad.length !== 1 + now.peers.length) return;
    // A C node would adopt this node's failed list, and leave the majority with it.
    if (now.peers.length > 1 && now.peers.some((id) => this.#observe(id).kind === "c")) return;
    this.#splitFrom = bad;
    this.#splitUntilMs = now.nowMs + SPLIT_MS;
  }

  /**
   * Whether this node stays away from a ring with C members, because it does not reach one of its members. C ends its
   * ring for every node that it hears, so only silence protects such a ring.
   */
  isSilent(now: Situation): boolean {
    const isDown = (id: number) => this.#blame.probesOf(id).isDown;
    if (this.#cJoin === null) return false;
    const { ring } = this.#cJoin;
    if (ring.includes(this.#nodeId) || !now.wouldBeQuorate(ring)) return false;
    // The join alone proves nothing: it may be outdated, or come from an unstable node that nobody follows.
    const reached = without(now.gather.processors, now.gather.failed).filter((id) => !isDown(id));
    return !now.wouldBeQuorate(reached) && ring.some(isDown);
  }
}
