import { invariantViolated } from "@corosync/support";
import { isFromC, type Join } from "../../wire/join.ts";
import type { StabilityProbe } from "../../wire/stability-probe.ts";
import { addAll, without } from "../node-set.ts";
import { NO_QUARANTINE } from "../totem-config.ts";
import { continueProbation, scheduleHello, sendProbe } from "./admission.ts";
import type { PolicyState } from "./policy-state.ts";
import type { RingSnapshot } from "./ring-snapshot.ts";
import type { Situation } from "./situation.ts";

/**
 * Connects the ring's events to the rules for unstable nodes (spec totem 6.8). The header of quarantine.ts explains how
 * a quarantine is decided.
 *
 * A stalled ring does not show which node is at fault, and a healthy ring should not pay for measurements. Nodes
 * therefore measure packet loss only from the beginning of a stall until its consequences have ended. The functions in
 * this file detect stalls, request the *stability probes*, pass the answers to `Quarantine`, and turn its decisions
 * into actions for the ring.
 *
 * For example, with three nodes and a token timeout of 3.65 s, a node detects a stall after 1.8 s without progress. The
 * node then multicasts a probe every 365 ms, and decides after each interval which peers to ignore. Probing stops once
 * there has been no reason for it during one failover, which is 8 s.
 */

/**
 * After this time without progress, the ring no longer counts as delivering messages, even if it does not count as
 * stalled yet. The peers' penalties for earlier stalls then stop shrinking.
 */
const DELIVERY_GAP_MS = 1000;
/**
 * The number of probe intervals that fit into `stallLimitMs`, the time without progress after which the ring counts as
 * stalled.
 */
const PROBES_PER_STALL = 5;
/**
 * The maximum interval between stability probes, unless the size of the cluster requires a longer one. Ending a
 * quarantine takes a certain number of probes, so a long token timeout must not stretch the interval.
 */
const INTERVAL_MAX_MS = 500;
/**
 * The minimum interval between stability probes, per peer. With this spacing, a node sends at most 50 probes and
 * answers a second.
 */
const INTERVAL_PER_PEER_MS = 40;
/**
 * If the answer to a probe takes longer than this, the probe or the answer is assumed to have waited in the queue of a
 * saturated link.
 */
const QUEUED_MS = 500;
/**
 * The `sentMs` of an unsolicited answer, which a node sends only to announce that its opinions of its peers have
 * changed. No probe was sent at this time, so the receiver does not count the packet as an answered probe.
 */
const ANSWERS_NO_PROBE = Number.POSITIVE_INFINITY;

function isEnabled({ config }: RingSnapshot): boolean {
  return config.quarantineMs !== NO_QUARANTINE;
}

/**
 * Returns how long the ring may make no progress before it counts as stalled, in milliseconds.
 * @param silenceLimitMs the token timeout, or the failure timeout if that is shorter
 */
function stallLimitMs(silenceLimitMs: number): number {
  return silenceLimitMs / 2;
}

function isStall(stallMs: number, ring: RingSnapshot): boolean {
  return stallMs >= stallLimitMs(ring.silenceLimitMs);
}

/**
 * Records that the ring has made progress, and that a lack of progress counts again from `dueMs`. Returns when to check
 * for a stall, or null if probing is already under way. Implements `MembershipPolicy.progressMade`.
 */
export function expectProgress({ stall }: PolicyState, dueMs: number, silenceLimitMs: number): number | null {
  stall.sinceMs = dueMs;
  return stall.probing === null ? dueMs + stallLimitMs(silenceLimitMs) : null;
}

/**
 * Called when the stability timer expires. If probing has not begun, the ring has just stalled, and probing starts.
 * Otherwise a probe interval has ended, and its results are evaluated.
 */
export function stabilityTimerExpired(policy: PolicyState, ring: RingSnapshot): void {
  if (!isEnabled(ring)) return;
  const { stall } = policy;
  const { probing } = stall;
  const { nowMs } = ring;
  const now = policy.situation(ring);
  if (defersProbes(policy, ring)) {
    stopProbing(policy, nowMs + intervalMs(now), ring);
    return;
  }
  if (probing === null) {
    startProbing(policy, ring, now);
    decideSeparations(policy, ring);
    return;
  }

  const elapsedMs = nowMs - probing.sentMs;
  // If this process was paused, the answers have not been read yet, so the interval must not count as missed probes.
  const wasPaused = elapsedMs > intervalMs(now) + stallLimitMs(ring.silenceLimitMs);
  if (wasPaused) stall.sinceMs = nowMs;
  else endInterval(policy, elapsedMs, ring, now);
  if (isStall(nowMs - stall.sinceMs, ring)) probing.neededMs = nowMs;
  decideSeparations(policy, ring);
  enforceSeparations(policy, ring);
  stall.due = { type: "nextInterval" };
}

/**
 * Evaluates the probe interval that has just ended. Charges the stall time to the peers that are to blame, and reviews
 * any split, self-quarantine or stay in a single-node ring.
 * @param elapsedMs the length of the interval
 */
function endInterval(policy: PolicyState, elapsedMs: number, ring: RingSnapshot, now: Situation): void {
  const { stall, quarantine } = policy;
  const stallMs = ring.nowMs - stall.sinceMs;
  const excessMs = Math.min(elapsedMs, Math.max(0, stallMs - now.allowedPauseMs));
  for (const id of now.peers) if (exchangePing(policy, id)) quarantine.blame.answered(id);
  const deliveredMs = isStall(stallMs, ring) || stallMs >= DELIVERY_GAP_MS ? 0 : elapsedMs;
  quarantine.blame.endInterval({ excessMs, deliveredMs }, now);
  quarantine.split.review(stallMs, now);
  // Consider only the peers that are really measured. Without pings, a C Corosync node is merely assumed to answer,
  // which says nothing about its path.
  const answering = [...stall.measuredBy.keys()].filter((id) => quarantine.blame.probesOf(id).isUp);
  quarantine.selfQuarantine.review(answering, now);
  const deliversAlone = ring.state === "operational" && ring.members.length === 1 && ring.isSynchronized;
  quarantine.ownRing.review(answering, deliversAlone, now);
}

/**
 * Requests the stability probes, or the answer to a probe, that the last event has made due. Implements
 * `MembershipPolicy.probesToSend`.
 */
export function sendDueProbes(policy: PolicyState, ring: RingSnapshot): void {
  const { due } = policy.stall;
  policy.stall.due = { type: "none" };
  if (due.type === "answer") answer(policy, [due.to], due.sentMs, due.paddedBytes);
  else if (due.type === "nextInterval") beginNextInterval(policy, ring);
}

/** Sends the next probes, or stops probing if there has been no reason for probes during a whole failover. */
function beginNextInterval(policy: PolicyState, ring: RingSnapshot): void {
  const { stall, quarantine } = policy;
  const probing = stall.probing ?? invariantViolated("a probe interval has ended, but none had begun");
  const now = policy.situation(ring);
  if (quarantine.needsProbes(now)) probing.neededMs = ring.nowMs;
  if (ring.nowMs - probing.neededMs < now.failoverMs) {
    probing.sentMs = ring.nowMs;
    probeAll(policy, ring, now);
  } else stopProbing(policy, stall.sinceMs + stallLimitMs(ring.silenceLimitMs), ring);
}

/**
 * Makes this node ignore all peers and form a single-node ring, so that programs can act on a loss of quorum. Does
 * nothing if the current ring works, or if `quarantine_time` is 0.
 */
export function formOwnRing(policy: PolicyState, ring: RingSnapshot): void {
  const { quarantine, stall } = policy;
  // A ring with a lossy member can complete its synchronization, and still be too slow for Pacemaker.
  const isLossy = ring.members.some((id) => quarantine.blame.probesOf(id).isLossy);
  // A synchronization that is only waiting for a quorum device does not count as a stall. A new ring would have to wait
  // for the device all over again.
  const works = ring.state === "operational" && !isLossy && !isStall(ring.nowMs - stall.sinceMs, ring);
  if (works || !isEnabled(ring)) return;
  quarantine.ownRing.begin(policy.situation(ring));
  decideSeparations(policy, ring);
  enforceSeparations(policy, ring);
}

/**
 * Returns true if this node is too overloaded to measure its peers reliably, and should send no probes
 * (spec totem 6.9). Probing continues nevertheless while a peer has a penalty, is accused or is ignored, because only
 * probes can end those states.
 */
function defersProbes({ quarantine }: PolicyState, ring: RingSnapshot): boolean {
  return ring.defersJudgement && quarantine.blame.isClear && quarantine.separations.size === 0;
}

/**
 * Stops sending stability probes, and discards their results.
 * @param nextCheckMs when to check for a stall again
 */
function stopProbing(policy: PolicyState, nextCheckMs: number, ring: RingSnapshot): void {
  policy.stall.probing = null;
  policy.stall.measuredBy.clear();
  policy.quarantine.blame.forgetProbes();
  decideSeparations(policy, ring);
  policy.request({ type: "setTimer", timer: "stability", atMs: nextCheckMs });
}

function intervalMs({ allowedPauseMs, peers }: Situation): number {
  const wantedMs = Math.min(stallLimitMs(allowedPauseMs) / PROBES_PER_STALL, INTERVAL_MAX_MS);
  return Math.max(wantedMs, INTERVAL_PER_PEER_MS * peers.length);
}

function startProbing(policy: PolicyState, ring: RingSnapshot, now: Situation): void {
  const { stall } = policy;
  const { nowMs } = ring;
  stall.probing = { sentMs: nowMs, neededMs: nowMs };
  stall.sinceMs = Math.max(stall.sinceMs, nowMs - stallLimitMs(ring.silenceLimitMs));
  probeAll(policy, ring, now);
}

function probeAll(policy: PolicyState, ring: RingSnapshot, now: Situation): void {
  // Multicast the probe in the same way as a message, because a node may receive the token and yet no multicasts.
  sendProbe(policy, "all", ++policy.stall.probeCount, ring);
  policy.request({ type: "setTimer", timer: "stability", atMs: ring.nowMs + intervalMs(now) });
}

/**
 * Sends the nodes in `to` an answer to a stability probe. The answer carries this node's opinions of its peers.
 * @param sentMs the timestamp in the probe that is answered, or `ANSWERS_NO_PROBE` for an unsolicited answer
 * @param paddedBytes the length of that probe, so that a padded probe tests the return path too
 */
function answer(policy: PolicyState, to: readonly number[], sentMs: number, paddedBytes = 0): void {
  const probe = { sender: policy.nodeId, isAnswer: true, sentMs, opinions: policy.quarantine.opinions };
  policy.request({ type: "sendProbe", to, probe, paddedBytes });
}

/**
 * Sends a transport-level ping to a node, and returns true if the node answered the previous ping. Pings take the place
 * of stability probes until the node has shown that it answers probes, which C Corosync never does. From then on, this
 * function sends nothing and returns false.
 */
function exchangePing(policy: PolicyState, nodeId: number): boolean {
  if (policy.stall.measuredBy.get(nodeId) === "probes") return false;
  const hasAnswered = policy.environment.ping?.(nodeId);
  if (hasAnswered !== undefined) {
    policy.stall.measuredBy.set(nodeId, "pings");
    return hasAnswered;
  }
  // Without pings, all that is known about a C node is whether a ring could be formed with it.
  const { kind, state } = policy.reachability.observe(nodeId);
  return kind === "c" && state.name === "reachable";
}

/**
 * Handles a received stability probe, or the answer to a probe, in any membership state. Schedules the answer to a
 * probe, counts an answer that has arrived in time, and records the sender's opinions.
 */
export function noteProbe(
  policy: PolicyState,
  { sender, isAnswer, sentMs, opinions }: StabilityProbe,
  lengthBytes: number,
  ring: RingSnapshot,
): void {
  const { quarantine, stall } = policy;
  const { nowMs } = ring;
  if (!policy.environment.peers().includes(sender)) return;
  if (!isAnswer)
    stall.due = {
      type: "answer",
      to: sender,
      sentMs,
      paddedBytes: Math.min(lengthBytes, ring.mcastBytesMax),
    };
  if (!isEnabled(ring)) return;
  stall.measuredBy.set(sender, "probes");
  if (isAnswer && policy.reachability.observe(sender).probation?.takeAnswer(sentMs)) {
    continueProbation(policy, sender, ring, policy.situation(ring));
    scheduleHello(policy, ring);
  } else if (isAnswer && sentMs <= nowMs && nowMs - sentMs < stallLimitMs(ring.silenceLimitMs))
    quarantine.blame.answered(sender);
  // Padded probes would keep a slow link saturated. While answers are being delayed in a queue, restart the count to
  // postpone the next padded probe.
  if (isAnswer && nowMs - sentMs > QUEUED_MS) stall.probeCount = 0;
  if (quarantine.opinionsReceived(sender, opinions, nowMs)) {
    decideSeparations(policy, ring);
    enforceSeparations(policy, ring);
  }
}

/**
 * Handles a join if its sender runs C Corosync, even if this node is ignoring the sender. Such a join can begin or end
 * this node's self-quarantine.
 */
export function noteJoinIfFromC(policy: PolicyState, join: Join, ring: RingSnapshot): void {
  if (!isFromC(join) || !policy.environment.peers().includes(join.systemFrom)) return;
  policy.stall.measuredBy.delete(join.systemFrom);
  const now = policy.situation(ring);
  const { selfQuarantine } = policy.quarantine;
  if (isEnabled(ring)) selfQuarantine.cJoinReceived(join, now);
  // A self-quarantine must take effect now and not after the next probe interval. Otherwise this node would end the
  // ring that is forming without it.
  if (!policy.ignores(join.systemFrom) && !selfQuarantine.isSilent(now)) return;
  policy.reachability.foundToRunC(join.systemFrom, now);
  decideSeparations(policy, ring);
}

/** Decides again which nodes to ignore, and tells the ring, the peers and the log. */
export function decideSeparations(policy: PolicyState, ring: RingSnapshot): void {
  if (!isEnabled(ring)) return;
  const { quarantine, stall } = policy;
  const now = policy.situation(ring);
  const hasNews = quarantine.decide(now);
  policy.request({ type: "ignore", separations: quarantine.separations });
  if (hasNews) answer(policy, now.peers, ANSWERS_NO_PROBE);
  policy.admissionLog.separationsChanged(quarantine.separations, now);
  if (stall.probing === null && quarantine.needsProbes(now) && !defersProbes(policy, ring))
    startProbing(policy, ring, now);
}

/**
 * Returns the nodes that are on probation or in quarantine, but are needed for quorum now that the ring is changing.
 * Proposing these nodes for the very next ring avoids an intermediate ring without quorum.
 */
export function neededNodes(policy: PolicyState, ring: RingSnapshot): readonly number[] {
  const { quarantine, reachability } = policy;
  const { gather } = ring;
  const onProbation = without(reachability.neededFromProbation(policy.situation(ring)), [
    ...quarantine.separations.keys(),
  ]);
  // Leave out the quarantined C Corosync nodes. Such a node does not adopt the failed list of another ring, and would
  // wait for its consensus timeout, so a later merge is faster.
  const quarantined = [...quarantine.separations].flatMap(([id, { kind }]) =>
    kind === "quarantined" && reachability.observe(id).kind !== "c" ? id : [],
  );
  if (quarantined.length === 0) return onProbation;
  // The ring is about to enter GATHER, where the quarantine votes of nodes that are down no longer count. That may end
  // a quarantine.
  decideSeparations(policy, { ...withCandidates(ring, onProbation), state: "gather" });
  // A quarantined node that is down may be back in a moment, so it is normally worth waiting for. But if a node has
  // been excluded by a timeout, this node may be the one that is cut off, and must not keep its quorum for another
  // timeout.
  const mayWait = gather.failed.every((id) => gather.leavers.has(id));
  const released = quarantined.filter(
    (id) => !policy.ignores(id) && (mayWait || !quarantine.blame.probesOf(id).isDown),
  );
  return [...onProbation, ...released];
}

/** Returns the snapshot as it will be when the ring has proposed these nodes. */
export function withCandidates(ring: RingSnapshot, nodeIds: readonly number[]): RingSnapshot {
  const processors = [...ring.gather.processors];
  addAll(processors, nodeIds);
  return { ...ring, gather: { ...ring.gather, processors } };
}

/** Asks the ring to enter GATHER if a node that is now ignored must be put on the failed list. */
function enforceSeparations(policy: PolicyState, ring: RingSnapshot): void {
  if (policy.quarantine.exclusions(policy.situation(ring)).length > 0)
    policy.request({ type: "enterGather" });
}
