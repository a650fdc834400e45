/**
 * Decides which nodes can share a ring when some paths are broken and others work (spec totem 6.7, which defines the
 * terms and has an example).
 *
 * Totem starts a merge with every node that any member hears, and repeats it endlessly if another member cannot reach
 * that node. To prevent this, a node remembers which path made the first attempt fail. That finding is a *verdict*.
 * Nodes tell each other their verdicts in *reports*, which are appended to joins and to merge detects. A merge detect
 * with a report is a *hello*. A peer of another ring is kept out for one of these reasons:
 *
 * | `whyKeptOut`  | meaning                                      | is renewed by                 | ends when                 |
 * |---------------|----------------------------------------------|-------------------------------|---------------------------|
 * | a `PathFault` | this node has a verdict on the node          | hearing it, here or elsewhere | it answers (`PeerState`)  |
 * | `reported`    | it or a member reports a verdict on the path | the reporter's hellos, joins  | one omits the verdict     |
 * | `failedMerge` | a merge with it has just failed              | (is not renewed)              | 1/8 lifetime has passed   |
 * | `leftToC`     | a C member, which reports nothing, decides   | (lasts while one is a member) | that member hears it      |
 * | `probation`   | it was a suspect, and this ring is quorate   | (does not expire)             | it answers reliably       |
 * | `refuses`     | it keeps this node out, for one of the above | its hellos and joins          | one accepts this node     |
 *
 * In OPERATIONAL, a verdict or report expires if it is not renewed for `Situation.lifetimeMs`. No node stays out after
 * the network is repaired, for these reasons:
 *
 * 1. A node sends hellos on a timer while it keeps a node out, or hears that another one does.
 * 2. These hellos show that the paths work, which ends every verdict, and they trigger the probes that end every
 *    probation. Only a new fault causes a new verdict.
 * 3. Each further reason in the table depends only on those above it, so they end in turn. Totem then merges the rings.
 *
 * C nodes answer a hello with a join, as they do any merge detect.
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

/** Why a node of another ring is not proposed. The table above explains each reason. */
export type KeptOutReason = PathFault | "reported" | "failedMerge" | "leftToC" | "probation" | "refuses";

/**
 * How long to wait after a failed merge, as a fraction of the lifetime. Joins from the failed attempt may still arrive
 * during this time, and their failed lists would make the next attempt fail too.
 */
const LATE_JOINS_PART = 1 / 8;
/**
 * To pass its probation, a peer must answer `PROOF_ANSWERS` probes in a row, and lose at most `PROOF_GAPS` of the
 * recent ones (spec totem 6.8). Retransmissions could complete a merge with a lossy node, but programs such as
 * Pacemaker would then stall in their own state transfer, and sbd would reset healthy hosts.
 */
const PROOF_ANSWERS = 20;
const PROOF_GAPS = 10;
/** What is known about a node for which there is no record. */
const STRANGER: Observation = new Peer();

export class Reachability {
  readonly #nodeId: number;
  readonly #peers = new Map<number, Peer>();

  constructor(nodeId: number) {
    this.#nodeId = nodeId;
  }

  // ---- the questions

  /** Whether to propose a ring with a node that has been heard. */
  mayAdmit(nodeId: number, now: Situation): boolean {
    return now.members.includes(nodeId) || this.whyKeptOut(nodeId, now) === null;
  }

  /** The candidates that are not on the failed list yet, but cannot be in the next ring. */
  exclusions(now: Situation): readonly number[] {
    return chooseExclusions(this.#evidence(now));
  }

  /** Why this node keeps a node of another ring out, or null if it does not. */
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
   * The probation that a peer has to pass before it is admitted, or null if there is none. C nodes are exempt, because
   * they answer no probes. Probation is also waived while this ring lacks quorum or is changing, because the peer may
   * be needed.
   */
  probationOf(nodeId: number, now: Situation): Probation | null {
    const { probation, kind } = this.observe(nodeId);
    // A peer whose implementation is unknown is not exempt. If it runs C, it soon reveals that by answering the first
    // hello with a join.
    if (probation === null || probation.isPassed || kind === "c") return null;
    const applies =
      now.quarantineMs !== NO_QUARANTINE && now.state === "operational" && now.wouldBeQuorate(now.members);
    return applies ? probation : null;
  }

  /** The nodes on probation to propose in GATHER, because the ring is about to lose its quorum without them. */
  neededFromProbation(now: Situation): readonly number[] {
    // Propose only peers that were heard recently. If this node is the one that is cut off, it has heard none for the
    // whole allowed pause, and waiting for them would let it keep its quorum for another timeout.
    const sinceMs = now.nowMs - now.allowedPauseMs / 2;
    // Probation is waived in GATHER, so ask which peers it kept out of the ring that has just ended.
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

  // ---- evidence

  /** Records a packet of another ring. */
  heard(nodeId: number, ringSequence: number, now: Situation): void {
    const peer = this.#record(nodeId, now);
    peer.heardMs = now.nowMs;
    peer.ringSequence = ringSequence;
    // A peer that this ring refused has ended its attempt to merge by putting our members on its failed list. Forget
    // that join once the peer is in a later ring, or its failed list would spoil the next merge.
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
   * Records a hello, or a merge detect, whose report is empty. If it is from another ring, call `heard` first: that
   * turns the verdict `unheard` into `oneWay`, which is the only one that an answer ends.
   */
  helloReceived(nodeId: number, report: Report, now: Situation): void {
    const peer = this.#record(nodeId, now);
    for (const [id, status] of report) {
      // While the sender hears a node it might propose that node, so a verdict on it is still needed.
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
    // The sender is in GATHER, where it answers no hellos. Drop the verdict, and let the attempt to form a ring show
    // whether the sender hears this node.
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

  /** Records that an ignored node runs C. It may have been one of ours when it was last heard. */
  foundToRunC(nodeId: number, now: Situation): void {
    this.#record(nodeId, now).kind = "c";
  }

  /**
   * Handles candidates with which no agreement was reached. Each gets a verdict, unless it has left or has shown that
   * it hears this node.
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

  /** Gives the verdict `unlisted` to a candidate that is not in the node list. Returns whether the verdict is new. */
  judgeUnlisted(nodeId: number, now: Situation): boolean {
    const peer = this.#record(nodeId, now);
    const isNews = peer.state.name !== "unlisted";
    peer.judge("unlisted", now);
    return isNews;
  }

  /** Records the present failed list, which is about to be sent in a join. */
  failedListSent(now: Situation): void {
    for (const id of without(now.gather.failed, [this.#nodeId, ...now.gather.leavers])) {
      const peer = this.#record(id, now);
      // This includes entries that were adopted from a member, so that the others learn whether anyone hears the node.
      const isUnheard = peer.heardMs < listeningSinceMs(now) && !now.defersJudgement;
      if (peer.state.name !== "reachable" || isUnheard) peer.attempt.isReportedUnheard = true;
    }
  }

  /**
   * Records that a ring with these members is being installed. `now` still describes the old ring.
   * @param suspects the peers that miss far more probes than others. Those that are not members are put on probation.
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

  /** Drops the verdicts and reports that have not been renewed in time. Call it before each hello. */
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

  // ---- what this node tells the others

  /** Whether to send hellos, because this node or another one keeps a node out. */
  needsHellos(now: Situation): boolean {
    const reports = [this.hello(now), ...[...this.#peers.values()].map(({ report }) => report)];
    return reports.some((report) => [...report.values()].some(keepsOut));
  }

  /** The report for the next hello. It covers the members, the peers with a verdict, and the peers that are heard. */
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

  /** The report for the next join. A join has no list for one-way paths, so those peers are reported as unheard. */
  joinReport(now: Situation): Pick<Join, "unlisted" | "unheard"> {
    const named = [...this.#peers]
      .filter(([, { state, attempt }]) => state.name !== "reachable" || attempt.isReportedUnheard)
      .map(([id]) => id);
    const unlisted = named.filter((id) => this.observe(id).state.name === "unlisted" && !now.isListed(id));
    return { unlisted, unheard: without(named, unlisted) };
  }

  /**
   * The peers that must be sent a join which proposes them: those that run our daemon, have the verdict `oneWay`, and
   * send no hellos. When its path is repaired, such a peer may hear a member's message first and enter GATHER. There it
   * answers no hellos, but it does answer such a join.
   */
  get peersNeedingProposal(): readonly number[] {
    return [...this.#peers]
      .filter(
        ([, { kind, state, report }]) => kind === "ours" && state.name === "oneWay" && report.size === 0,
      )
      .map(([id]) => id);
  }

  // ---- explanations

  /** This node's own verdicts, by node id. */
  get verdicts(): ReadonlyMap<number, PathFault> {
    const verdicts = new Map<number, PathFault>();
    for (const [id, { state }] of this.#peers) if (state.name !== "reachable") verdicts.set(id, state.name);
    return verdicts;
  }

  observe(nodeId: number): Observation {
    return this.#peers.get(nodeId) ?? STRANGER;
  }

  // ---- details

  /** Whether one of two other nodes has reported a verdict on the path between them. */
  #areSeparated(one: number, other: number): boolean {
    return (
      isPathFault(this.observe(one).report.get(other)) || isPathFault(this.observe(other).report.get(one))
    );
  }

  #record(nodeId: number, { members }: Situation): Peer {
    const known = this.#peers.get(nodeId);
    if (known !== undefined) return known;
    // A verdict on this node would put it on its own failed list.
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
   * Whether a C node may have excluded this node because it does not hear it. C gives no reasons, but it needs a
   * consensus timeout to reach that conclusion. If it excludes this node sooner, it is only reacting to another failed
   * list, perhaps this node's own. A verdict on the C node would then exclude it from the next attempt too, which would
   * cause the same reaction again.
   */
  #mayHaveTimedOut(join: Join, { nowMs, gather, lifetimeMs }: Situation): boolean {
    return isFromC(join) && join.failed.includes(this.#nodeId) && nowMs - gather.startedMs >= lifetimeMs / 2;
  }

  /** The report that a join implies. */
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
   * Handles a join that excludes this node, by recording that all its candidates will form a ring without this node.
   * Candidates whose joins do not arrive here cannot say so themselves. If this node waited for them, it would keep its
   * quorum for another consensus timeout.
   */
  #excludedBy(join: Join, now: Situation): void {
    const { systemFrom } = join;
    const proposed = proposedMembers(join);
    const isNews = now.state !== "operational" && !now.gather.failed.includes(systemFrom);
    const evidence = this.#evidence(now);
    const isDoubtful =
      now.instabilityOf(systemFrom) > 0 || !now.members.includes(systemFrom) || !now.wouldBeQuorate(proposed);
    for (const id of proposed) {
      // If the sender is unstable, is not a member, or proposes a ring without quorum, the others may not follow it. Do
      // not give up on members that still answer this node because of such a join.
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
   * Whether an excluded candidate has left, or is heard by no node within reach. No verdict on it is needed, because no
   * node would propose it, and a verdict would delay its return. A C member does not report which nodes it hears, so it
   * is assumed to hear any candidate from outside the old ring.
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
 * The time since which a packet of a candidate must have arrived for the candidate to count as heard. It is no later
 * than the start of this GATHER, because packets of other rings arrive only occasionally, and the last one may be the
 * one that started this GATHER.
 */
function listeningSinceMs({ gather, nowMs, lifetimeMs }: Situation): number {
  return Math.min(gather.startedMs, nowMs - lifetimeMs);
}
