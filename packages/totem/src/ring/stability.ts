import type { ByteSpan } from "@corosync/codec";
import type { LeftKind, MembershipReason } from "@corosync/virtual-synchrony";
import { isFromC, type Join } from "../wire/join.ts";
import { Mcast } from "../wire/mcast.ts";
import { OrfToken } from "../wire/orf-token.ts";
import { decodeStabilityProbe, encodeStabilityProbe } from "../wire/stability-probe.ts";
import { situation } from "./admission.ts";
import { Timer } from "./deadlines.ts";
import { addAll } from "./node-set.ts";
import type { Situation } from "./reachability/situation.ts";
import { separationCause } from "./reasons.ts";
import { GatherReason, type RingCore } from "./ring-core.ts";
import { sequenceDistance } from "./sequence.ts";
import { NO_QUARANTINE } from "./totem-config.ts";

/** Connects `Quarantine` to the ring: detects stalls, sends the stability probes, and acts on decisions (spec totem 6.8). */

/** A longer time without delivery is a stall. */
const STALL_MS = 1000;
const PROBES_PER_STALL = 5;
/** What each peer adds to the interval. A node then sends at most 50 probes and answers a second. */
const INTERVAL_PER_PEER_MS = 40;
/** One probe of so many is as long as a full mcast, because a path with a wrong MTU drops only long packets. */
const PADDED_EVERY = 4;
/** A transport that takes longer packets fragments them, and finds the MTU by itself. */
const JUMBO_FRAME_BYTES = 9000;
/** After so many rotations without a message, a synchronization waits for something other than the ring. */
const IDLE_SYNC_ROTATIONS = 4;
/** The reasons for a member's absence that show a fault between it and this node. */
const FAILURES: readonly LeftKind[] = ["refused", "restarted", "silent", "failedToReceive", "quarantined"];
/** The reasons that can also follow from the fault of a third node. They count only against a suspect. */
const POSSIBLE_FAILURES: readonly LeftKind[] = ["oneWayLink", "partialPartition"];

function isEnabled({ behaviour, config }: RingCore): boolean {
  return behaviour.handlePartialPartitions && config.quarantineMs !== NO_QUARANTINE;
}

function stallLimitMs(core: RingCore): number {
  return Math.min(STALL_MS, core.silenceLimitMs / 2);
}

/** Records whether the ring has made progress up to this token visit: it delivers, or has nothing to deliver. */
export function noteVisit(core: RingCore, token: DataView): void {
  const { stall, messages, rotation, hold } = core;
  const isComplete = token.getUint32(OrfToken.aruAt, true) === token.getUint32(OrfToken.seqAt, true);
  // The rotations of RECOVERY have no messages either, but say nothing about the synchronization.
  const ringRotations = sequenceDistance(rotation.installedTokenSeq, rotation.tokenSeq) / core.members.length;
  const hasProgressed = core.waitingTransAck
    ? isComplete && Math.min(rotation.seqUnchanged, ringRotations) >= IDLE_SYNC_ROTATIONS
    : isComplete || messages.highDelivered !== stall.deliveredSeq;
  stall.deliveredSeq = messages.highDelivered;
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
  const ranMs = probing?.sentMs ?? stall.sinceMs;
  // After a long pause this node may go straight to the next ring, without seeing that it was excluded.
  if (nowMs - ranMs >= now.failoverMs) quarantine.blame.thisNodeFailed(ranMs, now);
  if (probing === null) {
    startProbing(core, now);
    decide(core);
    return;
  }

  const elapsedMs = nowMs - probing.sentMs;
  // After a pause of this process, the answers have not been read yet.
  const wasPaused = elapsedMs > intervalMs(core, now) + stallLimitMs(core);
  if (wasPaused) expectProgress(core);
  const stallMs = nowMs - stall.sinceMs;
  const isStalled = stallMs >= stallLimitMs(core);
  if (wasPaused) quarantine.blame.thisNodePaused(now);
  else {
    const stalledMs = isStalled ? nowMs - Math.max(stall.sinceMs, probing.blamedMs) : 0;
    for (const id of now.peers) if (exchangePing(core, id)) quarantine.blame.answered(id, "inTime");
    quarantine.blame.endInterval(elapsedMs, stalledMs, now);
    quarantine.withdrawal.review(stallMs, now);
  }
  if (isStalled) probing.blamedMs = nowMs;
  decide(core);
  enforce(core);

  if (isStalled || quarantine.needsProbes(situation(core))) probing.neededMs = nowMs;
  if (nowMs - probing.neededMs < now.failoverMs) {
    probing.sentMs = nowMs;
    sendProbes(core, now);
    return;
  }
  stall.probing = null;
  stall.measuredBy.clear();
  quarantine.blame.forgetProbes();
  decide(core);
  core.deadlines.arm(Timer.stability, stall.sinceMs + stallLimitMs(core));
}

function intervalMs(core: RingCore, { peers }: Situation): number {
  return Math.max(stallLimitMs(core) / PROBES_PER_STALL, INTERVAL_PER_PEER_MS * peers.length);
}

function startProbing(core: RingCore, now: Situation): void {
  const { stall, nowMs } = core;
  stall.probing = { sentMs: nowMs, blamedMs: nowMs, neededMs: nowMs };
  stall.sinceMs = Math.max(stall.sinceMs, nowMs - stallLimitMs(core));
  sendProbes(core, now);
}

function sendProbes(core: RingCore, now: Situation): void {
  const isPadded = ++core.stall.probeCount % PADDED_EVERY === 0;
  send(core, now.peers, false, core.nowMs, isPadded ? Number.POSITIVE_INFINITY : 0);
  core.deadlines.arm(Timer.stability, core.nowMs + intervalMs(core, now));
}

function send(
  core: RingCore,
  nodeIds: readonly number[],
  isAnswer: boolean,
  sentMs: number,
  wantedBytes = 0,
): void {
  const { opinions } = core.quarantine;
  const fullBytes = core.netMtuBytes + Mcast.payloadAt;
  const paddedBytes = fullBytes > JUMBO_FRAME_BYTES ? 0 : Math.min(wantedBytes, fullBytes);
  const bytes = encodeStabilityProbe({ sender: core.nodeId, isAnswer, sentMs, opinions }, paddedBytes);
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
    quarantine.blame.heard(sender, nowMs);
    if (isAnswer && sentMs <= nowMs)
      quarantine.blame.answered(sender, nowMs - sentMs < core.silenceLimitMs / 2 ? "inTime" : "late");
    if (quarantine.opinionsReceived(sender, opinions, nowMs)) {
      decide(core);
      enforce(core);
    }
  }
  if (!isAnswer) send(core, [sender], true, sentMs, packet.length);
}

/** Records a join, even from a node that is ignored. */
export function noteJoinOfC(core: RingCore, join: Join): void {
  if (!isFromC(join)) return;
  core.stall.measuredBy.delete(join.systemFrom);
  const now = situation(core);
  core.quarantine.cJoinReceived(join, now);
  if (!core.ignores(join.systemFrom)) return;
  core.reachability.foundToRunC(join.systemFrom, now);
  decide(core);
}

/** Records that this node has entered COMMIT. */
export function noteCommitted(core: RingCore): void {
  core.quarantine.committed(core.newMembers, situation(core));
  decide(core);
}

/** Records that the new members are about to replace the old ones. */
export function noteFailures(core: RingCore, { left }: MembershipReason): void {
  if (!isEnabled(core)) return;
  const now = situation(core);
  const failed = left.flatMap(({ kind, nodeIds }) =>
    nodeIds.filter(
      (id) => FAILURES.includes(kind) || (POSSIBLE_FAILURES.includes(kind) && now.isSuspect(id)),
    ),
  );
  core.quarantine.installed(core.newMembers, failed, now);
}

/** Decides again whom to ignore, and tells the others and the log. */
export function decide(core: RingCore): void {
  if (!isEnabled(core)) return;
  const { quarantine, stall } = core;
  const now = situation(core);
  // News goes out as an answer to no probe, so that it does not change the measurements.
  if (quarantine.decide(now)) send(core, now.peers, true, Number.POSITIVE_INFINITY);
  core.admissionLog.separationsChanged(quarantine.separations, now);
  for (const id of quarantine.separations.keys()) core.gather.consensus.delete(id);
  if (stall.probing === null && quarantine.needsProbes(now)) startProbing(core, now);
}

/** Makes candidates of the quarantined nodes that are needed after a failure, so that no ring lacks quorum meanwhile. */
export function proposeNeeded(core: RingCore): void {
  const { quarantine } = core;
  // C does not adopt the failed list of another ring, and would wait for its consensus timeout. A later merge is faster.
  const quarantined = [...quarantine.separations].flatMap(([id, { kind }]) =>
    kind === "quarantined" && core.reachability.observe(id).kind !== "c" ? id : [],
  );
  if (quarantined.length === 0) return;
  decide(core);
  const needed = quarantined.filter((id) => !core.ignores(id) && !quarantine.blame.probesOf(id).isDown);
  addAll(core.gather.processors, needed);
}

function enforce(core: RingCore): void {
  const excluded = core.quarantine.exclusions(situation(core));
  if (excluded.length === 0) return;
  core.gather.cause ??= separationCause(core);
  core.transitions.gather(GatherReason.nodeFailed);
}
