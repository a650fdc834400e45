import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { ENCAPSULATED_AT } from "../wire/header.ts";
import { Encapsulated, Mcast } from "../wire/mcast.ts";
import { formatRingId } from "../wire/ring-id-field.ts";
import { deliverAfterHoles, deliverReceived } from "./delivery.ts";
import { without } from "./node-set.ts";
import { watchForPause } from "./pause.ts";
import { applyActions, snapshot } from "./policy-calls.ts";
import { membershipReason, reasonLine } from "./reasons.ts";
import { encapsulatedSeq } from "./recovery.ts";
import type { RingCore } from "./ring-core.ts";
import { sequenceAfter, sequenceDistance, sequenceLessThan } from "./sequence.ts";
import { logFailureTimeout } from "./timeout-mismatch.ts";

/**
 * Installs the new ring, following the steps of spec totem section 9. The old ring's remaining messages are delivered
 * before and after the transitional configuration. The regular configuration comes last.
 */
export function enterOperational(core: RingCore): void {
  const { upper, messages } = core;
  takeRecoveredMessages(core);

  // Delivery continues in the old ring until `recoveryBecomesRegular`. That sets the counters for the new one.
  messages.highSeqReceived = core.oldRing.highSeqReceived;
  deliverReceived(core);

  core.policy.timedOut(without(core.gather.processors, core.newMembers), "consensus", snapshot(core));
  const transitional = core.recovery.transitionalMembers;
  const left = without(core.members, transitional);
  const joined = without(core.newMembers, transitional);
  // The reason is derived from the evidence that the policy resets in the next step, and both need the old members.
  const reason = membershipReason(core, left, joined);
  applyActions(core, core.policy.ringAdvanced("recovered", snapshot(core)));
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
  deliverAfterHoles(core);
  upper.configurationChanged({
    kind: "regular",
    members: core.members,
    left: [],
    joined,
    ringId: core.ringId,
    reason,
  });

  recoveryBecomesRegular(core);
  core.rotation.lastAru = messages.sequenceBase;
  core.hold.noteNewRing();
  core.rotation.installedTokenSeq = core.rotation.tokenSeq;
  core.rotation.installedMs = core.nowMs;
  logMembership(core, joined, left);
  core.log("notice", reasonLine(reason));
  core.hold.isEarly = allowsEarlyHold(core);

  // This drops `gather`, `oldRing` and `recovery`, so whatever reads them comes before it.
  core.becomeOperational();
  core.watchNodes(core.members);
  core.detector.installed(core.nowMs);
  logFailureTimeout(core);
  applyActions(core, core.policy.ringAdvanced("installed", snapshot(core)));
  core.counters.operational_entered++;
  core.counters.continuous_gather = 0;
  watchForPause(core);
}

/** Whether the ring holds its token early. C members do not expect that, and a configured idle count takes precedence. */
function allowsEarlyHold(core: RingCore): boolean {
  return (
    core.behaviour.holdEarly &&
    core.config.seqnoUnchangedConst === TOTEM_DEFAULTS.seqno_unchanged_const &&
    !core.includesCNode(core.members)
  );
}

/** Moves old-ring packets that arrived encapsulated into the old ring's queue (step 2). */
function takeRecoveredMessages(core: RingCore): void {
  const { oldRing } = core;
  const { recovery, regular, aru, sequenceBase } = core.messages;
  const count = sequenceDistance(sequenceBase, aru);
  for (let i = 1; i <= count; i++) {
    const seq = sequenceAfter(sequenceBase, i);
    const packet = recovery.locate(seq);
    if (packet === null) continue;
    const { bytes, view, offset, length } = packet;
    if (view.getInt8(offset + ENCAPSULATED_AT) !== Encapsulated.recovery) continue;
    const oldSeq = encapsulatedSeq(packet, oldRing.id);
    if (oldSeq === null) continue;
    const isNew = regular.add(oldSeq, bytes, offset + Mcast.payloadAt, length - Mcast.payloadAt);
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
  // Packets of the old ring that were not yet safe are safe once all members have everything that was recovered.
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
