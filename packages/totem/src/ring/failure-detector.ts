/**
 * The failure detector decides which nodes have failed, sooner than the token and consensus timeouts would
 * (spec totem 13.6).
 *
 * Totem alone needs the token timeout plus the consensus timeout to exclude a dead node, and delivers nothing
 * meanwhile. A token that returns proves that all members are alive, so the detector does nothing while the ring runs.
 * When the token is overdue, the detector probes the other nodes. A node has failed if all of the following hold:
 *
 * - The node does not answer probes, and no other packet arrives from it.
 * - Every other node that answers probes (each witness) reports the same.
 * - There is evidence that the node's daemon has terminated, or the node has been silent for the failure timeout. The
 *   failure timeout applies only if all members have one.
 *
 * As in JGroups' FD_SOCK2 with VERIFY_SUSPECT2, evidence only raises a suspicion, because ICMP is not authenticated and
 * a firewall can send it too. If a witness still receives a node's packets, that node has not failed, but no ring can
 * include both that node and this node; see `unanswering`.
 *
 * A node that is cut off from the majority must notice this before the majority excludes it. The isolated node
 * therefore measures from the time when it *sent* the last packet that was answered, as the holder of a lease does. The
 * other nodes measure from the time when they last *received* a packet from the isolated node.
 *
 * For example, nodes 1, 2 and 3 have a failure timeout of 800 ms, and node 3 is cut off at time 0. Node 3 gives up on
 * nodes 1 and 2 after about 720 ms (`LEASE_PART`), without any witness. After about 800 ms, nodes 1 and 2 confirm to
 * each other that node 3 has been silent, and exclude node 3.
 *
 * The detector is separate from the membership policy, because it follows every token and also runs without the policy.
 * Like the policy, the detector takes events and returns decisions as plain values, and never changes the ring. The
 * ring imports only this file, and not the folder failure-detector/. liveness.ts sends the probes, and gather.ts
 * excludes the failed nodes.
 */

import type { LivenessProbe } from "../wire/liveness-probe.ts";
import { FailureTimeout } from "./failure-detector/failure-timeout.ts";
import {
  type Evidence,
  type NodeRecord,
  NodeRecords,
  type WatchedNode,
} from "./failure-detector/node-records.ts";
import { type Probe, ProbeSchedule } from "./failure-detector/probe-schedule.ts";
import { LONG_AGO } from "./times.ts";
import { NO_FAILURE_TIMEOUT } from "./totem-config.ts";

export { nodesToWatch } from "./failure-detector/nodes-to-watch.ts";
export type { Evidence };

/** The part of the failure timeout within which a join is expected to reach a node, even by way of another node. */
export const GATHER_PART = 1 / 4;
/** How long a restarted daemon is waited for. It usually joins by then, which takes one new ring instead of two. */
const REJOIN_MS = 1000;
/** The part of the failure timeout after which a node that has lost the majority gives up. */
const LEASE_PART = 0.9;
/** The fraction after which it forms a ring of one, unless the rest of the minority has formed a ring with it. */
const ALONE_PART = 0.95;
/** The part of the failure timeout for which a silent node must have been probed while this process was running. */
const PROBED_PART = 1 / 3;
const WHOLE_TIMEOUT = 1;
/** A node that was still heard while it left probes unanswered must then be quiet for this many times as long. */
const HEARD_WAIT_FACTOR = 3;
/** The silence that is reported for a node that has already been excluded. It exceeds every timeout. */
const EXCLUDED_SILENCE_MS = Number.POSITIVE_INFINITY;

/**
 * A node that the failure detector has found to have failed, and that the ring must exclude. `kind` is the evidence
 * against the node, or "silent" if the node has timed out.
 */
export interface Failure {
  readonly nodeId: number;
  readonly kind: Evidence | "silent";
}

/** The fields of a liveness probe or an answer that the detector reads. */
export type ReceivedProbe = Pick<
  LivenessProbe,
  "sender" | "isAnswer" | "sentMs" | "needsWitnesses" | "failureTimeoutMs" | "unresponsive"
>;

/** The information that this node includes in its liveness probes and in its answers to probes. */
export interface DetectorReport extends Pick<LivenessProbe, "needsWitnesses" | "unresponsive"> {
  readonly isTokenOverdue: boolean;
}

/**
 * The failure detector's current findings about the watched nodes, and about the nodes that have failed since the last
 * ring was installed.
 */
export interface DetectorStatus {
  /** The ids of the nodes that have answered every probe, except probes that are too recent to expect an answer. */
  readonly answering: readonly number[];
  /**
   * The ids of the nodes that have left probes unanswered, and from which no other packet has arrived, for a third of
   * the failure timeout. If another node excludes such a node, this node gives silence as the cause.
   */
  readonly silent: readonly number[];
  /**
   * The evidence that a node's daemon has terminated, by node id. A node is omitted if a packet has arrived from it
   * since the evidence.
   */
  readonly evidence: ReadonlyMap<number, Evidence>;
}

export class FailureDetector {
  readonly #records = new NodeRecords();
  readonly #schedule = new ProbeSchedule(this.#records, () => this.timeoutMs);
  #ownTimeoutMs: number;
  #timeout = new FailureTimeout(NO_FAILURE_TIMEOUT, []);

  /**
   * @param timeoutMs this node's setting for how long a member may be silent before it counts as failed, or
   *   `NO_FAILURE_TIMEOUT`
   */
  constructor(timeoutMs: number) {
    this.#ownTimeoutMs = timeoutMs;
  }

  /**
   * The failure timeout in effect, in milliseconds. This is the longest timeout among the members, or
   * `NO_FAILURE_TIMEOUT` (0) if any member has no failure timeout.
   */
  get timeoutMs(): number {
    return this.#timeout.ms;
  }

  /**
   * Computes, stores and returns the time at which `poll` must be called next. Any input to the detector can make that
   * time earlier.
   */
  schedulePoll(nowMs: number): number {
    return this.#schedule.schedulePoll(nowMs);
  }

  // ---- the nodes

  /**
   * Sets the nodes that the detector watches. These are the other members of the ring or, during a membership change,
   * the candidates for the next ring.
   */
  watch(nodes: readonly WatchedNode[], nowMs: number): void {
    this.#records.watch(nodes, nowMs);
    if (nodes.length === 0) this.#schedule.cancelPoll();
    this.#chooseTimeout();
  }

  /**
   * Called when a new ring has been installed. Forgets the nodes that are not in the new ring, and starts to announce
   * this node's failure timeout to the members.
   */
  installed(nowMs: number): void {
    this.#records.forgetFailed();
    if (this.#ownTimeoutMs !== NO_FAILURE_TIMEOUT) this.#schedule.announceTimeout(nowMs);
  }

  /** Changes this node's failure timeout. */
  reconfigure(timeoutMs: number, nowMs: number): void {
    if (timeoutMs === this.#ownTimeoutMs) return;
    this.#ownTimeoutMs = timeoutMs;
    this.#schedule.announceTimeout(nowMs);
    this.#chooseTimeout();
  }

  #chooseTimeout(): void {
    this.#timeout = new FailureTimeout(this.#ownTimeoutMs, this.#records.watched);
  }

  /**
   * The failure timeout that each watched node has announced, in milliseconds by node id. The value is null until every
   * watched node has announced its timeout.
   */
  get declaredTimeouts(): ReadonlyMap<number, number> | null {
    const declared = new Map<number, number>();
    for (const { nodeId, timeoutMs } of this.#records.watched) {
      if (timeoutMs === null) return null;
      declared.set(nodeId, timeoutMs);
    }
    return declared;
  }

  // ---- the token

  /**
   * Records that the token has returned. The token, which this node forwarded at `sentMs`, has therefore visited all
   * watched nodes since that time.
   */
  tokenReturned(sentMs: number, nowMs: number): void {
    this.#records.rotated(sentMs, nowMs);
    this.#schedule.tokenReturned();
  }

  /**
   * Records that this node has forwarded the token, or has started to hold the token of an idle ring.
   * @param heldUntilMs the time until which the representative may hold the token without the token counting as late
   * @param idleUntilMs the time until which other members may expect the token to be held. This can differ from
   *   `heldUntilMs`, because the members' counts of idle rotations differ slightly.
   * @param ptoMs the probe timeout: the duration after which a token rotation is late. It includes the back-off, so
   *   that a slow ring is not probed for long.
   */
  tokenPassed(heldUntilMs: number, idleUntilMs: number, ptoMs: number): void {
    this.#schedule.tokenPassed(heldUntilMs, idleUntilMs, ptoMs);
  }

  /**
   * Records that this node needs the token now, because it has a message to send or a ring to form. The token then
   * becomes overdue without any allowance for a hold.
   */
  tokenNeeded(nowMs: number): void {
    this.#schedule.tokenNeeded(nowMs);
  }

  /**
   * Records that the token is waiting in a queue behind packets that are still arriving (spec totem 10.10). Probes
   * would wait in the same queue, so this counts as a rotation of the token.
   * @param marginMs how long ago that rotation counts as having begun, and how long the next probes are put off. The
   *   members learn of the packets at different times, and an isolated node must still be the first to give up.
   */
  tokenQueued(marginMs: number, nowMs: number): void {
    this.#records.rotated(nowMs - marginMs, nowMs);
    this.#schedule.expectTokenUntil(nowMs + marginMs);
  }

  // ---- evidence of liveness and of failure

  /**
   * Records that a packet has arrived from a node. The packet proves that the node is alive, but not that the node
   * receives this node's packets.
   */
  heard(nodeId: number, nowMs: number): void {
    const record = this.#records.byId.get(nodeId);
    if (record !== undefined) record.heardMs = nowMs;
  }

  /**
   * Records evidence that a node's daemon has terminated. The evidence is discarded as soon as another packet arrives
   * from that node.
   */
  suspect(nodeId: number, evidence: Evidence, nowMs: number): void {
    this.#records.byId.get(nodeId)?.suspect(evidence, nowMs);
  }

  /** Whether there is evidence against a watched node. */
  get #hasEvidence(): boolean {
    return this.#records.watched.some(({ evidence }) => evidence !== null);
  }

  /**
   * Records a received liveness probe, or a received answer to a probe. Returns false if the sender is not a watched
   * node.
   */
  probeReceived(probe: ReceivedProbe, nowMs: number): boolean {
    const record = this.#records.watched.find(({ nodeId }) => nodeId === probe.sender);
    if (record === undefined) return false;
    record.heardMs = nowMs;
    record.report = probe.unresponsive;
    record.reportMs = nowMs;
    if (record.timeoutMs !== probe.failureTimeoutMs) {
      record.timeoutMs = probe.failureTimeoutMs;
      this.#chooseTimeout();
    }
    // The sender has evidence against some node, and cannot act on that evidence without this node's report.
    if (probe.needsWitnesses) this.#schedule.probeAll();
    if (probe.isAnswer) this.#schedule.answered(record, probe.sentMs, nowMs);
    return true;
  }

  // ---- decisions

  /**
   * Returns the probes to send now. Call this method at the time that `schedulePoll` returned, and call `failures`
   * afterwards.
   */
  poll(nowMs: number): readonly Probe[] {
    this.#schedule.polled(nowMs);
    if (this.#hasEvidence) this.#schedule.probeAll();
    const { suspects, dissenters } = this.#suspectsAndDissenters(nowMs);
    return this.#schedule.takeProbes(suspects, dissenters, nowMs);
  }

  /**
   * Returns the nodes that have failed and must be excluded now. Call this method after `poll`, and after receiving a
   * probe that reports a node as unresponsive.
   *
   * While a poll is overdue, the result is empty. This process may have been paused, and only `poll` subtracts the
   * pause from the time for which the other nodes have been silent.
   */
  failures(nowMs: number): readonly Failure[] {
    if (this.#schedule.isPollLate(nowMs)) return [];
    const lost = this.#lostMajority(nowMs);
    if (lost.length > 0) return lost;
    const { suspects, dissenters } = this.#suspectsAndDissenters(nowMs);
    if (dissenters.length > 0) return [];
    return suspects.map((record) => this.#failureOf(record, nowMs)).filter((failure) => failure !== null);
  }

  /**
   * Returns the ids of the nodes that have not answered this node's probes for the whole failure timeout. Candidates
   * that are not yet members are included only if they run this implementation, because C Corosync does not answer
   * probes.
   */
  unanswering(nowMs: number): readonly number[] {
    return this.#records.watched
      .filter((record) => record.isMember || record.kind === "ours")
      .filter((record) => {
        const timeoutMs = this.#timeout.limitMsOf(record);
        return timeoutMs !== NO_FAILURE_TIMEOUT && nowMs - record.unansweredSinceMs >= timeoutMs;
      })
      .map(({ nodeId }) => nodeId);
  }

  /** The nodes that have failed according to this node, and the other nodes that have not yet confirmed all of them. */
  #suspectsAndDissenters(nowMs: number) {
    const suspects = this.#records.watched.filter((record) => this.#failureOf(record, nowMs) !== null);
    const dissenters = this.#records.watched.filter((witness) => {
      // A node of unknown kind is one of ours if it has sent a probe or an answer.
      const hasReported = witness.reportMs > LONG_AGO;
      const isOurs = witness.kind === "unknown" ? hasReported : witness.kind === "ours";
      if (!isOurs || suspects.includes(witness)) return false;
      return !suspects.every((suspect) => this.#agrees(witness, suspect, nowMs));
    });
    return { suspects, dissenters };
  }

  /** Whether a node has left probes unanswered for long enough to confirm evidence against it. */
  #isUnresponsive(record: NodeRecord, nowMs: number): boolean {
    // The probes of a node that hears nobody become rarer, so the longer it has been heard, the longer it is waited for.
    // That does not apply after a restart: the last packets then came from the new daemon, not from the suspect.
    const hasRestarted = record.evidence === "restarted";
    const heardForMs = hasRestarted ? 0 : record.heardMs - record.unansweredSinceMs;
    return (
      nowMs - this.#schedule.quietSinceMs(record) >=
      Math.max(this.#schedule.verifyMs, HEARD_WAIT_FACTOR * heardForMs)
    );
  }

  /** Whether a node has been silent for this part of its timeout, and was probed for long enough. */
  #isSilent(record: NodeRecord, part: number, nowMs: number): boolean {
    const timeoutMs = this.#timeout.limitMsOf(record);
    return (
      timeoutMs !== NO_FAILURE_TIMEOUT &&
      nowMs - record.heardMs >= part * timeoutMs &&
      nowMs - record.unansweredSinceMs >= PROBED_PART * timeoutMs
    );
  }

  /** The failure of a node, judged only by this node's own observations. */
  #failureOf(record: NodeRecord, nowMs: number): Failure | null {
    const { nodeId, evidence } = record;
    const mayRejoin = evidence === "restarted" && nowMs - record.evidenceMs < REJOIN_MS;
    if (evidence !== null && !mayRejoin && this.#isUnresponsive(record, nowMs))
      return { nodeId, kind: evidence };
    return this.#isSilent(record, WHOLE_TIMEOUT, nowMs) ? { nodeId, kind: "silent" } : null;
  }

  /** Whether the latest report of a witness confirms the failure of a suspect. */
  #agrees({ report, reportMs }: NodeRecord, suspect: NodeRecord, nowMs: number): boolean {
    const silentMs = report.get(suspect.nodeId);
    if (silentMs === undefined || reportMs < suspect.unansweredSinceMs) return false;
    return this.#failureOf(suspect, nowMs)?.kind !== "silent" || silentMs >= this.#timeout.limitMsOf(suspect);
  }

  /**
   * The nodes to give up because most members no longer answer. No witness is needed for that: the majority can form a
   * ring without this node, and is about to. The rest of the minority has until shortly before then to form its own.
   */
  #lostMajority(nowMs: number): readonly Failure[] {
    const { timeoutMs } = this;
    if (timeoutMs === NO_FAILURE_TIMEOUT) return [];
    const { watched } = this.#records;
    const members = [...this.#records.byId.values()].filter(({ isMember }) => isMember);
    const lostFor = (part: number) => {
      const lost = members.filter((record) => {
        const isUnconfirmed = nowMs - record.confirmedMs >= part * timeoutMs;
        const wasProbed = nowMs - record.unansweredSinceMs >= PROBED_PART * timeoutMs;
        return isUnconfirmed && (wasProbed || !watched.includes(record));
      });
      const ringSize = members.length + 1;
      return lost.length > ringSize / 2 ? lost : [];
    };
    const lost = lostFor(LEASE_PART).filter((record) => watched.includes(record));
    const continuesAlone = lost.length === 0 && lostFor(ALONE_PART).length > 0;
    const failed = continuesAlone ? watched : lost;
    return failed.map(({ nodeId }) => ({ nodeId, kind: "silent" }));
  }

  // ---- observations

  /** Returns the information to include in a liveness probe, or an answer to a probe, that is sent now. */
  report(nowMs: number): DetectorReport {
    return {
      isTokenOverdue: this.#schedule.isTokenOverdue(nowMs),
      needsWitnesses: this.#hasEvidence,
      unresponsive: this.#unresponsive(nowMs),
    };
  }

  /** The milliseconds of silence of each node that this node would agree to exclude. */
  #unresponsive(nowMs: number): ReadonlyMap<number, number> {
    const report = new Map<number, number>();
    if (this.#schedule.isPollLate(nowMs)) return report;
    const watched = new Set(this.#records.watched);
    for (const record of this.#records.byId.values()) {
      const hasFailed = !watched.has(record);
      if (hasFailed) report.set(record.nodeId, EXCLUDED_SILENCE_MS);
      else if (this.#isUnresponsive(record, nowMs) || this.#isSilent(record, WHOLE_TIMEOUT, nowMs))
        report.set(record.nodeId, nowMs - record.heardMs);
    }
    return report;
  }

  /**
   * Returns the detector's findings about all nodes. The membership policy uses them, and so does the explanation of a
   * membership change.
   */
  status(nowMs: number): DetectorStatus {
    const answering: number[] = [];
    const silent: number[] = [];
    const evidence = new Map<number, Evidence>();
    for (const record of this.#records.byId.values()) {
      if (nowMs - record.unansweredSinceMs < this.#schedule.verifyMs) answering.push(record.nodeId);
      if (this.#isSilent(record, PROBED_PART, nowMs)) silent.push(record.nodeId);
      if (record.evidence !== null) evidence.set(record.nodeId, record.evidence);
    }
    return { answering, silent, evidence };
  }
}
