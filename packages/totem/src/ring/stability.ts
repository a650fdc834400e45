import type { ByteSpan } from "@corosync/codec";
import type { MembershipReason } from "@corosync/virtual-synchrony";
import { isFromC, type Join } from "../wire/join.ts";
import { OrfToken } from "../wire/orf-token.ts";
import { decodeStabilityProbe, encodeStabilityProbe } from "../wire/stability-probe.ts";
import { situation } from "./admission.ts";
import { Timer } from "./deadlines.ts";
import { addAll, without } from "./node-set.ts";
import type { Situation } from "./reachability/situation.ts";
import { separationCause } from "./reasons.ts";
import { GatherReason, type RingCore } from "./ring-core.ts";
import { NO_QUARANTINE } from "./totem-config.ts";

/** Connects `Quarantine` to the ring: detects stalls, sends the stability probes, and acts on decisions (spec totem 6.8). */

/** A longer time without delivery is a stall, and a later answer to a probe counts as missed. */
const STALL_MS = 1000;
const PROBE_INTERVAL_MIN_MS = 200;
/** What each peer adds to the interval. A node then sends at most 50 probes and answers a second. */
const INTERVAL_PER_PEER_MS = 40;
/** After so many rotations without a message, a synchronization waits for something other than the ring. */
const IDLE_SYNC_ROTATIONS = 4;
/** The reasons for a member's absence that show a fault between it and this node. */
const FAILURES: readonly string[] = [
  "refused",
  "restarted",
  "silent",
  "oneWayLink",
  "failedToReceive",
  "quarantined",
];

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
  const hasProgressed = core.waitingTransAck
    ? isComplete && rotation.seqUnchanged >= IDLE_SYNC_ROTATIONS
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
  if (probing === null) return startProbing(core, now);

  const elapsedMs = nowMs - probing.sentMs;
  // After a pause of this process, the answers have not been read yet.
  const wasPaused = elapsedMs > intervalMs(now) + stallLimitMs(core);
  if (wasPaused) expectProgress(core);
  const stallMs = nowMs - stall.sinceMs;
  const isStalled = stallMs >= stallLimitMs(core);
  if (!wasPaused) {
    const stalledMs = isStalled ? nowMs - Math.max(stall.sinceMs, probing.blamedMs) : 0;
    for (const id of now.peers) if (hasAnsweredPing(core, id)) quarantine.blame.answered(id, "inTime");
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
  quarantine.blame.forgetProbes();
  decide(core);
  core.deadlines.arm(Timer.stability, stall.sinceMs + stallLimitMs(core));
}

function intervalMs({ peers }: Situation): number {
  return Math.max(PROBE_INTERVAL_MIN_MS, INTERVAL_PER_PEER_MS * peers.length);
}

function startProbing(core: RingCore, now: Situation): void {
  const { stall, nowMs } = core;
  stall.probing = { sentMs: nowMs, blamedMs: nowMs, neededMs: nowMs };
  stall.sinceMs = Math.max(stall.sinceMs, nowMs - stallLimitMs(core));
  sendProbes(core, now);
}

function sendProbes(core: RingCore, now: Situation): void {
  send(core, now.peers, false, core.nowMs);
  for (const id of now.peers) if (needsPings(core, id)) core.environment.ping?.(id);
  core.deadlines.arm(Timer.stability, core.nowMs + intervalMs(now));
}

function send(core: RingCore, nodeIds: readonly number[], isAnswer: boolean, sentMs: number): void {
  const { opinions } = core.quarantine;
  const bytes = encodeStabilityProbe({ sender: core.nodeId, isAnswer, sentMs, opinions });
  for (const id of nodeIds) core.environment.sendToken(id, bytes, bytes.length);
}

/** C answers no probes, so the transport's pings stand in for them until a node has shown that it does. */
function needsPings({ stall }: RingCore, nodeId: number): boolean {
  return !stall.answerers.has(nodeId);
}

function hasAnsweredPing(core: RingCore, nodeId: number): boolean {
  if (!needsPings(core, nodeId)) return false;
  const answeredMs = core.environment.pingAnsweredMs?.(nodeId);
  if (answeredMs !== undefined) return answeredMs >= core.stall.probing!.sentMs;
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
    core.stall.answerers.add(sender);
    quarantine.blame.heard(sender, nowMs);
    if (isAnswer && sentMs <= nowMs)
      quarantine.blame.answered(sender, nowMs - sentMs < stallLimitMs(core) ? "inTime" : "late");
    if (quarantine.opinionsReceived(sender, opinions, nowMs)) {
      decide(core);
      enforce(core);
    }
  }
  if (!isAnswer) send(core, [sender], true, sentMs);
}

/** Records a join, even from a node that is ignored. */
export function noteJoinOfC(core: RingCore, join: Join): void {
  if (!isFromC(join)) return;
  core.stall.answerers.delete(join.systemFrom);
  core.quarantine.withdrawal.cJoinReceived(join);
}

/** Records that the new members are about to replace the old ones. */
export function noteFailures(core: RingCore, { left }: MembershipReason): void {
  if (!isEnabled(core)) return;
  const failed = left.flatMap(({ kind, nodeIds }) => (FAILURES.includes(kind) ? nodeIds : []));
  core.quarantine.installed(core.newMembers, failed, situation(core));
}

/** Decides again whom to ignore, and tells the others and the log. */
export function decide(core: RingCore): void {
  if (!isEnabled(core)) return;
  const { quarantine, stall } = core;
  const now = situation(core);
  const before = quarantine.separations;
  // News goes out as an answer to no probe, so that it does not change the measurements.
  if (quarantine.decide(now)) send(core, now.peers, true, Number.POSITIVE_INFINITY);
  core.admissionLog.separationsChanged(before, quarantine.separations, now);
  for (const id of quarantine.separations.keys()) core.gather.consensus.delete(id);
  if (stall.probing === null && quarantine.needsProbes(now)) startProbing(core, now);
}

/** Makes candidates of the quarantined nodes that are needed after a failure, so that no ring lacks quorum meanwhile. */
export function proposeNeeded(core: RingCore): void {
  const { quarantine } = core;
  const quarantined = [...quarantine.separations].flatMap(([id, { kind }]) =>
    kind === "quarantined" ? id : [],
  );
  if (quarantined.length === 0) return;
  decide(core);
  const released = without(quarantined, [...quarantine.separations.keys()]);
  const alive = released.filter((id) => !quarantine.blame.probesOf(id).isDown);
  addAll(core.gather.processors, alive);
}

function enforce(core: RingCore): void {
  const excluded = core.quarantine.exclusions(situation(core));
  if (excluded.length === 0) return;
  core.gather.cause ??= separationCause(core);
  if (core.state === "recovery") core.restoreOldRing();
  core.transitions.gather(GatherReason.nodeFailed);
}
