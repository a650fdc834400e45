import type { ByteSpan } from "@corosync/codec";
import { decodeLivenessProbe, encodeLivenessProbe, type LivenessProbe } from "../wire/liveness-probe.ts";
import { sameRing } from "../wire/ring-id-field.ts";
import { type Evidence, GATHER_PART } from "./failure-detector.ts";
import { excludeFailed, gatherAfterFailures } from "./gather.ts";
import { without } from "./node-set.ts";
import { noteProgressNotice } from "./queued-token.ts";
import type { RingCore } from "./ring-core.ts";
import { logFailureTimeout, logTokenMismatch } from "./timeout-mismatch.ts";
import { expectReleasedToken, sendHoldCancel, sendTokenAgain, tokenMissed } from "./token-timing.ts";

/** Connects the failure detector to the ring: sends and answers probes, and passes failures to GATHER (spec totem 13.6). */

/** Passes on the transport's evidence that a node's daemon has ended. */
export function suspect(core: RingCore, nodeId: number, evidence: Evidence): void {
  if (evidence === "refused" && !core.config.trustPortUnreachable) return;
  core.detector.suspect(nodeId, evidence, core.nowMs);
}

export function probeTimerExpired(core: RingCore): void {
  const probes = core.detector.poll(core.nowMs);
  excludeFailed(core, core.detector.failures(core.nowMs));
  separateFromUnanswering(core);
  if (probes.length > 0) {
    const probe = probeOf(core, "question", core.nowMs);
    const bytes = encodeLivenessProbe(probe);
    for (const { nodeId, isRepeat } of probes) {
      if (isRepeat) core.environment.checkLinks?.(nodeId);
      core.environment.sendToken(nodeId, bytes, bytes.length);
      // A C representative ignores the probe, and may be holding the token.
      const isRepresentative = nodeId === core.ringId.representative;
      const mayHoldToken = isRepresentative && core.policy.observe(nodeId).kind !== "ours";
      if (mayHoldToken && probe.tokenOverdue && !isRepeat) sendHoldCancel(core);
    }
  }
  core.armProbe();
}

function probeOf(core: RingCore, kind: "question" | "answer", sentMs: number): LivenessProbe {
  const { config } = core;
  const { isTokenOverdue, needsWitnesses, unresponsive } = core.detector.report(core.nowMs);
  return {
    sender: core.nodeId,
    isAnswer: kind === "answer",
    tokenOverdue: core.state === "operational" && isTokenOverdue,
    needsWitnesses,
    ringId: core.ringId,
    sentMs,
    failureTimeoutMs: config.failureTimeoutMs,
    tokenTimeoutMs: config.tokenTimeoutMs,
    unresponsive,
  };
}

/** Handles a probe or an answer in any state. */
export function receiveProbe(core: RingCore, packet: ByteSpan): void {
  const probe = decodeLivenessProbe(packet);
  const { sender, sentMs } = probe;
  const isWatched = core.detector.probeReceived(probe, core.nowMs);
  // A node that is not watched gets no answer. It has been excluded, or it is probing this daemon's predecessor.
  if (!isWatched) return;
  if (!probe.isAnswer) {
    const answer = encodeLivenessProbe(probeOf(core, "answer", sentMs));
    core.environment.sendToken(sender, answer, answer.length);
  }
  if (probe.unresponsive.size > 0) excludeFailed(core, core.detector.failures(core.nowMs));
  core.armProbe();
  noteProgressNotice(core, probe);
  if (!sameRing(probe.ringId, core.ringId) || core.state !== "operational") return;
  logFailureTimeout(core);
  if (probe.tokenOverdue || core.detector.report(core.nowMs).isTokenOverdue) logTokenMismatch(core, probe);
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
    const failing = without(core.members, unanswering).filter((id) => core.policy.observe(id).isFailing);
    // If most of the others miss probes too, the fault is this node's. It leaves them all, instead of naming a few by chance.
    const isAtFault = 2 * failing.length > core.members.length;
    excludeFailed(core, asSilent(isAtFault ? [...unanswering, ...failing] : unanswering));
  }
}
