import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { ENCAPSULATED_AT } from "../wire/header.ts";
import { Encapsulated, Mcast } from "../wire/mcast.ts";
import { formatRingId, isRingIdAt } from "../wire/ring-id-field.ts";
import { noteInstalled, noteTimedOut, scheduleHello } from "./admission.ts";
import { deliverAfterHoles, deliverReceived } from "./delivery.ts";
import { watchNodes } from "./liveness.ts";
import { without } from "./node-set.ts";
import { watchForPause } from "./pause.ts";
import { membershipReason, reasonLine } from "./reasons.ts";
import type { RingCore } from "./ring-core.ts";
import { sequenceAfter, sequenceDistance, sequenceLessThan } from "./sequence.ts";
import { decide } from "./stability.ts";
import { logFailureTimeout } from "./timeout-mismatch.ts";

/**
 * Installs the new ring, following the steps of spec totem section 9. The old ring's remaining messages are delivered
 * before and after the transitional configuration. The regular configuration comes last.
 */
export function enterOperational(core: RingCore): void {
  const { upper, messages } = core;
  takeRecoveredMessages(core);

  // Until the regular configuration, the counters of `messages` describe the old ring again.
  const recoveredAru = messages.aru;
  const recoveredHigh = messages.highSeqReceived;
  messages.highSeqReceived = core.oldRing.highSeqReceived;
  deliverReceived(core);

  if (!core.health.defersJudgement(core.nowMs))
    noteTimedOut(core, without(core.gather.processors, core.newMembers));
  const left = without(core.members, core.recovery.transitionalMembers);
  const joined = without(core.newMembers, core.recovery.transitionalMembers);
  const transitional = core.recovery.transitionalMembers;
  const reason = membershipReason(core, left, joined);
  noteInstalled(core);
  core.members = [...core.newMembers];
  core.admissionLog.installed(core.members);
  upper.configurationChanged({
    kind: "transitional",
    members: transitional,
    left,
    joined: [],
    ringId: core.ringId,
    reason,
  });
  core.waitingTransAck = true;
  deliverAfterHoles(core);
  upper.configurationChanged({
    kind: "regular",
    members: core.members,
    left: [],
    joined,
    ringId: core.ringId,
    reason,
  });

  messages.aru = recoveredAru;
  messages.highSeqReceived = recoveredHigh;
  recoveryBecomesRegular(core);
  core.rotation.lastAru = messages.origin;
  // A new ring counts as busy from this moment, whatever the traffic was before.
  core.hold.noteActivity(Number.POSITIVE_INFINITY);
  core.rotation.installedTokenSeq = core.rotation.tokenSeq;
  core.rotation.installedMs = core.nowMs;
  logMembership(core, joined, left);
  core.log("notice", reasonLine(reason));
  core.hold.isEarly =
    core.behaviour.holdEarly &&
    core.config.seqnoUnchangedConst === TOTEM_DEFAULTS.seqno_unchanged_const &&
    core.members.every((id) => core.reachability.observe(id).kind !== "c");
  core.becomeOperational();
  watchNodes(core, core.members);
  core.detector.installed(core.nowMs);
  logFailureTimeout(core);
  scheduleHello(core);
  decide(core);
  core.counters.operational_entered++;
  core.counters.continuous_gather = 0;
  watchForPause(core);
}

/** Moves old-ring packets that arrived encapsulated into the old ring's queue (step 2). */
function takeRecoveredMessages(core: RingCore): void {
  const { oldRing } = core;
  const { recovery, regular, aru, origin } = core.messages;
  const count = sequenceDistance(origin, aru);
  for (let i = 1; i <= count; i++) {
    const seq = sequenceAfter(origin, i);
    const packet = recovery.locate(seq);
    if (packet === null) continue;
    const { bytes, view, offset, length } = packet;
    if (view.getInt8(offset + ENCAPSULATED_AT) !== Encapsulated.recovery) continue;
    const inner = offset + Mcast.payloadAt;
    const innerLength = length - Mcast.payloadAt;
    // The malformed packet was reported when it arrived.
    if (innerLength < Mcast.payloadAt) continue;
    if (!isRingIdAt(view, inner + Mcast.ringIdAt, oldRing.id)) continue;
    const oldSeq = view.getUint32(inner + Mcast.seqAt, true);
    const isNew = regular.add(oldSeq, bytes, inner, innerLength);
    if (isNew && sequenceLessThan(oldRing.highSeqReceived, oldSeq)) {
      oldRing.highSeqReceived = oldSeq;
    }
  }
}

/**
 * Replaces the old ring's queue with the new one, whose recovered messages count as delivered (step 10). The whole ring
 * has agreed on the aru, so any message beyond it is forged. Such messages are removed, because they would displace
 * messages that the ring has yet to send.
 */
function recoveryBecomesRegular(core: RingCore): void {
  const { messages } = core;
  const old = messages.regular;
  messages.regular = messages.recovery;
  messages.recovery = old;
  old.reset();
  messages.regularRingId = core.ringId;
  messages.regular.forgetAfter(messages.aru);
  messages.highSeqReceived = messages.aru;
  messages.highDelivered = messages.aru;
  messages.release(messages.aru);
  if (messages.unsafeSeq !== null) messages.unsafeSeq = messages.aru;
}

function logMembership(core: RingCore, joined: readonly number[], left: readonly number[]): void {
  const joinedText = joined.length > 0 ? ` joined: ${joined.join(" ")}` : "";
  const leftText = left.length > 0 ? ` left: ${left.join(" ")}` : "";
  const failed = left.filter((id) => !core.gather.leavers.has(id));
  core.log("debug", "Now in OPERATIONAL");
  core.log(
    "notice",
    `A new membership (${formatRingId(core.ringId)}) was formed. Members${joinedText}${leftText}`,
  );
  if (failed.length > 0)
    core.log("notice", `Failed to receive the leave message. failed: ${failed.join(" ")}`);
}
