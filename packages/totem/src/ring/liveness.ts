import type { ByteSpan } from "@corosync/codec";
import { decodeLivenessProbe, encodeLivenessProbe, type LivenessProbe } from "../wire/liveness-probe.ts";
import { sameRing } from "../wire/ring-id-field.ts";
import { noteTimedOut } from "./admission.ts";
import { Timer } from "./deadlines.ts";
import type { Evidence } from "./failure-detector/node-records.ts";
import type { Failure } from "./failure-detector.ts";
import { addAll, ascending, without } from "./node-set.ts";
import { failureCause } from "./reasons.ts";
import { GatherReason, type RingCore } from "./ring-core.ts";
import { logFailureTimeout, logTokenMismatch } from "./timeout-mismatch.ts";
import { expectReleasedToken, sendHoldCancel, sendTokenAgain, tokenMissed } from "./token-timing.ts";

/** Connects the failure detector to the ring: sends and answers probes, and excludes failed nodes (spec totem 13.6). */

/** The part of the failure timeout within which a join is expected to reach a node, even by way of another node. */
export const GATHER_PART = 1 / 4;
/** In a ring of up to this size, an overdue token makes each node probe all others, which saves a step. */
const SMALL_RING_NODES = 6;
/** In a larger ring each probes this many of our nodes. They are its witnesses if it can send but not receive. */
const PROBED_SUCCESSORS = 2;

/** Updates the detector with the nodes that this one is in a ring with, or wants to be. */
export function watchNodes(core: RingCore, nodeIds: readonly number[]): void {
  if (!core.behaviour.detectFailures) return;
  const first = probedFirst(core, ascending(nodeIds));
  const nodes = without(nodeIds, [core.nodeId]).map((nodeId) => ({
    nodeId,
    kind: core.reachability.observe(nodeId).kind,
    isMember: core.members.includes(nodeId),
    isProbedFirst: first.includes(nodeId),
  }));
  core.detector.watch(nodes, core.nowMs);
  core.armProbe();
}

/** The nodes to probe whenever the token is overdue: the representative, which may hold it, and the next in the ring. */
function probedFirst(core: RingCore, ring: readonly number[]): readonly number[] {
  if (ring.length <= SMALL_RING_NODES) return ring;
  const higher = ring.filter((id) => id > core.nodeId);
  const lower = ring.filter((id) => id < core.nodeId);
  const successors = [...higher, ...lower];
  // C nodes probe nobody, so this node covers all up to the next ones of ours.
  const ours = successors.filter((id) => core.reachability.observe(id).kind !== "c");
  const last = ours[PROBED_SUCCESSORS - 1];
  if (last === undefined) return ring;
  const representative = ring[0]!;
  const covered = successors.slice(0, successors.indexOf(last) + 1);
  return [representative, ...covered];
}

/** Passes on the transport's evidence that a node's daemon has ended. */
export function suspect(core: RingCore, nodeId: number, evidence: Evidence): void {
  if (evidence === "refused" && !core.config.trustPortUnreachable) return;
  core.detector.suspect(nodeId, evidence, core.nowMs);
}

export function probeTimerExpired(core: RingCore): void {
  const probes = core.detector.poll(core.nowMs);
  exclude(core, core.detector.failures(core.nowMs));
  separateFromUnanswering(core);
  if (probes.length > 0) {
    const probe = probeOf(core, "question", core.nowMs);
    const bytes = encodeLivenessProbe(probe);
    for (const { nodeId, isRepeat } of probes) {
      if (isRepeat) core.environment.checkLinks?.(nodeId);
      core.environment.sendToken(nodeId, bytes, bytes.length);
      // A C representative ignores the probe, and may be holding the token.
      const isRepresentative = nodeId === core.ringId.representative;
      const mayHoldToken = isRepresentative && core.reachability.observe(nodeId).kind !== "ours";
      if (mayHoldToken && probe.tokenOverdue && !isRepeat) sendHoldCancel(core);
    }
  }
  core.armProbe();
}

function probeOf(core: RingCore, kind: "question" | "answer", sentMs: number): LivenessProbe {
  const { detector, config, nowMs } = core;
  return {
    sender: core.nodeId,
    isAnswer: kind === "answer",
    tokenOverdue: core.state === "operational" && detector.isTokenOverdue(nowMs),
    needsWitnesses: detector.hasEvidence,
    ringId: core.ringId,
    sentMs,
    failureTimeoutMs: config.failureTimeoutMs,
    tokenTimeoutMs: config.tokenTimeoutMs,
    unresponsive: detector.report(nowMs),
  };
}

/** Handles a probe or an answer in any state. */
export function receiveProbe(core: RingCore, packet: ByteSpan): void {
  const probe = decodeLivenessProbe(packet);
  const { sender, sentMs } = probe;
  const isWatched = core.detector.reported(sender, probe.failureTimeoutMs, probe.unresponsive, core.nowMs);
  // A node that is not watched gets no answer. It has been excluded, or it is probing this daemon's predecessor.
  if (!isWatched) return;
  if (probe.needsWitnesses) core.detector.witnessNeeded();
  if (probe.isAnswer) core.detector.answered(sender, sentMs, core.nowMs);
  else {
    const answer = encodeLivenessProbe(probeOf(core, "answer", sentMs));
    core.environment.sendToken(sender, answer, answer.length);
  }
  if (probe.unresponsive.size > 0) exclude(core, core.detector.failures(core.nowMs));
  core.armProbe();
  if (core.state !== "operational" || !sameRing(probe.ringId, core.ringId)) return;
  logFailureTimeout(core);
  if (probe.tokenOverdue || core.detector.isTokenOverdue(core.nowMs)) logTokenMismatch(core, probe);
  if (probe.isAnswer || !probe.tokenOverdue) return;
  // This node may be needed as a witness, so it must stop assuming that the token is held.
  expectReleasedToken(core);
  if (core.hold.isHolding) sendTokenAgain(core);
  else tokenMissed(core);
}

/**
 * Does what the token and consensus timeouts would do later about a member that answers others but not this one. The
 * first step excludes nobody: it brings that member into GATHER, where it learns at once if it is excluded.
 */
function separateFromUnanswering(core: RingCore): void {
  const { detector, gather, nowMs } = core;
  const unanswering = detector.unanswering(nowMs);
  if (unanswering.length === 0) return;
  const asSilent = (nodeIds: readonly number[]) =>
    nodeIds.map((nodeId) => ({ nodeId, kind: "silent" }) as const);
  if (core.state === "operational") gatherAfterFailures(core, asSilent(unanswering));
  else if (nowMs - gather.startedMs >= GATHER_PART * detector.timeoutMs) {
    const failing = without(core.members, unanswering).filter(
      (id) => core.quarantine.blame.probesOf(id).isFailing,
    );
    // If most of the others miss probes too, the fault is this node's. It leaves them all, instead of naming a few by chance.
    const isAtFault = 2 * failing.length > core.members.length;
    exclude(core, asSilent(isAtFault ? [...unanswering, ...failing] : unanswering));
  }
}

function gatherAfterFailures(core: RingCore, failures: readonly Failure[]): void {
  const cause = failureCause(failures);
  core.log("notice", `A processor failed, forming new configuration: ${cause.text}.`);
  core.gather.cause ??= cause;
  core.transitions.gather(GatherReason.nodeFailed);
}

function exclude(core: RingCore, failures: readonly Failure[]): void {
  if (failures.length === 0) return;
  const nodeIds = failures.map(({ nodeId }) => nodeId);
  addAll(core.gather.failed, nodeIds);
  // The first join must name them as unheard, or a node that still hears this one would keep proposing a ring with it.
  if (core.state === "operational") core.gather.startedMs = core.nowMs;
  noteTimedOut(core, nodeIds);
  gatherAfterFailures(core, failures);
  // The first join only makes the others adopt the failed list. Agreement takes a second one.
  const agreeMs = Math.min(core.rtt.ptoMs(core.members.length), core.config.joinMs);
  core.deadlines.arm(Timer.join, core.nowMs + agreeMs);
}
