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
 * The policy's handling of unstable nodes (spec totem 6.8). These functions detect stalls, request the stability
 * probes, pass the answers to `Quarantine`, and turn its decisions into actions.
 */

/** After this time without progress an interval no longer reduces penalties, even if the ring is not yet stalled. */
const DELIVERY_GAP_MS = 1000;
/** How many probes are sent within the time after which the ring counts as stalled. */
const PROBES_PER_STALL = 5;
/** The longest wanted interval. A quarantine ends after a number of probes, and a long token timeout must not prolong it. */
const INTERVAL_MAX_MS = 500;
/** What each peer adds to the interval. A node then sends at most 50 probes and answers a second. */
const INTERVAL_PER_PEER_MS = 40;
/** An answer that takes longer has waited in a queue. */
const QUEUED_MS = 500;
/** The `sentMs` of an answer that only carries news. No probe was sent then, so it does not count as a measurement. */
const ANSWERS_NO_PROBE = Number.POSITIVE_INFINITY;

function isEnabled({ config }: RingSnapshot): boolean {
  return config.quarantineMs !== NO_QUARANTINE;
}

/** The time without progress after which the ring counts as stalled. */
function stallLimitMs(silenceLimitMs: number): number {
  return silenceLimitMs / 2;
}

function isStall(stallMs: number, ring: RingSnapshot): boolean {
  return stallMs >= stallLimitMs(ring.silenceLimitMs);
}

/** See `MembershipPolicy.progressMade`. */
export function expectProgress({ stall }: PolicyState, dueMs: number, silenceLimitMs: number): number | null {
  stall.sinceMs = dueMs;
  return stall.probing === null ? dueMs + stallLimitMs(silenceLimitMs) : null;
}

/** Handles the beginning of a stall, or the end of a probe interval. */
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
  // After a pause of this process, the answers have not been read yet.
  const wasPaused = elapsedMs > intervalMs(now) + stallLimitMs(ring.silenceLimitMs);
  if (wasPaused) stall.sinceMs = nowMs;
  else endInterval(policy, elapsedMs, ring, now);
  if (isStall(nowMs - stall.sinceMs, ring)) probing.neededMs = nowMs;
  decideSeparations(policy, ring);
  enforceSeparations(policy, ring);
  stall.due = { type: "nextInterval" };
}

/**
 * Evaluates the probe interval that has just ended.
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
  // Without pings, the answers of a C node are only assumed, and say nothing about its path.
  const answering = [...stall.measuredBy.keys()].filter((id) => quarantine.blame.probesOf(id).isUp);
  quarantine.selfQuarantine.review(answering, now);
  const deliversAlone = ring.state === "operational" && ring.members.length === 1 && ring.isSynchronized;
  quarantine.ownRing.review(answering, deliversAlone, now);
}

/** See `MembershipPolicy.probesToSend`. */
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

/** Begins a stay in a ring of this node's own, unless the present ring works. */
export function formOwnRing(policy: PolicyState, ring: RingSnapshot): void {
  const { quarantine, stall } = policy;
  // A ring with a lossy member can complete its synchronization, and still be too slow for Pacemaker.
  const isLossy = ring.members.some((id) => quarantine.blame.probesOf(id).isLossy);
  // A synchronization that only waits for a quorum device is no stall. A new ring would have to wait all over again.
  const works = ring.state === "operational" && !isLossy && !isStall(ring.nowMs - stall.sinceMs, ring);
  if (works || !isEnabled(ring)) return;
  quarantine.ownRing.begin(policy.situation(ring));
  decideSeparations(policy, ring);
  enforceSeparations(policy, ring);
}

/** Whether this node is too far behind to measure others. It continues if only probes can end a penalty or a separation. */
function defersProbes({ quarantine }: PolicyState, ring: RingSnapshot): boolean {
  return ring.defersJudgement && quarantine.blame.isClear && quarantine.separations.size === 0;
}

/** @param nextCheckMs when to look for a stall again */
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
  // Probes travel as messages do, because a node may receive the token and yet no multicasts.
  sendProbe(policy, "all", ++policy.stall.probeCount, ring);
  policy.request({ type: "setTimer", timer: "stability", atMs: ring.nowMs + intervalMs(now) });
}

/**
 * Sends these nodes an answer, which carries this node's opinions.
 * @param sentMs the time in the probe that is answered, or `ANSWERS_NO_PROBE`
 * @param paddedBytes the length of that probe, so that a padded probe tests the way back too
 */
function answer(policy: PolicyState, to: readonly number[], sentMs: number, paddedBytes = 0): void {
  const probe = { sender: policy.nodeId, isAnswer: true, sentMs, opinions: policy.quarantine.opinions };
  policy.request({ type: "sendProbe", to, probe, paddedBytes });
}

/**
 * Pings a node through the transport, and returns whether it has answered the last time. That stands in for the probes
 * until the node has shown that it answers them, which C does not.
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

/** Handles a stability probe or an answer, in any state. */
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
  // Padded probes would keep a narrow line full. Restarting the count postpones the next one while answers wait in a
  // queue.
  if (isAnswer && nowMs - sentMs > QUEUED_MS) stall.probeCount = 0;
  if (quarantine.opinionsReceived(sender, opinions, nowMs)) {
    decideSeparations(policy, ring);
    enforceSeparations(policy, ring);
  }
}

/** Records a join if it is from a C node, even from one that is ignored. Such a join can begin or end a self-quarantine. */
export function noteJoinIfFromC(policy: PolicyState, join: Join, ring: RingSnapshot): void {
  if (!isFromC(join) || !policy.environment.peers().includes(join.systemFrom)) return;
  policy.stall.measuredBy.delete(join.systemFrom);
  const now = policy.situation(ring);
  const { selfQuarantine } = policy.quarantine;
  if (isEnabled(ring)) selfQuarantine.cJoinReceived(join, now);
  // The silence cannot wait for the next probe, or this node would end the ring that is forming without it.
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

/** Returns the nodes that are kept out but are needed after a failure, so that no ring lacks quorum meanwhile. */
export function neededNodes(policy: PolicyState, ring: RingSnapshot): readonly number[] {
  const { quarantine, reachability } = policy;
  const { gather } = ring;
  const onProbation = without(reachability.neededFromProbation(policy.situation(ring)), [
    ...quarantine.separations.keys(),
  ]);
  // C does not adopt the failed list of another ring, and would wait for its consensus timeout. A later merge is faster.
  const quarantined = [...quarantine.separations].flatMap(([id, { kind }]) =>
    kind === "quarantined" && reachability.observe(id).kind !== "c" ? id : [],
  );
  if (quarantined.length === 0) return onProbation;
  // The ring is about to enter GATHER, where opponents that are down no longer count. That may end a quarantine.
  decideSeparations(policy, { ...withCandidates(ring, onProbation), state: "gather" });
  // A node that is down may be back in a moment. But after a timeout, this node may be the one that is cut off, and must
  // not keep its quorum for another one.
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

/** Asks the ring to enter GATHER if the last decision excludes a candidate. */
function enforceSeparations(policy: PolicyState, ring: RingSnapshot): void {
  if (policy.quarantine.exclusions(policy.situation(ring)).length > 0)
    policy.request({ type: "enterGather" });
}
