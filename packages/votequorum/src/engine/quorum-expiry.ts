/**
 * Votes are counted only in a ring that has formed. Nodes that are cut off from the majority, and lose most packets
 * between them, may try to form a ring forever. Without this module they would keep their old quorum all that time,
 * and fencing by watchdog could not work (spec services-quorum-cmap-cfg 3.14).
 *
 * A timer therefore starts when a quorate node proposes a ring that lacks the votes. If the timer fires before a ring
 * is quorate, two things happen:
 *
 * 1. The node gives up its quorum, unless a ring has already found that the quorum is lost.
 * 2. The node asks for a ring of its own. Pacemaker records the loss of quorum through the ring, so it stops no
 *    resource until some ring delivers messages. A quorum device also needs a new ring to report to its server.
 *    An engine with the option `isQuorate` omits this step. If the process has just been paused, this step waits
 *    until the ring has had time to recover, because a pause makes a sound ring look stalled.
 *
 * For example, nodes 4 and 5 of five are cut off, and exclude the other three after 11 s. The timer of node 4 fires
 * 5 s later, while node 4 is still trying to agree with node 5. Node 4 reports that it is inquorate, and forms a ring
 * without node 5.
 */

import type { MembershipObservation, Proposal } from "@corosync/virtual-synchrony";
import { describeObservation } from "@corosync/virtual-synchrony/internal";
import type { Decision } from "./decision.ts";
import type { QuorumDevice } from "./quorum-device.ts";
import type { VoteState } from "./vote-state.ts";

/**
 * What a timer waits for. A quorate ring stops every timer.
 *
 * - `quorateRing`: the candidates lack the votes even with the quorum device.
 * - `deviceVote`: the candidates need the device, which has not voted for the latest installed ring.
 * - `installation`: the candidates need the device, whose vote is for a ring that has ended.
 */
type Awaited = "quorateRing" | "deviceVote" | "installation";

/** The callbacks through which votequorum tells its owner that this node has failed to form a quorate ring in time. */
export interface ExpiryListener {
  /**
   * Called when this node gives up its quorum before a new ring has formed, because no quorate ring formed in time. The
   * reason is also logged.
   */
  readonly onQuorumExpired?: (reason: MembershipObservation) => void;
  /**
   * Called when this node has failed to form a quorate ring in time, at most once for each expired timer. The owner
   * should then make this node form a single-node ring, unless the current ring works.
   *
   * The call can be made from within `ringProposed`. An engine with the option `isQuorate` never makes this call.
   */
  readonly onOwnRingNeeded?: () => void;
  /**
   * Returns how long the ring still needs to recover from a pause of this process, in milliseconds, or 0. The call of
   * `onOwnRingNeeded` is postponed by this time, once. The end of quorum is not postponed.
   */
  readonly pauseRecoveryMs?: () => number;
}

/** Ends the quorum of a node that is cut off from the votes, and asks for a ring in which programs can act on that. */
export class QuorumExpiry {
  /** The token timeout, or null before the first proposal. */
  #tokenTimeoutMs: number | null = null;
  /** The latest candidates, or the members of the installed ring. */
  #nodeIds: readonly number[] = [];
  /** The functions that cancel the running timers. */
  readonly #timers = new Map<Awaited, () => void>();
  /** The timers that have fired, but have not yet led to a request for a ring of this node's own. */
  readonly #overdue = new Set<Awaited>();
  /** Whether the latest installed ring has ended. Its last messages may still be delivered much later. */
  hasRingEnded = false;

  constructor(
    readonly state: VoteState,
    readonly decision: Decision,
    readonly device: QuorumDevice,
    readonly listener: ExpiryListener,
  ) {}

  proposed({ candidates, tokenTimeoutMs }: Proposal): void {
    this.#tokenTimeoutMs = tokenTimeoutMs;
    this.hasRingEnded = true;
    this.#review(candidates);
  }

  installed(members: readonly number[]): void {
    this.hasRingEnded = false;
    this.#stop("installation");
    this.#review(members);
  }

  /** The device has voted for the latest installed ring, so the other side does not have its votes. */
  deviceVoted(): void {
    this.#stop("deviceVote");
  }

  /** Stops the timers, because the latest installed ring is quorate, unless that ring has ended meanwhile. */
  quorumReported(): void {
    if (this.hasRingEnded) return;
    for (const awaited of [...this.#timers.keys(), ...this.#overdue]) this.#stop(awaited);
  }

  /**
   * Starts a timer if these nodes lack the votes. The timer keeps running even if this node later proposes enough
   * candidates, because an excluded node can propose the majority repeatedly without ever being accepted.
   */
  #review(nodeIds: readonly number[]): void {
    this.#nodeIds = nodeIds;
    const awaited = this.state.host.quorum.quorate ? this.#awaitedBy(nodeIds) : null;
    if (awaited !== null) this.#start(awaited, nodeIds);
    this.#requestOwnRing();
  }

  /** What these nodes must achieve in time to keep their quorum, or null if they may take any time. */
  #awaitedBy(nodeIds: readonly number[]): Awaited | null {
    const { decision, device, state } = this;
    // Until the device has answered for the latest ring, it may have given its votes to the other side.
    if (!decision.wouldKeepQuorum(nodeIds, state.voteCount.deviceCasts && !device.awaitsPoll))
      return decision.wouldKeepQuorum(nodeIds, device.registered) ? "deviceVote" : "quorateRing";
    if (decision.wouldKeepQuorum(nodeIds, false)) return null;
    // The candidates rely on a vote for a ring that has ended, because a newly installed ring awaits the device.
    // corosync-qnetd answers no side until every side has reported a new ring, so these nodes may be holding up a
    // larger side. A majority of the old ring cannot be doing that, and may need long to survive a second failure.
    const remaining = state.members.filter((id) => nodeIds.includes(id));
    return 2 * remaining.length > state.members.length ? null : "installation";
  }

  #start(awaited: Awaited, nodeIds: readonly number[]): void {
    if (this.#tokenTimeoutMs === null || this.#timers.has(awaited)) return;
    const { host, options } = this.state;
    const deviceMs = this.device.registered ? options.deviceSyncTimeoutMs : 0;
    // The other side waits for the device for sync_timeout, and should get its answer before that time is over.
    const ms = this.#tokenTimeoutMs + (awaited === "installation" ? deviceMs / 2 : deviceMs);
    const reason = { kind: "quorumExpired", nodeIds, ms } as const;
    const cancel = host.setTimer(ms, () => this.#expire(awaited, reason, this.listener.pauseRecoveryMs?.()));
    this.#timers.set(awaited, cancel);
  }

  /** @param recoveryMs by how much to postpone the request for a ring of this node's own */
  #expire(awaited: Awaited, reason: MembershipObservation, recoveryMs = 0): void {
    const { host } = this.state;
    this.#timers.delete(awaited);
    if (host.quorum.quorate) this.#giveUpQuorum(reason);
    // With the option isQuorate, the count of votes cannot tell whether the candidates need this node. A request could
    // wait in a working ring, and then take this node out of the next ring.
    if (this.decision.isQuorate !== undefined) return;
    if (recoveryMs > 0) {
      const cancel = host.setTimer(recoveryMs, () => this.#expire(awaited, reason));
      this.#timers.set(awaited, cancel);
      return;
    }
    this.#overdue.add(awaited);
    this.#requestOwnRing();
  }

  #stop(awaited: Awaited): void {
    this.#timers.get(awaited)?.();
    this.#timers.delete(awaited);
    this.#overdue.delete(awaited);
  }

  #giveUpQuorum(reason: MembershipObservation): void {
    const { host } = this.state;
    host.log("warning", `This node is giving up its quorum: ${describeObservation(reason)}. ${ADVICE}`);
    this.listener.onQuorumExpired?.(reason);
    host.quorum.suspend();
  }

  /**
   * Asks for a ring of this node's own after a timer has fired. The request waits while the candidates have enough
   * votes, because the other candidates may need this node's vote to keep their quorum.
   */
  #requestOwnRing(): void {
    const overdue = this.#overdue;
    if (overdue.size === 0) return;
    const isDeviceOverdue = overdue.has("deviceVote") || overdue.has("installation");
    const countsDevice = this.state.voteCount.deviceCasts && !isDeviceOverdue;
    if (this.decision.wouldKeepQuorum(this.#nodeIds, countsDevice)) return;
    overdue.clear();
    this.listener.onOwnRingNeeded?.();
  }
}

const ADVICE =
  "Quorum will be decided again when the next ring forms. Check the network connections of these nodes.";
