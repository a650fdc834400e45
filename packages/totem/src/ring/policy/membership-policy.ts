/**
 * The membership policy holds the rules for broken paths and unstable nodes that this project adds to Totem. The policy
 * decides which nodes may be in the ring. This file is the only part of the folder that the ring may import.
 *
 * ## The problem
 *
 * Totem assumes that a node is either reachable by all nodes or silent. Real faults often lie in between. A firewall
 * blocks the path between two nodes, but both still reach a third node. A bad cable loses half of one node's packets.
 * An overloaded host answers every packet, but answers late.
 *
 * ## Why plain Totem fails
 *
 * Totem has no memory. It excludes a node when the token and consensus timeouts have expired, which takes 8 s with
 * three nodes and the default settings, and it starts a merge as soon as any member hears that node again. If the fault
 * is still there, the merge ends in another timeout, and the cycle repeats. No messages are delivered while a ring
 * forms, so one faulty node can stop the healthy majority until watchdogs reset the healthy hosts too. A node that
 * loses packets also sees healthy nodes as failed, and Totem adopts its failed list.
 *
 * ## The remedies, in order
 *
 * An excluded host is usually fenced, which is worse than a pause, so the mildest remedy that works is preferred.
 *
 * 1. Retransmit, and use another link. The ring and knet do this without the policy.
 * 2. Wait. The policy leaves a silent member to Totem's timeouts or to the failure detector. While this node's own
 *    timers run late, the policy does not take a consensus timeout for evidence of a broken path, normally for up to
 *    30 s (spec totem 6.9).
 * 3. Exclude the right node. If two candidates cannot reach each other, nodes with the same evidence choose the same
 *    one. A failed list is not adopted if its author loses more packets than the node that it names. See `exclusions`.
 * 4. Keep the excluded node out until its paths work again (spec totem 6.7). See `mayAdmit`.
 * 5. Ignore a node that keeps stalling the ring (spec totem 6.8). Step 4 cannot hold such a node back, because some of
 *    its packets get through. The ring drops an ignored node's tokens and joins, so Totem treats the node as dead.
 *
 * Steps 3 to 5 cannot violate Totem's guarantees, because to Totem each step looks like packet loss or a timeout.
 *
 * ## Terms
 *
 * - A *candidate* is a node that GATHER proposes for the next ring, and has not put on its failed list.
 * - A node is *excluded* when it is put on the failed list. It is *kept out* while hearing it starts no merge. It is
 *   *ignored* while the ring drops its packets.
 * - A *verdict* is a node's finding that another node is not in its node list, is not heard, or does not hear it. Most
 *   verdicts are made when an attempt to form a ring times out.
 * - A *hello* lists the nodes that its sender hears, and the sender's verdicts. A running ring multicasts hellos while a
 *   node is kept out. Verdicts and hellos *expire* after about one consensus timeout, unless they are renewed.
 * - A *stall* is a time of at least half the token timeout (or failure timeout) in which messages do not reach all
 *   members. During a stall, nodes measure their packet loss with *stability probes*. They continue to probe a node that
 *   is ignored or on probation, to learn when its fault has ended. Each probe also carries the sender's *opinions*:
 *   which nodes miss its probes, and which nodes it wants to ignore.
 * - A *failover* is the time that a crash costs: the token timeout plus the consensus timeout, but at least 4 s.
 * - A *C node* runs C Corosync, which has none of these rules.
 *
 * ## What keeps a node out, and what ends that
 *
 * An exclusion lasts only until the next ring is installed. After that, `mayAdmit` keeps a node N out for the reasons
 * below. N still becomes a candidate if another candidate proposes N; `exclusions` then decides whether N may stay.
 *
 * | reason                                                 | ends when                                                  |
 * |--------------------------------------------------------|------------------------------------------------------------|
 * | N is not in the node list.                             | N is added to the node list.                               |
 * | This node has a verdict on N.                          | A hello or join of N shows that N hears this node. A node  |
 * |                                                        | that was not heard gets a new chance when its join         |
 * |                                                        | arrives. The verdict also expires once no node hears N.    |
 * | A member has a verdict on N, or N has one on a member. | That node's next hello or join omits the verdict.          |
 * | A merge with N has just failed.                        | About an eighth of the consensus timeout has passed.       |
 * | The running ring has a C node, which sends no hellos.  | The C node hears N, and so proposes N.                     |
 * | N is on *probation*, because N missed far more probes  | N answers 20 probes in a row, and has lost at most 10 of   |
 * | than other nodes did before its exclusion. C nodes are | the last 80. Probation is waived while the ring lacks      |
 * | exempt.                                                | quorum or is changing.                                     |
 * | N has said that it keeps out or ignores this node.     | N stops saying so, or the statement expires.               |
 * | The ring is running, and the failed list in N's join   | N sends a join without such an entry.                      |
 * | contains N or a member.                                |                                                            |
 *
 * The action `ignore` makes the ring drop packets, for these kinds of `Separation`:
 *
 * | this node ignores                                      | until                                                      |
 * |--------------------------------------------------------|------------------------------------------------------------|
 * | `quarantined`: a node that a quorate majority blames   | the fault has not recurred for `quarantine_time` (5 s by   |
 * | for long stalls (about 16 s with three nodes)          | default), or the node is needed for quorum                 |
 * | `quarantined`: a node that is cut off from some nodes, | the majority has formed a quorate ring, or the node        |
 * | and so prevents a majority from forming a quorate ring | answers again                                              |
 * | `quarantinedBy`: each node that says that a majority   | that node stops saying so, or is not heard for one         |
 * | has quarantined this node                              | failover                                                   |
 * | `split`: the other half of the cluster, after a lossy  | a node of the other half answers ten probes in a row, or   |
 * | path between equal halves has caused a long stall      | 25 s have passed                                           |
 * | `withdrawn` (self-quarantine): all nodes, after a      | all nodes answer again, this node is needed for quorum, or |
 * | quorate ring with C nodes has excluded this node       | three failovers have passed                                |
 * | `alone`: all nodes, after this node has lost quorum,   | all nodes answer again, or this node's own ring has worked |
 * | because programs need a working ring to act on that    | for one failover                                           |
 *
 * `quarantine_time: 0` turns off the second table and probation. `handlePartialPartitions: false` selects
 * `PASSIVE_POLICY`, which has none of the rules.
 *
 * ## An example
 *
 * Three nodes have the default settings. The path between nodes 2 and 3 breaks at 0 s, and node 1 still reaches both.
 *
 * - At 3.65 s, the token timeout expires and all nodes enter GATHER. Nodes 2 and 3 do not receive each other's joins.
 * - At 8 s, node 3's consensus timeout expires. Its ring puts node 2 on the failed list, and calls `timedOut`. The policy
 *   gives node 2 the verdict `unheard`, and `joinReport` appends that verdict to node 3's joins. Node 1 records the
 *   report in `joinReceived`. Node 2 has been waiting in COMMIT and has reported nothing, so nodes 1 and 3 form a ring.
 * - Node 1 still hears node 2, so plain Totem would now start a merge. But node 3 repeats its verdict in every hello, so
 *   `mayAdmit` returns false at node 1, and the ring keeps delivering messages.
 * - At 30 s, the path is repaired. Nodes 2 and 3 receive each other's hellos, which ends their verdicts. Node 2 passes
 *   its probation, `mayAdmit` returns true, and Totem merges the rings at 30.1 s.
 *
 * ## Where the rules are
 *
 * admission.ts and reachability.ts implement the first table. stability.ts and quarantine.ts implement the second.
 * exclusions.ts chooses which candidates to exclude.
 */

import type { Join } from "../../wire/join.ts";
import type { PathFault, Report } from "../../wire/merge-detect.ts";
import type { StabilityProbe } from "../../wire/stability-probe.ts";
import { LONG_AGO } from "../times.ts";
import type { Action, PolicyTimer } from "./action.ts";
import { ActivePolicy } from "./active-policy.ts";
import type { RingPacket } from "./admission.ts";
import type { PeerKind } from "./peer.ts";
import type { PolicyEnvironment } from "./policy-state.ts";
import type { RingSnapshot } from "./ring-snapshot.ts";

export type { Separation } from "./quarantine.ts";
export type { Action, PeerKind, PolicyTimer, RingSnapshot };

/**
 * Decides which nodes may be in the ring. The ring reports events to the policy, and asks it for decisions.
 *
 * The policy sees the ring only through the `RingSnapshot` of each call, and never changes the ring. Instead, the
 * policy returns actions: ignore nodes, enter GATHER, send a packet, set a timer, or log a line. The ring must carry
 * out the actions in order before it calls the policy again.
 */
export interface MembershipPolicy {
  // ---- Events

  /** Called when a merge detect or a hello has arrived from any ring, or a mcast packet from another ring. */
  nodeHeard(packet: RingPacket, ring: RingSnapshot): readonly Action[];

  /**
   * Called when a join or a leave message has arrived, even from a node whose ring packets are being ignored.
   * @param age "overtaken" if the join is outdated, because its sender has since been heard in a later ring
   */
  joinReceived(join: Join, age: "current" | "overtaken", ring: RingSnapshot): readonly Action[];

  /**
   * Called when a stability probe or the answer to a probe has arrived, even from a node whose ring packets are being
   * ignored. Call `probesToSend` afterwards.
   */
  probeReceived(probe: StabilityProbe, lengthBytes: number, ring: RingSnapshot): readonly Action[];

  /**
   * Called when the ring has made progress: all members are delivering messages, or have none to deliver. This method
   * is called for almost every token, so it takes no snapshot and returns no list of actions.
   * @param nextDueMs the time from which a lack of progress counts. This time is in the future while an idle token may
   *   be held.
   * @param silenceLimitMs the token timeout, or the failure timeout if that is shorter
   * @returns when to call `timerExpired("stability")` to report a stall, or null to leave that timer unchanged
   */
  progressMade(nextDueMs: number, silenceLimitMs: number): number | null;

  /**
   * Called when the ring has put these candidates on its failed list because of a timeout, at this node or at another
   * member.
   */
  timedOut(nodeIds: readonly number[], timeout: "consensus" | "failure", ring: RingSnapshot): void;

  /**
   * Called when a new ring has reached one of three stages:
   *
   * - `committed`: this node has entered COMMIT;
   * - `recovered`: RECOVERY is complete, but the snapshot still has the old members and GATHER's lists;
   * - `installed`: the services have been notified, and this node has entered OPERATIONAL.
   */
  ringAdvanced(stage: "committed" | "recovered" | "installed", ring: RingSnapshot): readonly Action[];

  /**
   * Called when a timer that the policy requested with the action `setTimer` has expired. Call `probesToSend`
   * afterwards.
   */
  timerExpired(timer: PolicyTimer, ring: RingSnapshot): readonly Action[];

  /**
   * Called when this node has lost quorum and the quorum provider asks for a working ring, even a single-node ring, so
   * that programs can act on the loss.
   */
  ownRingRequested(ring: RingSnapshot): readonly Action[];

  /** Called when the ring's settings have changed. `ring.config` holds the new settings. */
  reconfigured(ring: RingSnapshot): readonly Action[];

  // ---- Decisions

  /**
   * Returns true if a packet may make its sender a candidate for the next ring. In GATHER, a join is always admitted if
   * its sender has already been proposed, or if the join excludes this node.
   * @param join the packet, or null if the packet is a merge detect or a mcast packet from another ring
   */
  mayAdmit(nodeId: number, join: Join | null, ring: RingSnapshot): boolean;

  /**
   * Returns, as `needed`, the nodes that are kept out but must become candidates, because the next ring needs them for
   * quorum. Also marks the candidates that are not in the node list for exclusion. Call this method whenever the ring
   * enters GATHER, before `exclusions`.
   */
  reviewCandidates(ring: RingSnapshot): {
    readonly needed: readonly number[];
    readonly actions: readonly Action[];
  };

  /**
   * Returns the candidates that cannot be in the next ring, so that the ring can put them on its failed list without
   * waiting for a timeout.
   */
  exclusions(ring: RingSnapshot): Exclusions;

  /**
   * Returns the lists of unlisted and unheard nodes to append to an outgoing join. The lists tell other nodes the
   * reasons for the join's failed list, and the policy remembers those reasons until the next ring.
   */
  joinReport(ring: RingSnapshot): Pick<Join, "unlisted" | "unheard">;

  /**
   * Returns the actions that send the stability probes, or the answer to a probe, that the last event has made due.
   * This is a separate call because a probe carries this node's opinions of its peers, and the opinions may change if
   * the event's actions make the ring enter GATHER.
   */
  probesToSend(ring: RingSnapshot): readonly Action[];

  // ---- Observations

  /** Returns what the policy knows about a node. */
  observe(nodeId: number): PeerObservation;

  /** The faults that this node has found on its own paths to peers, by node id. */
  readonly verdicts: ReadonlyMap<number, PathFault>;
}

/**
 * The candidates for the next ring that must be added to the failed list, grouped by reason. A node can be in several
 * lists.
 */
export interface Exclusions {
  /**
   * The candidates whose ring packets this node ignores, and that can be excluded without a timeout. A member that may
   * still consider itself quorate is left to the timeouts. If a member has quarantined this node, the list holds all
   * other candidates.
   */
  readonly separated: readonly number[];
  /**
   * The candidates that are excluded because of a broken network path, and the candidates that have wrongly put a
   * healthy node on their own failed list.
   */
  readonly unreachable: readonly number[];
  /**
   * The candidates that are not in the node list. Current members are included only with `trustPortUnreachable`, and
   * are otherwise left to the timeouts. After `reviewCandidates`, these candidates also appear in `unreachable`.
   */
  readonly removed: readonly number[];
}

/** What the policy knows about another node. */
export interface PeerObservation {
  /** Which implementation the node runs, as far as its joins have shown. */
  readonly kind: PeerKind;
  /** False if the policy has found that the node is not in the node list. */
  readonly isListed: boolean;
  /** The fault that this node has found on its path to the peer, or null if the path is not known to be broken. */
  readonly verdict: PathFault | null;
  /** When the peer's last join, or last packet from another ring, arrived. `LONG_AGO` if none has been recorded. */
  readonly heardMs: number;
  /** Whether the node has shown that it receives this node's packets, and has not indicated otherwise since. */
  readonly hearsThisNode: boolean;
  /** The peer's latest join message since the last ring was installed, or null if there is none. */
  readonly latestJoin: Join | null;
  /** What the node has last reported about its paths to other nodes. */
  readonly report: Report;
  /** Whether the node has missed at least two of the last five stability probes. */
  readonly isFailing: boolean;
}

const UNKNOWN_PEER: PeerObservation = {
  kind: "unknown",
  isListed: true,
  verdict: null,
  heardMs: LONG_AGO,
  hearsThisNode: false,
  latestJoin: null,
  report: new Map(),
  isFailing: false,
};

/** The policy of plain Totem, as in C Corosync. It admits every node, excludes no node, and sends nothing. */
export const PASSIVE_POLICY: MembershipPolicy = {
  nodeHeard: () => [],
  joinReceived: () => [],
  probeReceived: () => [],
  progressMade: () => null,
  timedOut: () => {},
  ringAdvanced: () => [],
  timerExpired: () => [],
  ownRingRequested: () => [],
  reconfigured: () => [],
  mayAdmit: () => true,
  reviewCandidates: () => ({ needed: [], actions: [] }),
  exclusions: () => ({ separated: [], unreachable: [], removed: [] }),
  joinReport: () => ({ unlisted: null, unheard: [] }),
  probesToSend: () => [],
  observe: () => UNKNOWN_PEER,
  verdicts: new Map(),
};

/** Creates the policy with all the rules that are described at the top of this file. */
export function createActivePolicy(nodeId: number, environment: PolicyEnvironment): MembershipPolicy {
  return new ActivePolicy(nodeId, environment);
}
