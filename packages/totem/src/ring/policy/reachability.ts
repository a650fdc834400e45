/**
 * Decides which nodes can share a ring when some network paths are broken and others work (spec totem 6.7, which
 * defines the terms).
 *
 * Totem starts a merge with every node that any member hears. If another member cannot reach that node, the merge fails
 * after a timeout, and Totem repeats it endlessly. To prevent this, a node remembers which path made the first attempt
 * fail. That finding is a *verdict*. Nodes tell each other their verdicts in *reports*, which are appended to joins and
 * to merge detects. A merge detect with a report is a *hello*.
 *
 * For example, the path between nodes 2 and 3 breaks, and nodes 1 and 3 form a ring. Node 3 has the verdict `unheard`
 * on node 2, and repeats that verdict in every hello. Node 1 still hears node 2, but starts no merge, because
 * `whyKeptOut` returns `reported`.
 *
 * A peer in another ring is kept out for one of these reasons:
 *
 * | `whyKeptOut`  | meaning                                      | ends when                                             |
 * |---------------|----------------------------------------------|-------------------------------------------------------|
 * | a `PathFault` | this node has a verdict on the peer          | the peer shows that it hears this node (`PeerState`)  |
 * | `reported`    | the peer or a member reports a broken path   | the reporter's next hello or join omits the verdict   |
 * | `failedMerge` | a merge with the peer has just failed        | an eighth of `Situation.lifetimeMs` has passed        |
 * | `leftToC`     | a C member, which sends no reports, decides  | the C member hears the peer, or leaves the ring       |
 * | `probation`   | the peer missed probes; this ring is quorate | the peer answers probes reliably (there is no expiry) |
 * | `refuses`     | the peer keeps this node out, as above       | a hello or join of the peer accepts this node         |
 *
 * In OPERATIONAL, a verdict or report also expires if it is not renewed for `Situation.lifetimeMs`. A verdict is
 * renewed while this node or another node hears the peer. A report, including a refusal, is renewed by its sender's
 * hellos and joins.
 *
 * No node stays out after the network is repaired, for these reasons:
 *
 * 1. A node sends hellos on a timer while it keeps a peer out, or hears that another node does.
 * 2. These hellos show that the paths work, which ends every verdict. The hellos also trigger the probes that end every
 *    probation. Only a new fault causes a new verdict.
 * 3. Each further reason in the table depends only on the reasons above it, so the reasons end in turn. Totem then
 *    merges the rings.
 *
 * A C Corosync node answers a hello with a join, as it does any merge detect.
 */

import { invariantViolated, Probation } from "@corosync/support";
import { isFromC, type Join, PROCESSOR_COUNT_MAX } from "../../wire/join.ts";
import { isPathFault, type PathFault, type PeerStatus, type Report } from "../../wire/merge-detect.ts";
import { proposedMembers, without } from "../node-set.ts";
import { LONG_AGO } from "../times.ts";
import { NO_QUARANTINE } from "../totem-config.ts";
import { chooseExclusions, type Evidence, isResponsive } from "./exclusions.ts";
import { Attempt, keepsOut, type Observation, Peer, REACHABLE, showsHearing } from "./peer.ts";
import type { Situation } from "./situation.ts";

/**
 * The reason why this node starts no merge with a peer in another ring. The table at the top of this file explains each
 * reason.
 */
export type KeptOutReason = PathFault | "reported" | "failedMerge" | "leftToC" | "probation" | "refuses";

/**
 * How long to wait after a failed merge before trying again, as a fraction of `Situation.lifetimeMs`. Joins from the
 * failed attempt may still arrive during this time, and their failed lists would make the next attempt fail too.
 */
const LATE_JOINS_PART = 1 / 8;
/**
 * A peer that was excluded while it was losing packets is on probation. To be admitted again, the peer must answer
 * `PROOF_ANSWERS` probes in a row, and lose at most `PROOF_GAPS` of the last 80 probes (spec totem 6.8).
 * Retransmissions could complete a merge with a lossy node, but programs such as Pacemaker would then stall in their
 * own state transfer, and sbd would reset healthy hosts.
 */
const PROOF_ANSWERS = 20;
const PROOF_GAPS = 10;
/** The default observation, which is used for any node about which nothing has been recorded. */
const STRANGER: Observation = new Peer();

export class Reachability {
  readonly #nodeId: number;
  readonly #peers = new Map<number, Peer>();

  constructor(nodeId: number) {
    this.#nodeId = nodeId;
  }

  // ---- Decisions

  /**
   * Returns true if a node whose packet has arrived may be proposed for the next ring: the node is already a member, or
   * there is no reason to keep it out.
   */
  mayAdmit(nodeId: number, now: Situation): boolean {
    return now.members.includes(nodeId) || this.whyKeptOut(nodeId, now) === null;
  }

  /** Returns the candidates that are not on the failed list yet, but cannot be in the next ring. */
  exclusions(now: Situation): readonly number[] {
    return chooseExclusions(this.#evidence(now));
  }

  /** Returns the reason why this node starts no merge with a peer in another ring, or null if a merge is allowed. */
  whyKeptOut(nodeId: number, now: Situation): KeptOutReason | null {
    const fault = this.#faultOf(nodeId, now);
    if (fault !== null) return fault;
    if (now.nowMs < this.observe(nodeId).failedToMergeMs + LATE_JOINS_PART * now.lifetimeMs)
      return "failedMerge";
    if (now.state === "operational" && now.members.some((id) => this.observe(id).kind === "c"))
      return "leftToC";
    if (this.isOnProbation(nodeId, now)) return "probation";
    // A peer that refuses this node would not take part in a merge, so entering GATHER would only stall this ring.
    return this.observe(nodeId).refuses(this.#nodeId) ? "refuses" : null;
  }

  isOnProbation(nodeId: number, now: Situation): boolean {
    return this.probationOf(nodeId, now) !== null;
  }

  /**
   * Returns the test of its path that a formerly lossy peer must still pass before it is admitted, or null if no test
   * applies. C Corosync nodes are exempt, because they answer no probes. Probation is also waived while this ring lacks
   * quorum or is changing, because the peer may be needed.
   */
  probationOf(nodeId: number, now: Situation): Probation | null {
    const { probation, kind } = this.observe(nodeId);
    // A peer whose implementation is unknown is not exempt. If the peer runs C Corosync, it soon reveals that by
    // answering the first hello with a join.
    if (probation === null || probation.isPassed || kind === "c") return null;
    const applies =
      now.quarantineMs !== NO_QUARANTINE && now.state === "operational" && now.wouldBeQuorate(now.members);
    return applies ? probation : null;
  }

  /**
   * Returns the peers on probation that must be proposed in GATHER although their paths have not passed the test yet.
   * The list is empty unless the next ring would lack quorum with its current candidates.
   */
  neededFromProbation(now: Situation): readonly number[] {
    // Propose only peers that were heard recently. If this node is the one that is cut off, it has heard no peer for
    // the whole allowed pause. Waiting for those peers would let this node keep its quorum for another timeout.
    const sinceMs = now.nowMs - now.allowedPauseMs / 2;
    // Probation is waived in GATHER, so ask which peers were kept out by probation in the ring that has just ended.
    const waiting = now.peers.filter(
      (id) =>
        this.observe(id).heardMs > sinceMs &&
        this.whyKeptOut(id, { ...now, state: "operational" }) === "probation",
    );
    return now.wouldBeQuorate(proposedMembers(now.gather)) ? [] : waiting;
  }

  #faultOf(nodeId: number, now: Situation): PathFault | "reported" | null {
    const { state } = this.observe(nodeId);
    if (!now.isListed(nodeId)) return "unlisted";
    if (state.name !== "reachable") return state.name;
    const members = without(now.members, now.gather.failed);
    return members.some((member) => this.#areSeparated(member, nodeId)) ? "reported" : null;
  }

  // ---- Recording evidence

  /**
   * Records that a join, or a packet from another ring, has arrived from `nodeId`.
   * @param ringSequence the sequence number of the sender's ring
   */
  heard(nodeId: number, ringSequence: number, now: Situation): void {
    const peer = this.#record(nodeId, now);
    peer.heardMs = now.nowMs;
    peer.ringSequence = ringSequence;
    // A peer that this ring refused has ended its attempt to merge by putting this ring's members on its failed list.
    // Forget that join once the peer is in a later ring, or its failed list would spoil the next merge.
    const isOutside = now.state === "operational" && !now.members.includes(nodeId);
    if (isOutside && (peer.attempt.join?.ringSequence ?? ringSequence) < ringSequence)
      peer.attempt.join = null;
    // A one-way path is normally revealed by a failed attempt to form a ring. No attempt is made with a peer on
    // probation, so its unanswered probes serve as the evidence instead.
    const isDeaf = peer.probation?.isUnanswered && peer.answeredMs < now.nowMs - now.lifetimeMs;
    if (peer.state.name !== "reachable" || isDeaf)
      peer.judge(now.isListed(nodeId) ? "oneWay" : "unlisted", now);
  }

  /**
   * Records the report in a hello. A plain merge detect counts as a hello with an empty report.
   *
   * If the packet is from another ring, call `heard` first. `heard` changes the sender's state from `unheard` to
   * `oneWay`, and `oneWay` is the only state that a hello can change back to `reachable`.
   */
  helloReceived(nodeId: number, report: Report, now: Situation): void {
    const peer = this.#record(nodeId, now);
    for (const [id, status] of report) {
      // While the sender hears node `id`, the sender might propose that node, so this node's verdict on it is still
      // needed.
      if (showsHearing(status)) this.#peers.get(id)?.renew(now);
    }
    peer.believe(report, now);
    if (showsHearing(report.get(this.#nodeId))) this.#answered(peer, now);
    else if (report.size > 0) peer.answeredMs = LONG_AGO;
  }

  /** Records a join or a leave message, which shows whether its sender hears this node and whom it keeps out. */
  joinReceived(join: Join, now: Situation): void {
    const { systemFrom, processors, failed, unheard } = join;
    const peer = this.#record(systemFrom, now);
    // The sender is in GATHER, where it answers no hellos. Treat the sender as reachable again, and let the attempt to
    // form a ring show whether the sender hears this node.
    if (peer.state.name === "unheard" && !unheard.includes(this.#nodeId)) peer.state = REACHABLE;
    this.heard(systemFrom, join.ringSequence, now);
    peer.kind = isFromC(join) ? "c" : "ours";
    peer.attempt.join = join;
    if (now.members.includes(systemFrom) && join.ringSequence > now.ringSequence)
      peer.attempt.hasLeftRing ||= without(now.members, processors).length > 0;
    peer.believe(this.#reportOf(join, now), now);
    if (unheard.includes(this.#nodeId) || this.#mayHaveTimedOut(join, now)) peer.answeredMs = LONG_AGO;
    else if (processors.includes(this.#nodeId) && !(peer.kind === "c" && failed.includes(this.#nodeId)))
      this.#answered(peer, now);
    if (failed.includes(this.#nodeId)) this.#excludedBy(join, now);
  }

  /**
   * Records that a node whose ring packets are being ignored runs C Corosync. The node may have been running this
   * implementation when its last join was recorded.
   */
  foundToRunC(nodeId: number, now: Situation): void {
    this.#record(nodeId, now).kind = "c";
  }

  /**
   * Called when an attempt to form a ring has timed out without agreement with these candidates. Marks each candidate
   * as `oneWay` if its packets have arrived, and otherwise as `unheard`. A candidate is skipped if it is already
   * marked, has sent a leave message, or has shown that it hears this node.
   */
  timedOut(nodeIds: readonly number[], now: Situation): void {
    const sinceMs = listeningSinceMs(now);
    for (const id of nodeIds) {
      const peer = this.#record(id, now);
      // A node from another ring must have answered during this GATHER. For a member, an answer from within the last
      // lifetime is accepted too.
      const hasAnswered = peer.answeredMs >= (now.members.includes(id) ? sinceMs : now.gather.startedMs);
      if (peer.state.name !== "reachable" || now.gather.leavers.has(id) || hasAnswered) continue;
      peer.judge(peer.heardMs >= sinceMs ? "oneWay" : "unheard", now);
    }
  }

  /**
   * Marks a candidate as `unlisted`, because it is not in the node list. Returns true if the candidate was not marked
   * so already.
   */
  judgeUnlisted(nodeId: number, now: Situation): boolean {
    const peer = this.#record(nodeId, now);
    const isNews = peer.state.name !== "unlisted";
    peer.judge("unlisted", now);
    return isNews;
  }

  /**
   * Called before the current failed list is sent in a join. Records which nodes on that list this node cannot reach,
   * so that `joinReport` keeps reporting them until the next ring is installed.
   */
  failedListSent(now: Situation): void {
    for (const id of without(now.gather.failed, [this.#nodeId, ...now.gather.leavers])) {
      const peer = this.#record(id, now);
      // This includes the entries that were adopted from another member's failed list, so that the other nodes learn
      // whether any node still hears the excluded node.
      const isUnheard = peer.heardMs < listeningSinceMs(now) && !now.defersJudgement;
      if (peer.state.name !== "reachable" || isUnheard) peer.attempt.isReportedUnheard = true;
    }
  }

  /**
   * Called when a ring with these members is being installed. Clears the verdicts on the members and on the nodes that
   * no node hears, and renews the remaining verdicts. `now` still describes the old ring.
   * @param suspects the peers that miss far more probes than other peers. Each suspect that is not among `members` is
   *   put on probation.
   */
  installed(members: readonly number[], now: Situation, suspects: readonly number[] = []): void {
    const absent = without(now.gather.processors, members).filter((id) => this.#isAbsent(id, members, now));
    for (const id of absent) this.#peers.set(id, new Peer(this.observe(id).kind));
    for (const id of suspects) this.#record(id, now).probation = new Probation(PROOF_ANSWERS, PROOF_GAPS);
    for (const [id, peer] of this.#peers) {
      const settled = members.includes(id) ? [...absent, ...members] : absent;
      if (members.includes(id)) {
        peer.probation = null;
        peer.state = REACHABLE;
      } else if (peer.attempt.join !== null && now.gather.failed.includes(id) && !now.members.includes(id))
        peer.failedToMergeMs = now.nowMs;
      // No hellos are sent while a ring forms, so the remaining verdicts and reports get a new lifetime.
      peer.renew(now);
      peer.believe(new Map([...peer.report].filter(([other]) => !settled.includes(other))), now);
      peer.attempt = new Attempt();
    }
  }

  /**
   * Discards this node's findings of broken paths, and the peers' reports, that have not been renewed in time. Call
   * this method before each hello.
   */
  expire(now: Situation): void {
    for (const [id, peer] of this.#peers) {
      if (peer.reportUntilMs <= now.nowMs) peer.report = STRANGER.report;
      if (peer.state.name === "reachable") continue;
      const { name, untilMs } = peer.state;
      if (!Number.isFinite(untilMs)) invariantViolated(`the verdict on node ${id} lasts until ${untilMs}`);
      const becomesUnheard = name === "unlisted" ? now.isListed(id) : !peer.isHeard(now);
      if (untilMs <= now.nowMs) peer.state = REACHABLE;
      else if (becomesUnheard) peer.state = { name: "unheard", untilMs };
    }
  }

  // ---- Reports to other nodes

  /**
   * Returns true if this node must multicast hellos (reports on its paths), because this node or a peer is keeping some
   * node out of its ring.
   */
  needsHellos(now: Situation): boolean {
    const reports = [this.hello(now), ...[...this.#peers.values()].map(({ report }) => report)];
    return reports.some((report) => [...report.values()].some(keepsOut));
  }

  /**
   * Returns the report for this node's next hello. The report gives a status for each member, each peer whose path is
   * known to be broken, and each other peer that was heard recently.
   */
  hello(now: Situation): Report {
    const report = new Map<number, PeerStatus>();
    for (const id of without(now.members, [this.#nodeId])) report.set(id, "member");
    for (const [id, peer] of this.#peers) {
      if (peer.state.name !== "reachable") report.set(id, peer.state.name);
      else if (!report.has(id) && peer.isHeard(now)) {
        // Do not refuse a peer merely because it refuses this node, or the two would refuse each other forever.
        const reason = this.whyKeptOut(id, now);
        report.set(id, reason === null || reason === "refuses" ? "reachable" : "refused");
      }
    }
    return report;
  }

  /**
   * Returns the unlisted and the unheard peers to report in the next join. A join has no list for one-way paths, so a
   * peer behind a one-way path is reported as unheard.
   */
  joinReport(now: Situation): Pick<Join, "unlisted" | "unheard"> {
    const named = [...this.#peers]
      .filter(([, { state, attempt }]) => state.name !== "reachable" || attempt.isReportedUnheard)
      .map(([id]) => id);
    const unlisted = named.filter((id) => this.observe(id).state.name === "unlisted" && !now.isListed(id));
    return { unlisted, unheard: without(named, unlisted) };
  }

  /**
   * The peers that must be sent a join which proposes them. These peers run this implementation, are behind a one-way
   * path, and send no hellos. When its path is repaired, such a peer may hear a member's message first and enter
   * GATHER. In GATHER the peer answers no hellos, but it does answer such a join.
   */
  get peersNeedingProposal(): readonly number[] {
    return [...this.#peers]
      .filter(
        ([, { kind, state, report }]) => kind === "ours" && state.name === "oneWay" && report.size === 0,
      )
      .map(([id]) => id);
  }

  // ---- Observations

  /** The faults that this node has found on its own paths to peers, by node id. */
  get verdicts(): ReadonlyMap<number, PathFault> {
    const verdicts = new Map<number, PathFault>();
    for (const [id, { state }] of this.#peers) if (state.name !== "reachable") verdicts.set(id, state.name);
    return verdicts;
  }

  observe(nodeId: number): Observation {
    return this.#peers.get(nodeId) ?? STRANGER;
  }

  // ---- Helpers

  /** Returns true if either of two peers has reported that the path between them is broken. */
  #areSeparated(one: number, other: number): boolean {
    return (
      isPathFault(this.observe(one).report.get(other)) || isPathFault(this.observe(other).report.get(one))
    );
  }

  #record(nodeId: number, { members }: Situation): Peer {
    const known = this.#peers.get(nodeId);
    if (known !== undefined) return known;
    // This node must have no record of itself, because a verdict in that record would put it on its own failed list.
    if (nodeId === this.#nodeId) invariantViolated(`node ${nodeId} records evidence about itself`);
    // Limit the map, because packets can carry any number of different node ids.
    if (this.#peers.size >= 2 * PROCESSOR_COUNT_MAX)
      for (const id of this.#peers.keys()) if (!members.includes(id)) this.#peers.delete(id);
    const peer = new Peer();
    this.#peers.set(nodeId, peer);
    return peer;
  }

  #evidence(now: Situation): Evidence {
    return { ...now, nodeId: this.#nodeId, observe: (id) => this.observe(id) };
  }

  #answered(peer: Peer, now: Situation): void {
    peer.answeredMs = now.nowMs;
    if (peer.state.name === "oneWay") peer.state = REACHABLE;
  }

  /**
   * Returns true if the join comes from a C Corosync node that may have excluded this node because it does not hear
   * this node.
   *
   * C Corosync gives no reasons, but it needs a consensus timeout to reach that conclusion. A C node that excludes this
   * node sooner is only reacting to another failed list, perhaps this node's own. Marking the path to the C node as
   * broken would then exclude the C node from the next attempt too, which would cause the same reaction again.
   */
  #mayHaveTimedOut(join: Join, { nowMs, gather, lifetimeMs }: Situation): boolean {
    return isFromC(join) && join.failed.includes(this.#nodeId) && nowMs - gather.startedMs >= lifetimeMs / 2;
  }

  /** Converts a join into a report on its sender's paths, in the form that a hello carries. */
  #reportOf({ systemFrom, processors, failed, unlisted, unheard }: Join, now: Situation): Report {
    const peer = this.observe(systemFrom);
    const report = new Map<number, PeerStatus>();
    // A join has no field for refusals, so an earlier refusal stays in force until the sender proposes this node.
    const stillRefuses = peer.refuses(this.#nodeId) && !processors.includes(this.#nodeId);
    if (stillRefuses || failed.includes(this.#nodeId)) report.set(this.#nodeId, "refused");
    // Joins can arrive out of order. Keep the reported verdicts that have already led to an exclusion, because this
    // join may be older than the one that reported them.
    for (const id of without(now.gather.failed, failed))
      if (peer.report.get(id) === "unheard") report.set(id, "unheard");
    for (const id of unheard) report.set(id, "unheard");
    for (const id of unlisted ?? []) report.set(id, "unlisted");
    return report;
  }

  /**
   * Handles a join that has this node on its failed list, by recording that all candidates of that join will form a
   * ring without this node. Candidates whose own joins do not arrive here cannot say so themselves. If this node waited
   * for them, it would keep its quorum for another consensus timeout.
   */
  #excludedBy(join: Join, now: Situation): void {
    const { systemFrom } = join;
    const proposed = proposedMembers(join);
    const isNews = now.state !== "operational" && !now.gather.failed.includes(systemFrom);
    const evidence = this.#evidence(now);
    const isDoubtful =
      now.instabilityOf(systemFrom) > 0 || !now.members.includes(systemFrom) || !now.wouldBeQuorate(proposed);
    for (const id of proposed) {
      // If the sender is unstable, is not a member, or proposes a ring without quorum, the other nodes may not adopt
      // its failed list. Such a join is no reason to give up on members that still answer this node.
      if (isDoubtful && id !== systemFrom && now.members.includes(id) && now.isAnswering(id)) continue;
      const peer = this.#record(id, now);
      if (!peer.refuses(this.#nodeId)) peer.believe(new Map(peer.report).set(this.#nodeId, "refused"), now);
      // In GATHER, Totem itself puts the sender on the failed list. In COMMIT and RECOVERY it may ignore the join, so
      // the sender has to be marked here.
      const isGone = id === systemFrom ? now.state !== "gather" : !isResponsive(id, evidence);
      if (isNews && isGone) peer.attempt.excludesThisNode = true;
    }
  }

  /**
   * Returns true if an excluded candidate has left cleanly, or is heard by no node that this node can reach. Such a
   * candidate need not be kept out: no node would propose it, and keeping it out would delay its return.
   *
   * A C Corosync member does not report which nodes it hears, so it is assumed to hear any candidate from outside the
   * old ring.
   */
  #isAbsent(nodeId: number, newMembers: readonly number[], now: Situation): boolean {
    if (now.gather.leavers.has(nodeId)) return true;
    if (this.observe(nodeId).state.name !== "unheard") return false;
    return without(now.gather.processors, [this.#nodeId]).every((id) => {
      const { kind, state, attempt, report } = this.observe(id);
      const hasExcludedThisNode = state.name === "reachable" && attempt.join?.failed.includes(this.#nodeId);
      if (!newMembers.includes(id) && !hasExcludedThisNode) return true;
      return kind === "c" ? now.members.includes(nodeId) : report.get(nodeId) === "unheard";
    });
  }
}

/**
 * Returns the time since which a packet must have arrived from a candidate for that candidate to count as heard. The
 * time is never later than the start of this GATHER. Packets from other rings arrive only occasionally, and the last
 * such packet may be the one that started this GATHER.
 */
function listeningSinceMs({ gather, nowMs, lifetimeMs }: Situation): number {
  return Math.min(gather.startedMs, nowMs - lifetimeMs);
}
