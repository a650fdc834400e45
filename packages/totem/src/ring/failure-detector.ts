/**
 * Decides which nodes have failed, before the token and consensus timeouts would (spec totem 13.6).
 *
 * A token that comes back shows that all members are alive, so the detector does nothing while the ring runs. When the
 * token is overdue, it probes the other nodes. A node has failed when it does not answer, is not heard in any other
 * way, every other node that answers probes says the same, and one of these holds:
 *
 * - there is evidence that its daemon has ended. As in JGroups' FD_SOCK2 with VERIFY_SUSPECT2, evidence only raises a
 *   suspicion, because ICMP is not authenticated and a firewall can send it too;
 * - it has been silent for the failure timeout, if all members have one.
 *
 * A token is most often late because the nodes are busy, and probes from all to all would add to that. So each node
 * probes only a few others, until one has evidence and asks for witnesses, or the failure timeout draws near.
 *
 * A node that others still hear has not failed, but no ring can include both it and this node: see `unanswering`.
 *
 * A node that is cut off has to notice first. It therefore counts from when it *sent* the last packet that was
 * answered, as the holder of a lease does, while the others count from when they last *received* one.
 */

import { NO_FAILURE_TIMEOUT } from "./totem-config.ts";

/** The interval at which an active detector is polled, and the shortest interval between probes to one node. */
const POLL_MS = 20;
/** What each node adds to the shortest interval. All probe the same node, which then gets at most 200 a second. */
const INTERVAL_PER_NODE_MS = 5;
/** The longest interval between probes. It matches the rate at which Linux sends a host ICMP errors. */
const PROBE_INTERVAL_MAX_MS = 1000;
/** The least time for which the token is late before it is overdue. */
const OVERDUE_MIN_MS = 40;
/** The minimum time for which probes must go unanswered before a node counts as unresponsive. */
const VERIFY_MIN_MS = 100;
/** How long a restarted daemon is waited for. It usually joins by then, which takes one new ring instead of two. */
const REJOIN_MS = 1000;
/** The part of the failure timeout after which an unconfirmed node is probed. An idle token confirms it earlier. */
const RENEW_PART = 0.45;
/** The part of the failure timeout after which a node that has lost the majority gives up. */
const LEASE_PART = 0.9;
/** The fraction after which it forms a ring of one, unless the rest of the minority has formed a ring with it. */
const ALONE_PART = 0.95;
/** The part of the failure timeout for which a silent node must have been probed while this process was running. */
const PROBED_PART = 1 / 3;
const WHOLE_TIMEOUT = 1;

/** Times for events that are not due or have not happened. They are infinite, so comparisons need no special case. */
const NEVER = Number.POSITIVE_INFINITY;
const LONG_AGO = Number.NEGATIVE_INFINITY;

/** Evidence that a daemon has ended: its host answers "port unreachable", or a new daemon has replaced it. */
export type Evidence = "refused" | "restarted";

/** A node that is to be excluded. */
export interface Failure {
  readonly nodeId: number;
  readonly kind: Evidence | "silent";
}

/** A node to watch. */
export interface WatchedNode {
  readonly nodeId: number;
  /** False for a C node, and null if the node's kind is unknown. */
  readonly answersProbes: boolean | null;
  /** Whether it is in the last ring that this node has installed. */
  readonly isMember: boolean;
  /** Whether an overdue token is reason enough to probe it. */
  readonly isProbedFirst: boolean;
}

/** A probe to send. */
export interface Probe {
  readonly nodeId: number;
  /** Whether the last probe to this node has not been answered. */
  readonly isRepeat: boolean;
}

/** What is known about another node. All times are on this node's clock. */
class NodeRecord {
  answersProbes: boolean | null = null;
  isMember = false;
  isProbedFirst = false;
  /** When this node sent the last packet that the other is known to have received. */
  confirmedMs: number;
  probedMs = LONG_AGO;
  /** How long the last answer took. */
  rttMs = 0;
  /** When the first probe since the last answer was sent. */
  unansweredSinceMs = NEVER;
  evidence: Evidence | null = null;
  evidenceMs = LONG_AGO;
  /** The failure timeout that the node has declared, or null if it has not declared it yet. */
  timeoutMs: number | null = null;
  /** Whether the node has yet to confirm this node's failure timeout. */
  needsTimeout = false;
  /** The nodes that it last reported as unresponsive, and when. */
  report: ReadonlyMap<number, number> = new Map();
  reportMs = LONG_AGO;

  /** @param heardMs when a packet from the node last arrived */
  constructor(
    readonly nodeId: number,
    public heardMs: number,
  ) {
    this.confirmedMs = heardMs;
  }
}

export class FailureDetector {
  /** The failure timeout in effect: the longest among the members, or none if one of them has none. */
  timeoutMs = NO_FAILURE_TIMEOUT;
  /** Whether all members have declared theirs. Until then the timeout applies to this node, but not to the others. */
  #isTimeoutAgreed = false;
  #ownTimeoutMs: number;
  /** The records of the watched nodes, and of those that have failed since the last ring was installed. */
  readonly #records = new Map<number, NodeRecord>();
  #watched: readonly NodeRecord[] = [];
  /** The last rotation of the token. It is applied to the records lazily, so that a visit costs the same in any ring. */
  #rotationStartMs = LONG_AGO;
  #rotationEndMs = LONG_AGO;
  #isRotationApplied = true;
  #overdueMs = NEVER;
  /** How late the token must be to be overdue, and how long a node is probed. Both grow with a rotation's time. */
  #graceMs = OVERDUE_MIN_MS;
  #verifyMs = VERIFY_MIN_MS;
  /** Until when a node may assume that the token is held, and so have no reason to send anything. */
  #idleUntilMs = LONG_AGO;
  #lastIdleUntilMs = LONG_AGO;
  #announcesSinceMs = NEVER;
  #pollMs = NEVER;
  /** Whether an overdue token makes this node probe all others. It lasts until the token returns. */
  #probesAll = false;

  /** @param timeoutMs this node's failure timeout, or `NO_FAILURE_TIMEOUT` */
  constructor(timeoutMs: number) {
    this.#ownTimeoutMs = timeoutMs;
  }

  /** Sets and returns the time at which to call `poll`. Any input may bring it forward. */
  schedulePoll(nowMs: number): number {
    if (this.#watched.length === 0) return NEVER;
    let dueMs = Math.min(this.#overdueMs, this.#announcesSinceMs);
    if (this.timeoutMs !== NO_FAILURE_TIMEOUT)
      dueMs = Math.min(dueMs, this.#rotationStartMs + RENEW_PART * this.timeoutMs);
    this.#pollMs = dueMs > nowMs ? dueMs : Math.min(this.#pollMs, nowMs + POLL_MS);
    return this.#pollMs;
  }

  isTokenOverdue(nowMs: number): boolean {
    return nowMs >= this.#overdueMs;
  }

  // ---- the nodes

  /** Replaces the nodes to watch: the other members of the ring, or the candidates for the next. */
  watch(nodes: readonly WatchedNode[], nowMs: number): void {
    this.#applyRotation();
    this.#watched = nodes.map(({ nodeId, answersProbes, isMember, isProbedFirst }) => {
      const record = this.#records.get(nodeId) ?? new NodeRecord(nodeId, nowMs);
      this.#records.set(nodeId, record);
      record.answersProbes = answersProbes;
      record.isMember = isMember;
      record.isProbedFirst = isProbedFirst;
      if (answersProbes === false) record.timeoutMs = NO_FAILURE_TIMEOUT;
      return record;
    });
    if (nodes.length === 0) this.#pollMs = NEVER;
    this.#chooseTimeout();
  }

  /** Forgets the nodes that are not in the ring that was just installed, and announces the failure timeout. */
  installed(nowMs: number): void {
    this.#records.clear();
    for (const record of this.#watched) this.#records.set(record.nodeId, record);
    if (this.#ownTimeoutMs !== NO_FAILURE_TIMEOUT) this.#announce(nowMs);
  }

  /** Changes this node's failure timeout. */
  reconfigure(timeoutMs: number, nowMs: number): void {
    if (timeoutMs === this.#ownTimeoutMs) return;
    this.#ownTimeoutMs = timeoutMs;
    this.#announce(nowMs);
    this.#chooseTimeout();
  }

  #announce(nowMs: number): void {
    for (const record of this.#watched) record.needsTimeout = record.answersProbes !== false;
    this.#announcesSinceMs = nowMs;
    this.#pollMs = Math.min(this.#pollMs, nowMs);
  }

  #chooseTimeout(): void {
    const declared = this.#watched.filter(({ isMember }) => isMember).map(({ timeoutMs }) => timeoutMs);
    const all = [this.#ownTimeoutMs, ...declared.filter((ms) => ms !== null)];
    this.#isTimeoutAgreed = !declared.includes(null);
    this.timeoutMs = all.includes(NO_FAILURE_TIMEOUT) ? NO_FAILURE_TIMEOUT : Math.max(...all);
  }

  /** The failure timeouts of the watched nodes by id, or null while some have yet to declare theirs. */
  get declaredTimeouts(): ReadonlyMap<number, number> | null {
    const declared = new Map<number, number>();
    for (const { nodeId, timeoutMs } of this.#watched) {
      if (timeoutMs === null) return null;
      declared.set(nodeId, timeoutMs);
    }
    return declared;
  }

  // ---- the token

  /** Records that the token, which this node passed on at `sentMs`, has visited all watched nodes. */
  tokenReturned(sentMs: number, nowMs: number): void {
    this.#rotationStartMs = sentMs;
    this.#rotationEndMs = nowMs;
    this.#isRotationApplied = false;
    this.#probesAll = false;
  }

  #applyRotation(): void {
    if (this.#isRotationApplied) return;
    this.#isRotationApplied = true;
    for (const record of this.#watched) {
      record.heardMs = Math.max(record.heardMs, this.#rotationEndMs);
      record.confirmedMs = Math.max(record.confirmedMs, this.#rotationStartMs);
      record.unansweredSinceMs = NEVER;
    }
  }

  /**
   * Records that this node has passed the token on, or has begun to hold it.
   * @param heldUntilMs until when the token may be held before it is missed
   * @param idleUntilMs the same as other members may see it, whose count of idle rotations differs slightly
   * @param ptoMs the time after which a rotation is late, with back-off, so that a slow ring is not probed for long
   */
  tokenPassed(heldUntilMs: number, idleUntilMs: number, ptoMs: number): void {
    // The grace period leaves time for one retransmission to repair a loss.
    this.#graceMs = Math.max(OVERDUE_MIN_MS, 1.5 * ptoMs);
    this.#verifyMs = Math.max(VERIFY_MIN_MS, ptoMs, 1.5 * this.#leastIntervalMs);
    this.#overdueMs = heldUntilMs + this.#graceMs;
    // The members after this node last saw the token of its previous visit.
    this.#idleUntilMs = Math.max(idleUntilMs, this.#lastIdleUntilMs);
    this.#lastIdleUntilMs = idleUntilMs;
  }

  /** Records that a token is needed now, because there is something to send or a ring to form. */
  tokenNeeded(nowMs: number): void {
    this.#overdueMs = Math.min(this.#overdueMs, nowMs + this.#graceMs);
  }

  // ---- evidence of liveness and of failure

  /** Records a packet from a node. It shows that the node is alive, but not that it hears this one. */
  heard(nodeId: number, nowMs: number): void {
    const record = this.#records.get(nodeId);
    if (record !== undefined) record.heardMs = nowMs;
  }

  /** Records evidence that a node's daemon has ended. It is void once the node is heard. */
  suspect(nodeId: number, evidence: Evidence, nowMs: number): void {
    const record = this.#records.get(nodeId);
    if (record === undefined || this.evidenceAgainst(nodeId) === evidence) return;
    record.evidence = evidence;
    record.evidenceMs = nowMs;
  }

  /** Whether there is evidence against a watched node. */
  get hasEvidence(): boolean {
    return this.#watched.some(({ nodeId }) => this.evidenceAgainst(nodeId) !== null);
  }

  /** Records that another node has evidence, and cannot act on it without this node's report. */
  witnessNeeded(): void {
    this.#probesAll = true;
  }

  /** Records what a probe or an answer says. Returns false if its sender is not watched. */
  reported(nodeId: number, timeoutMs: number, report: ReadonlyMap<number, number>, nowMs: number): boolean {
    const record = this.#watched.find((one) => one.nodeId === nodeId);
    if (record === undefined) return false;
    record.heardMs = nowMs;
    record.report = report;
    record.reportMs = nowMs;
    if (record.timeoutMs === timeoutMs) return true;
    record.timeoutMs = timeoutMs;
    this.#chooseTimeout();
    return true;
  }

  /** Records the answer to the probe that was sent at `sentMs`. */
  answered(nodeId: number, sentMs: number, nowMs: number): void {
    const record = this.#records.get(nodeId);
    // Any other time is forged, or was sent by an earlier process.
    if (record === undefined || !(sentMs <= record.probedMs)) return;
    record.confirmedMs = Math.max(record.confirmedMs, sentMs);
    record.rttMs = nowMs - sentMs;
    record.unansweredSinceMs = NEVER;
    if (sentMs >= this.#announcesSinceMs) record.needsTimeout = false;
  }

  // ---- decisions

  /** Returns the nodes to probe now. Call it at the scheduled time, and `failures` after it. */
  poll(nowMs: number): readonly Probe[] {
    this.#applyRotation();
    if (this.#isPollLate(nowMs)) this.#excusePause(nowMs);
    this.#pollMs = NEVER;
    if (!this.#watched.some(({ needsTimeout }) => needsTimeout)) this.#announcesSinceMs = NEVER;
    if (this.hasEvidence) this.#probesAll = true;
    const { suspects, dissenters } = this.#verdict(nowMs);
    const suspectedMs = Math.max(...suspects.map((record) => this.#quietSinceMs(record)));
    const due = this.#watched.filter(
      (record) =>
        this.#isProbeDue(record, nowMs) ||
        (dissenters.includes(record) && this.#mayRepeat(record, suspectedMs, nowMs)),
    );
    return due.map((record) => {
      const isRepeat = record.unansweredSinceMs < NEVER;
      record.probedMs = nowMs;
      record.unansweredSinceMs = Math.min(record.unansweredSinceMs, nowMs);
      return { nodeId: record.nodeId, isRepeat };
    });
  }

  /** Returns the nodes to exclude now. Call it after a poll, and after a report that names a node. */
  failures(nowMs: number): readonly Failure[] {
    if (this.#isPollLate(nowMs)) return [];
    this.#applyRotation();
    const lost = this.#lostMajority(nowMs);
    if (lost.length > 0) return lost;
    const { suspects, dissenters } = this.#verdict(nowMs);
    if (dissenters.length > 0) return [];
    return suspects.map((record) => this.#failureOf(record, nowMs)).filter((failure) => failure !== null);
  }

  /** Returns the members, and the candidates of ours, that have not answered this node for the failure timeout. */
  unanswering(nowMs: number): readonly number[] {
    return this.#watched
      .filter((record) => record.isMember || record.answersProbes)
      .filter((record) => {
        const timeoutMs = this.#timeoutOf(record);
        return timeoutMs !== NO_FAILURE_TIMEOUT && nowMs - record.unansweredSinceMs >= timeoutMs;
      })
      .map(({ nodeId }) => nodeId);
  }

  /** The nodes that have failed according to this node, and the other nodes that have not yet confirmed all of them. */
  #verdict(nowMs: number) {
    const suspects = this.#watched.filter((record) => this.#failureOf(record, nowMs) !== null);
    const dissenters = this.#watched.filter((witness) => {
      // A node of unknown kind is one of ours if it has sent a probe or an answer.
      const hasReported = witness.reportMs > LONG_AGO;
      const isOurs = witness.answersProbes ?? hasReported;
      if (!isOurs || suspects.includes(witness)) return false;
      return !suspects.every((suspect) => this.#agrees(witness, suspect, nowMs));
    });
    return { suspects, dissenters };
  }

  /** A late poll means that this process was not running. It sent no probes then, and has not read the answers yet. */
  #isPollLate(nowMs: number): boolean {
    return nowMs - this.#pollMs > POLL_MS;
  }

  #excusePause(nowMs: number): void {
    const lateMs = nowMs - this.#pollMs;
    for (const record of this.#watched)
      if (record.unansweredSinceMs < NEVER)
        record.unansweredSinceMs = Math.min(nowMs, record.unansweredSinceMs + lateMs);
  }

  #isProbeDue(record: NodeRecord, nowMs: number): boolean {
    if (record.unansweredSinceMs < NEVER) return this.#mayRepeat(record, record.unansweredSinceMs, nowMs);
    if (record.needsTimeout) return true;
    if (this.timeoutMs !== NO_FAILURE_TIMEOUT && nowMs - record.confirmedMs >= RENEW_PART * this.timeoutMs)
      return this.#mayRepeat(record, nowMs, nowMs);
    if (!record.isProbedFirst && !this.#probesAll) return false;
    // A node that has answered is asked again at growing intervals, in case it fails while the ring is stalled.
    const intervalMs = Math.max(this.#verifyMs, 2 * record.rttMs, (nowMs - this.#overdueMs) / 2);
    return (
      this.isTokenOverdue(nowMs) && nowMs - record.probedMs >= Math.min(intervalMs, PROBE_INTERVAL_MAX_MS)
    );
  }

  /**
   * Whether to repeat a probe that has gone unanswered since `sinceMs`. They back off, and wait for the last
   * round trip, because they would otherwise fill the queue of a node or a line that is merely slow. With a failure
   * timeout there must still be enough of them to outlast random loss.
   */
  #mayRepeat({ probedMs, rttMs }: NodeRecord, sinceMs: number, nowMs: number): boolean {
    const { timeoutMs } = this;
    const leastMs = this.#leastIntervalMs;
    const backOffMs = Math.max(leastMs, rttMs, (probedMs - sinceMs) / 2);
    let mostMs = PROBE_INTERVAL_MAX_MS;
    if (timeoutMs !== NO_FAILURE_TIMEOUT) {
      // Twenty probes per timeout are wanted. A large ring or a long line may reduce them to eight.
      const wantedMs = Math.max(leastMs, timeoutMs / 20, rttMs / 2);
      mostMs = Math.min(wantedMs, timeoutMs / 8);
    }
    // Half a poll is allowed for, so that an interval is not rounded up to the next one.
    return nowMs - probedMs + POLL_MS / 2 >= Math.min(backOffMs, mostMs);
  }

  get #leastIntervalMs(): number {
    return INTERVAL_PER_NODE_MS * this.#watched.length;
  }

  /** How long a node may be silent. A candidate from another ring may have a longer timeout than the members. */
  #timeoutOf({ timeoutMs, isMember }: NodeRecord): number {
    if (this.timeoutMs === NO_FAILURE_TIMEOUT || (isMember && !this.#isTimeoutAgreed))
      return NO_FAILURE_TIMEOUT;
    return Math.max(this.timeoutMs, timeoutMs ?? NO_FAILURE_TIMEOUT);
  }

  /** Since when a node would have been heard if it were alive, even if it hears nobody: it would be probing too. */
  #quietSinceMs({ unansweredSinceMs, heardMs }: NodeRecord): number {
    return Math.max(unansweredSinceMs, heardMs, this.#idleUntilMs + this.#graceMs);
  }

  #isUnresponsive(record: NodeRecord, nowMs: number): boolean {
    // The probes of a node that hears nobody become rarer, so the longer it has been heard, the longer it is waited for.
    // That does not apply after a restart: the last packets then came from the new daemon, not from the suspect.
    const hasRestarted = this.evidenceAgainst(record.nodeId) === "restarted";
    const heardForMs = hasRestarted ? 0 : record.heardMs - record.unansweredSinceMs;
    return nowMs - this.#quietSinceMs(record) >= Math.max(this.#verifyMs, 3 * heardForMs);
  }

  /** Whether a node has been silent for this part of its timeout, and was probed for long enough. */
  #isSilent(record: NodeRecord, part: number, nowMs: number): boolean {
    const timeoutMs = this.#timeoutOf(record);
    return (
      timeoutMs !== NO_FAILURE_TIMEOUT &&
      nowMs - record.heardMs >= part * timeoutMs &&
      nowMs - record.unansweredSinceMs >= PROBED_PART * timeoutMs
    );
  }

  /** The failure of a node, judged only by this node's own observations. */
  #failureOf(record: NodeRecord, nowMs: number): Failure | null {
    const { nodeId } = record;
    const evidence = this.evidenceAgainst(nodeId);
    const mayRejoin = evidence === "restarted" && nowMs - record.evidenceMs < REJOIN_MS;
    if (evidence !== null && !mayRejoin && this.#isUnresponsive(record, nowMs))
      return { nodeId, kind: evidence };
    return this.#isSilent(record, WHOLE_TIMEOUT, nowMs) ? { nodeId, kind: "silent" } : null;
  }

  #agrees({ report, reportMs }: NodeRecord, suspect: NodeRecord, nowMs: number): boolean {
    const silentMs = report.get(suspect.nodeId);
    if (silentMs === undefined || reportMs < suspect.unansweredSinceMs) return false;
    return this.#failureOf(suspect, nowMs)?.kind !== "silent" || silentMs >= this.#timeoutOf(suspect);
  }

  /**
   * The nodes to give up because most members no longer answer. No witness is needed for that: the majority can form a
   * ring without this node, and is about to. The rest of the minority has until shortly before then to form its own.
   */
  #lostMajority(nowMs: number): readonly Failure[] {
    const { timeoutMs } = this;
    if (timeoutMs === NO_FAILURE_TIMEOUT) return [];
    const members = [...this.#records.values()].filter(({ isMember }) => isMember);
    const lostFor = (part: number) => {
      const lost = members.filter((record) => {
        const isUnconfirmed = nowMs - record.confirmedMs >= part * timeoutMs;
        const wasProbed = nowMs - record.unansweredSinceMs >= PROBED_PART * timeoutMs;
        return isUnconfirmed && (wasProbed || !this.#watched.includes(record));
      });
      const ringSize = members.length + 1;
      return lost.length > ringSize / 2 ? lost : [];
    };
    const lost = lostFor(LEASE_PART).filter((record) => this.#watched.includes(record));
    const continuesAlone = lost.length === 0 && lostFor(ALONE_PART).length > 0;
    const failed = continuesAlone ? this.#watched : lost;
    return failed.map(({ nodeId }) => ({ nodeId, kind: "silent" }));
  }

  /** This node's report for the others: the milliseconds of silence of each node that it would agree to exclude. */
  report(nowMs: number): ReadonlyMap<number, number> {
    this.#applyRotation();
    const report = new Map<number, number>();
    if (this.#isPollLate(nowMs)) return report;
    const watched = new Set(this.#watched);
    for (const record of this.#records.values()) {
      const hasFailed = !watched.has(record);
      if (hasFailed) report.set(record.nodeId, NEVER);
      else if (this.#isUnresponsive(record, nowMs) || this.#isSilent(record, WHOLE_TIMEOUT, nowMs))
        report.set(record.nodeId, nowMs - record.heardMs);
    }
    return report;
  }

  /** The evidence that a node's daemon has ended, unless it has been heard since. */
  evidenceAgainst(nodeId: number): Evidence | null {
    this.#applyRotation();
    const record = this.#records.get(nodeId);
    return record !== undefined && record.evidenceMs >= record.heardMs ? record.evidence : null;
  }

  /** Whether a node has answered all probes that it has had time to answer. */
  isAnswering(nodeId: number, nowMs: number): boolean {
    this.#applyRotation();
    const record = this.#records.get(nodeId);
    return record !== undefined && nowMs - record.unansweredSinceMs < this.#verifyMs;
  }

  /** Whether a node has left probes unanswered for so long that it counts as silent when another node excludes it. */
  isSilent(nodeId: number, nowMs: number): boolean {
    this.#applyRotation();
    const record = this.#records.get(nodeId);
    return record !== undefined && this.#isSilent(record, PROBED_PART, nowMs);
  }
}
