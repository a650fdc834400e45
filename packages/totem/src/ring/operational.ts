import { Encapsulated, Mcast } from "../wire/mcast.ts";
import { encodeMergeDetect } from "../wire/merge-detect.ts";
import { formatRingId, isRingIdAt } from "../wire/ring-id-field.ts";
import { Timer } from "./deadlines.ts";
import { deliverBehindHoles, deliverReceived } from "./delivery.ts";
import { logFailureTimeout, watchNodes } from "./liveness.ts";
import { without } from "./node-set.ts";
import { hasNoCMember, isMissed, logOneWayLinks, noteSilent } from "./partial-partition.ts";
import { membershipReason, reasonLine } from "./reasons.ts";
import type { RingCore } from "./ring-core.ts";
import { sequenceLessThan } from "./sequence.ts";
import { DEFAULT_SEQNO_UNCHANGED_CONST } from "./totem-config.ts";

/**
 * Installs the new ring, following the steps of spec totem section 9. The old ring's remaining messages are delivered
 * before and after the transitional configuration. The regular configuration comes last.
 */
export function enterOperational(core: RingCore): void {
  const { upper, deadlines } = core;
  core.originatedOrfToken = false;
  core.consensus.clear();
  core.heardSequences.clear();
  core.excluders.clear();
  core.takenBack.clear();
  core.oldRingSaved = false;
  takeRecoveredMessages(core);

  const recoveredAru = core.aru;
  const recoveredHigh = core.highSeqReceived;
  core.highSeqReceived = core.oldHighSeqReceived;
  deliverReceived(core);

  noteSilent(core, without(core.processors, core.newMembers));
  const left = without(core.members, core.transitionalMembers);
  const joined = without(core.newMembers, core.transitionalMembers);
  const transitional = core.transitionalMembers;
  const reason = membershipReason(core, left, joined);
  core.cause = null;
  core.members = [...core.newMembers];
  upper.configurationChanged({
    kind: "transitional",
    members: transitional,
    left,
    joined: [],
    ringId: core.ringId,
    reason,
  });
  core.waitingTransAck = true;
  deliverBehindHoles(core);
  upper.configurationChanged({
    kind: "regular",
    members: core.members,
    left: [],
    joined,
    ringId: core.ringId,
    reason,
  });

  core.aru = recoveredAru;
  core.highSeqReceived = recoveredHigh;
  recoveryBecomesRegular(core);
  core.lastAru = core.sequenceOrigin;
  core.setRetransFlg = false;
  core.processors = [...core.members];
  core.failed = [];
  logMembership(core, joined, left);
  core.log("notice", reasonLine(reason));
  logOneWayLinks(core);
  core.holdsEarly =
    core.behaviour.holdEarly &&
    core.config.seqnoUnchangedConst === DEFAULT_SEQNO_UNCHANGED_CONST &&
    hasNoCMember(core);
  core.state = "operational";
  watchNodes(core, core.members);
  core.detector.installed(core.nowMs);
  logFailureTimeout(core);
  core.counters.operational_entered++;
  core.counters.continuous_gather = 0;
  core.receivedFlg = true;
  core.lastPauseCheckMs = core.nowMs;
  deadlines.arm(Timer.pause, core.nowMs + core.config.tokenTimeoutMs / 5);
  core.oldRingId = core.ringId;
}

/** Moves old-ring packets that arrived encapsulated into the old ring's queue (step 2). */
function takeRecoveredMessages(core: RingCore): void {
  const { recovery, regular, sequenceOrigin } = core;
  const count = (core.aru - sequenceOrigin) >>> 0;
  for (let i = 1; i <= count; i++) {
    const seq = (sequenceOrigin + i) >>> 0;
    if (!recovery.locate(seq)) continue;
    const { bytes, view, offset, length } = recovery.packet;
    if (view.getInt8(offset + 4) !== Encapsulated.recovery) continue;
    const inner = offset + Mcast.payloadAt;
    const innerLength = length - Mcast.payloadAt;
    // The malformed packet was reported when it arrived.
    if (innerLength < Mcast.payloadAt) continue;
    if (!isRingIdAt(view, inner + Mcast.ringIdAt, core.oldRingId)) continue;
    const oldSeq = view.getUint32(inner + Mcast.seqAt, true);
    if (regular.add(oldSeq, bytes, inner, innerLength) && sequenceLessThan(core.oldHighSeqReceived, oldSeq)) {
      core.oldHighSeqReceived = oldSeq;
    }
  }
}

/**
 * Replaces the old ring's queue with the new one, whose recovered messages count as delivered (step 10). The whole ring
 * has agreed on the aru, so any message beyond it is forged. Such messages are removed, because they would take the
 * place of messages that the ring has yet to send.
 */
function recoveryBecomesRegular(core: RingCore): void {
  const old = core.regular;
  core.regular = core.recovery;
  core.recovery = old;
  old.reset();
  core.regularRingId = core.ringId;
  core.regular.forgetBehind(core.aru);
  core.highSeqReceived = core.aru;
  core.highDelivered = core.aru;
  core.regular.release(core.aru);
  core.lastReleased = core.aru;
  if (core.unsafeSeq !== null) core.unsafeSeq = core.aru;
  core.retransQueue = [];
  core.retransQueueHead = 0;
}

function logMembership(core: RingCore, joined: readonly number[], left: readonly number[]): void {
  const joinedText = joined.length > 0 ? ` joined: ${joined.join(" ")}` : "";
  const leftText = left.length > 0 ? ` left: ${left.join(" ")}` : "";
  const failed = left.filter((id) => !core.leavers.has(id));
  core.leavers.clear();
  core.log("debug", "entering OPERATIONAL state.");
  core.log(
    "notice",
    `A new membership (${formatRingId(core.ringId)}) was formed. Members${joinedText}${leftText}`,
  );
  if (failed.length > 0)
    core.log("notice", `Failed to receive the leave message. failed: ${failed.join(" ")}`);
}

/**
 * Sends a merge detect, with which the representative of an idle ring announces it to other rings
 * (spec totem section 5). A member that another ring does not hear sends one too.
 */
export function mergeTimerExpired(core: RingCore): void {
  if (core.state !== "operational" || !(core.isRepresentative || isMissed(core))) return;
  core.counters.memb_merge_detect_tx++;
  core.environment.multicastControl(encodeMergeDetect({ systemFrom: core.nodeId, ringId: core.ringId }));
}
