import { LONG_AGO, NEVER } from "../times.ts";
import { NO_FAILURE_TIMEOUT } from "../totem-config.ts";
import type { NodeRecord, NodeRecords } from "./node-records.ts";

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
/** The part of the failure timeout after which an unconfirmed node is probed. An idle token confirms it earlier. */
const RENEW_PART = 0.45;

/** A liveness probe that the failure detector wants to send to the node `nodeId`. */
export interface Probe {
  readonly nodeId: number;
  /** True if the node `nodeId` has not answered the previous probe. */
  readonly isRepeat: boolean;
}

/**
 * Decides when the token is overdue, and when to probe which node (spec totem 13.6).
 *
 * A token is most often late because the nodes are busy, and probes from all to all would add to that. So each node
 * probes only a few others, until one has evidence and asks for witnesses, or the failure timeout draws near.
 */
export class ProbeSchedule {
  readonly #records: NodeRecords;
  readonly #failureTimeoutMs: () => number;
  /** The time from which the token is overdue. */
  #overdueMs = NEVER;
  /** How late the token must be to be overdue, and how long a node is probed. Both grow with a rotation's time. */
  #graceMs = OVERDUE_MIN_MS;
  #verifyMs = VERIFY_MIN_MS;
  /** Until when a node may assume that the token is held, and so have no reason to send anything. */
  #idleUntilMs = LONG_AGO;
  /** That time as it was given for the latest visit alone. */
  #lastIdleUntilMs = LONG_AGO;
  /** When this node began to announce its failure timeout, or `NEVER` once all nodes have confirmed it. */
  #announcesSinceMs = NEVER;
  /** When the next poll is due. */
  #pollMs = NEVER;
  /** Whether an overdue token makes this node probe all others. It lasts until the token returns. */
  #probesAll = false;

  /** @param failureTimeoutMs returns the failure timeout in effect */
  constructor(records: NodeRecords, failureTimeoutMs: () => number) {
    this.#records = records;
    this.#failureTimeoutMs = failureTimeoutMs;
  }

  /** How long probes must go unanswered before a node counts as unresponsive. */
  get verifyMs(): number {
    return this.#verifyMs;
  }

  isTokenOverdue(nowMs: number): boolean {
    return nowMs >= this.#overdueMs;
  }

  /** Since when a node would have been heard if it were alive, even if it hears nobody: it would be probing too. */
  quietSinceMs({ unansweredSinceMs, heardMs }: NodeRecord): number {
    return Math.max(unansweredSinceMs, heardMs, this.#idleUntilMs + this.#graceMs);
  }

  // ---- reasons to probe

  tokenReturned(): void {
    this.#probesAll = false;
  }

  /** As `FailureDetector.tokenPassed`. */
  tokenPassed(heldUntilMs: number, idleUntilMs: number, ptoMs: number): void {
    // The grace period leaves time for one retransmission to repair a loss.
    this.#graceMs = Math.max(OVERDUE_MIN_MS, 1.5 * ptoMs);
    this.#verifyMs = Math.max(VERIFY_MIN_MS, ptoMs, 1.5 * this.#leastIntervalMs);
    this.#overdueMs = heldUntilMs + this.#graceMs;
    // The members after this node last saw the token of its previous visit.
    this.#idleUntilMs = Math.max(idleUntilMs, this.#lastIdleUntilMs);
    this.#lastIdleUntilMs = idleUntilMs;
  }

  tokenNeeded(nowMs: number): void {
    this.#overdueMs = Math.min(this.#overdueMs, nowMs + this.#graceMs);
  }

  expectTokenUntil(untilMs: number): void {
    this.#overdueMs = Math.max(this.#overdueMs, untilMs);
  }

  /** Makes an overdue token reason enough to probe every node, until the token returns. */
  probeAll(): void {
    this.#probesAll = true;
  }

  /** Probes our nodes until each has answered, because the probes tell them this node's failure timeout. */
  announceTimeout(nowMs: number): void {
    for (const record of this.#records.watched) record.needsTimeout = record.kind !== "c";
    this.#announcesSinceMs = nowMs;
    this.#pollMs = Math.min(this.#pollMs, nowMs);
  }

  /** Records the answer to the probe that was sent at `sentMs`. */
  answered(record: NodeRecord, sentMs: number, nowMs: number): void {
    // A time after the last probe is forged, or was sent by an earlier process. The negation also rejects NaN.
    if (!(sentMs <= record.probedMs)) return;
    record.confirmedMs = Math.max(record.confirmedMs, sentMs);
    record.rttMs = nowMs - sentMs;
    record.unansweredSinceMs = NEVER;
    if (sentMs >= this.#announcesSinceMs) record.needsTimeout = false;
  }

  // ---- polls

  /** Sets and returns the time of the next poll. */
  schedulePoll(nowMs: number): number {
    if (this.#records.watchedCount === 0) return NEVER;
    const timeoutMs = this.#failureTimeoutMs();
    let dueMs = Math.min(this.#overdueMs, this.#announcesSinceMs);
    if (timeoutMs !== NO_FAILURE_TIMEOUT)
      dueMs = Math.min(dueMs, this.#records.rotationStartMs + RENEW_PART * timeoutMs);
    this.#pollMs = dueMs > nowMs ? dueMs : Math.min(this.#pollMs, nowMs + POLL_MS);
    return this.#pollMs;
  }

  cancelPoll(): void {
    this.#pollMs = NEVER;
  }

  /** A late poll means that this process was not running. It sent no probes then, and has not read the answers yet. */
  isPollLate(nowMs: number): boolean {
    return nowMs - this.#pollMs > POLL_MS;
  }

  /** Records that the poll takes place. If it is late, the delay does not count against the nodes that owe an answer. */
  polled(nowMs: number): void {
    if (this.isPollLate(nowMs)) this.#excusePause(nowMs);
    this.#pollMs = NEVER;
    if (!this.#records.watched.some(({ needsTimeout }) => needsTimeout)) this.#announcesSinceMs = NEVER;
  }

  #excusePause(nowMs: number): void {
    const lateMs = nowMs - this.#pollMs;
    for (const record of this.#records.watched)
      if (record.owesAnswer) record.unansweredSinceMs = Math.min(nowMs, record.unansweredSinceMs + lateMs);
  }

  /**
   * Returns the probes that are due, and records them as sent.
   * @param dissenters the nodes that have not confirmed all `suspects`, and so are asked for their report again
   */
  takeProbes(
    suspects: readonly NodeRecord[],
    dissenters: readonly NodeRecord[],
    nowMs: number,
  ): readonly Probe[] {
    const suspectedMs = Math.max(...suspects.map((record) => this.quietSinceMs(record)));
    const due = this.#records.watched.filter(
      (record) =>
        this.#isProbeDue(record, nowMs) ||
        (dissenters.includes(record) && this.#mayRepeat(record, suspectedMs, nowMs)),
    );
    return due.map((record) => {
      const isRepeat = record.owesAnswer;
      record.probedMs = nowMs;
      record.unansweredSinceMs = Math.min(record.unansweredSinceMs, nowMs);
      return { nodeId: record.nodeId, isRepeat };
    });
  }

  #isProbeDue(record: NodeRecord, nowMs: number): boolean {
    if (record.owesAnswer) return this.#mayRepeat(record, record.unansweredSinceMs, nowMs);
    if (record.needsTimeout) return true;
    const timeoutMs = this.#failureTimeoutMs();
    if (timeoutMs !== NO_FAILURE_TIMEOUT && nowMs - record.confirmedMs >= RENEW_PART * timeoutMs)
      return this.#mayRepeat(record, nowMs, nowMs);
    if (!record.isProbedFirst && !this.#probesAll) return false;
    // A node that has answered is asked again at growing intervals, in case it fails while the ring is stalled.
    const intervalMs = Math.max(this.#verifyMs, 2 * record.rttMs, (nowMs - this.#overdueMs) / 2);
    return (
      this.isTokenOverdue(nowMs) && nowMs - record.probedMs >= Math.min(intervalMs, PROBE_INTERVAL_MAX_MS)
    );
  }

  /**
   * Whether to repeat a probe that has gone unanswered since `sinceMs`. Probes back off, and wait for the last
   * round trip, because they would otherwise fill the queue of a node or a line that is merely slow. With a failure
   * timeout there must still be enough of them to outlast random loss.
   */
  #mayRepeat({ probedMs, rttMs }: NodeRecord, sinceMs: number, nowMs: number): boolean {
    const timeoutMs = this.#failureTimeoutMs();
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
    return INTERVAL_PER_NODE_MS * this.#records.watchedCount;
  }
}
