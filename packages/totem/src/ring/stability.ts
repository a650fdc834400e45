import type { ByteSpan } from "@corosync/codec";
import { isFromC, type Join } from "../wire/join.ts";
import { Mcast } from "../wire/mcast.ts";
import { isAruComplete, OrfToken } from "../wire/orf-token.ts";
import { decodeStabilityProbe, encodeStabilityProbe } from "../wire/stability-probe.ts";
import { continueProbation, scheduleHello, stabilityProbe } from "./admission.ts";
import { Timer } from "./deadlines.ts";
import { addAll, without } from "./node-set.ts";
import type { Situation } from "./policy/situation.ts";
import { separationCause } from "./reasons.ts";
import { GatherReason, type RingCore } from "./ring-core.ts";
import { situation } from "./ring-situation.ts";
import { sequenceDistance } from "./sequence.ts";
import { NO_QUARANTINE } from "./totem-config.ts";

/** Connects `Quarantine` to the ring: detects stalls, sends the stability probes, and acts on decisions (spec totem 6.8). */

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
/** After so many rotations without a message, a synchronization waits for something other than the ring. */
const IDLE_SYNC_ROTATIONS = 4;
/** The `sentMs` of an answer that only carries news. No probe was sent then, so it does not count as a measurement. */
const ANSWERS_NO_PROBE = Number.POSITIVE_INFINITY;

function isEnabled({ behaviour, config }: RingCore): boolean {
  return behaviour.handlePartialPartitions && config.quarantineMs !== NO_QUARANTINE;
}

/** The time without progress after which the ring counts as stalled. */
function stallLimitMs(core: RingCore): number {
  return core.silenceLimitMs / 2;
}

function isStall(core: RingCore, stallMs: number): boolean {
  return stallMs >= stallLimitMs(core);
}

/** Records whether the ring has made progress up to this token visit: all members deliver, or have nothing to deliver. */
export function noteVisit(core: RingCore, token: DataView): void {
  const { stall, rotation, hold } = core;
  const aru = token.getUint32(OrfToken.aruAt, true);
  const isComplete = isAruComplete(token);
  // The rotations of RECOVERY have no messages either, but say nothing about the synchronization.
  const ringRotations = sequenceDistance(rotation.installedTokenSeq, rotation.tokenSeq) / core.members.length;
  const hasProgressed = core.waitingTransAck
    ? isComplete && Math.min(rotation.seqUnchanged, ringRotations) >= IDLE_SYNC_ROTATIONS
    : isComplete || aru !== stall.aru;
  stall.aru = aru;
  if (hasProgressed) expectProgress(core, hold.mayBeHeld ? hold.waitMs : 0);
}

/** Begins to measure a stall, after the time for which the token may be held. */
export function expectProgress(core: RingCore, heldMs = 0): void {
  const { stall } = core;
  stall.sinceMs = core.nowMs + heldMs;
  if (stall.probing === null) core.deadlines.arm(Timer.stability, stall.sinceMs + stallLimitMs(core));
}

/** Handles the beginning of a stall, or the end of a probe interval. */
export function stabilityTimerExpired(core: RingCore): void {
  const { stall, quarantine, nowMs } = core;
  if (!isEnabled(core)) return;
  const now = situation(core);
  const { probing } = stall;
  if (defersProbes(core)) {
    stopProbing(core, nowMs + intervalMs(core, now));
    return;
  }
  if (probing === null) {
    startProbing(core, now);
    decideSeparations(core);
    return;
  }

  const elapsedMs = nowMs - probing.sentMs;
  // After a pause of this process, the answers have not been read yet.
  const wasPaused = elapsedMs > intervalMs(core, now) + stallLimitMs(core);
  if (wasPaused) expectProgress(core);
  const stallMs = nowMs - stall.sinceMs;
  const isStalled = isStall(core, stallMs);
  if (!wasPaused) endInterval(core, elapsedMs, stallMs, now);
  decideSeparations(core);
  enforceSeparations(core);

  if (isStalled || quarantine.needsProbes(situation(core))) probing.neededMs = nowMs;
  if (nowMs - probing.neededMs < now.failoverMs) {
    probing.sentMs = nowMs;
    sendProbes(core, now);
    return;
  }
  stopProbing(core, stall.sinceMs + stallLimitMs(core));
}

/**
 * Evaluates the probe interval that has just ended.
 * @param elapsedMs the length of the interval
 * @param stallMs for how long the ring has made no progress
 */
function endInterval(core: RingCore, elapsedMs: number, stallMs: number, now: Situation): void {
  const { stall, quarantine } = core;
  const excessMs = Math.min(elapsedMs, Math.max(0, stallMs - now.allowedPauseMs));
  for (const id of now.peers) if (exchangePing(core, id)) quarantine.blame.answered(id);
  const deliveredMs = isStall(core, stallMs) || stallMs >= DELIVERY_GAP_MS ? 0 : elapsedMs;
  quarantine.blame.endInterval({ excessMs, deliveredMs }, now);
  quarantine.split.review(stallMs, now);
  // Without pings, the answers of a C node are only assumed, and say nothing about its path.
  const answering = [...stall.measuredBy.keys()].filter((id) => quarantine.blame.probesOf(id).isUp);
  quarantine.withdrawal.review(answering, now);
  const deliversAlone = core.state === "operational" && core.members.length === 1 && !core.waitingTransAck;
  quarantine.ownRing.review(answering, deliversAlone, now);
}

/** Begins a stay in a ring of this node's own, unless the present ring works. */
export function formOwnRing(core: RingCore): void {
  const { quarantine, members, nowMs, stall } = core;
  // A ring with a lossy member can complete its synchronization, and still be too slow for Pacemaker.
  const isLossy = members.some((id) => quarantine.blame.probesOf(id).isLossy);
  // A synchronization that only waits for a quorum device is no stall. A new ring would have to wait all over again.
  const works = core.state === "operational" && !isLossy && !isStall(core, nowMs - stall.sinceMs);
  if (works || !isEnabled(core)) return;
  quarantine.ownRing.begin(situation(core));
  decideSeparations(core);
  enforceSeparations(core);
}

/** Whether this node is too far behind to measure others. It continues if only probes can end a penalty or a separation. */
function defersProbes({ health, quarantine, nowMs }: RingCore): boolean {
  return health.defersJudgement(nowMs) && quarantine.blame.isClear && quarantine.separations.size === 0;
}

/** @param nextCheckMs when to look for a stall again */
function stopProbing(core: RingCore, nextCheckMs: number): void {
  core.stall.probing = null;
  core.stall.measuredBy.clear();
  core.quarantine.blame.forgetProbes();
  decideSeparations(core);
  core.deadlines.arm(Timer.stability, nextCheckMs);
}

function intervalMs(core: RingCore, { peers }: Situation): number {
  const wantedMs = Math.min(stallLimitMs(core) / PROBES_PER_STALL, INTERVAL_MAX_MS);
  return Math.max(wantedMs, INTERVAL_PER_PEER_MS * peers.length);
}

function startProbing(core: RingCore, now: Situation): void {
  const { stall, nowMs } = core;
  stall.probing = { sentMs: nowMs, neededMs: nowMs };
  stall.sinceMs = Math.max(stall.sinceMs, nowMs - stallLimitMs(core));
  sendProbes(core, now);
}

function sendProbes(core: RingCore, now: Situation): void {
  // Probes travel as messages do, because a node may receive the token and yet no multicasts.
  core.environment.multicastProbe(stabilityProbe(core, ++core.stall.probeCount));
  core.deadlines.arm(Timer.stability, core.nowMs + intervalMs(core, now));
}

/**
 * Sends these nodes an answer, which carries this node's opinions.
 * @param sentMs the time in the probe that is answered, or `ANSWERS_NO_PROBE`
 * @param paddedBytes the length of that probe, so that a padded probe tests the way back too
 */
function answer(core: RingCore, nodeIds: readonly number[], sentMs: number, paddedBytes = 0): void {
  const probe = { sender: core.nodeId, isAnswer: true, sentMs, opinions: core.quarantine.opinions };
  const bytes = encodeStabilityProbe(probe, Math.min(paddedBytes, core.netMtuBytes + Mcast.payloadAt));
  for (const id of nodeIds) core.environment.sendToken(id, bytes, bytes.length);
}

/**
 * Pings a node through the transport, and returns whether it has answered the last time. That stands in for the probes
 * until the node has shown that it answers them, which C does not.
 */
function exchangePing(core: RingCore, nodeId: number): boolean {
  if (core.stall.measuredBy.get(nodeId) === "probes") return false;
  const hasAnswered = core.environment.ping?.(nodeId);
  if (hasAnswered !== undefined) {
    core.stall.measuredBy.set(nodeId, "pings");
    return hasAnswered;
  }
  // Without pings, all that is known about a C node is whether a ring could be formed with it.
  const { kind, state } = core.reachability.observe(nodeId);
  return kind === "c" && state.name === "reachable";
}

/** Handles a stability probe or an answer, in any state. */
export function receiveStabilityProbe(core: RingCore, packet: ByteSpan): void {
  const { sender, isAnswer, sentMs, opinions } = decodeStabilityProbe(packet);
  const { quarantine, nowMs } = core;
  if (!core.behaviour.handlePartialPartitions || !core.environment.peers().includes(sender)) return;
  if (isEnabled(core)) {
    core.stall.measuredBy.set(sender, "probes");
    if (isAnswer && core.reachability.observe(sender).probation?.takeAnswer(sentMs)) {
      continueProbation(core, sender, situation(core));
      scheduleHello(core);
    } else if (isAnswer && sentMs <= nowMs && nowMs - sentMs < stallLimitMs(core))
      quarantine.blame.answered(sender);
    // Padded probes would keep a narrow line full. Restarting the count postpones the next one while answers wait in a
    // queue.
    if (isAnswer && nowMs - sentMs > QUEUED_MS) core.stall.probeCount = 0;
    if (quarantine.opinionsReceived(sender, opinions, nowMs)) {
      decideSeparations(core);
      enforceSeparations(core);
    }
  }
  if (!isAnswer) answer(core, [sender], sentMs, packet.length);
}

/** Records a join if it is from a C node, even from one that is ignored. Such a join can begin or end a withdrawal. */
export function noteJoinIfFromC(core: RingCore, join: Join): void {
  if (!isFromC(join) || !core.environment.peers().includes(join.systemFrom)) return;
  core.stall.measuredBy.delete(join.systemFrom);
  const now = situation(core);
  const { withdrawal } = core.quarantine;
  if (isEnabled(core)) withdrawal.cJoinReceived(join, now);
  // The silence cannot wait for the next probe, or this node would end the ring that is forming without it.
  if (!core.ignores(join.systemFrom) && !withdrawal.isSilent(now)) return;
  core.reachability.foundToRunC(join.systemFrom, now);
  decideSeparations(core);
}

/** Records that this node has entered COMMIT. */
export function noteCommitted(core: RingCore): void {
  core.quarantine.committed(core.newMembers);
  decideSeparations(core);
}

/** Decides again whom to ignore, and tells the others and the log. */
export function decideSeparations(core: RingCore, now = situation(core)): void {
  if (!isEnabled(core)) return;
  const { quarantine, stall } = core;
  if (quarantine.decide(now)) answer(core, now.peers, ANSWERS_NO_PROBE);
  core.admissionLog.separationsChanged(quarantine.separations, now);
  for (const id of quarantine.separations.keys()) core.gather.consensus.delete(id);
  if (stall.probing === null && quarantine.needsProbes(now) && !defersProbes(core)) startProbing(core, now);
}

/** Makes candidates of the nodes that are kept out but needed after a failure, so that no ring lacks quorum meanwhile. */
export function proposeNeeded(core: RingCore): void {
  const { quarantine, gather } = core;
  const onProbation = core.reachability.neededFromProbation(situation(core));
  addAll(gather.processors, without(onProbation, [...quarantine.separations.keys()]));
  // C does not adopt the failed list of another ring, and would wait for its consensus timeout. A later merge is faster.
  const quarantined = [...quarantine.separations].flatMap(([id, { kind }]) =>
    kind === "quarantined" && core.reachability.observe(id).kind !== "c" ? id : [],
  );
  if (quarantined.length === 0) return;
  // The ring is about to enter GATHER, where opponents that are down no longer count. That may end a quarantine.
  decideSeparations(core, { ...situation(core), state: "gather" });
  // A node that is down may be back in a moment. But after a timeout, this node may be the one that is cut off, and must
  // not keep its quorum for another one.
  const mayWait = gather.failed.every((id) => gather.leavers.has(id));
  const needed = quarantined.filter(
    (id) => !core.ignores(id) && (mayWait || !quarantine.blame.probesOf(id).isDown),
  );
  addAll(gather.processors, needed);
}

/** Enters GATHER if the last decision excludes a candidate. */
function enforceSeparations(core: RingCore): void {
  const excluded = core.quarantine.exclusions(situation(core));
  if (excluded.length === 0) return;
  core.gather.cause ??= separationCause(core);
  core.transitions.gather(GatherReason.nodeFailed);
}
