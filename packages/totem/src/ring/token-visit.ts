import type { ByteSpan } from "@corosync/codec";
import { invariantViolated } from "@corosync/support";
import { NO_NODE, NOT_MCAST, PacketType, writeHeader } from "../wire/header.ts";
import { decodeHoldCancel } from "../wire/hold-cancel.ts";
import { hasRequests, isAruComplete, OrfToken, orfTokenFault, orfTokenLength } from "../wire/orf-token.ts";
import { isRingIdAt, sameRing } from "../wire/ring-id-field.ts";
import { Timer } from "./deadlines.ts";
import { deliverReceived, freeMessages, noteSafe } from "./delivery.ts";
import {
  allowedPackets,
  guardWindow,
  noteWindowUse,
  repairFlowControl,
  updateFlowControl,
  visitScale,
} from "./flow-control.ts";
import { abandonRecovery, excludeThisNode } from "./gather.ts";
import { multicastNew, multicastRecovered } from "./multicast.ts";
import { type PacketStore, SORT_QUEUE_SLOTS } from "./packet-store.ts";
import { checkProgress } from "./progress.ts";
import { noteRotationSize } from "./queued-token.ts";
import { dropRecovered, recoveryTokenVisit } from "./recovery.ts";
import {
  answerRequests,
  mayDeferRequests,
  requestMissing,
  trackUnansweredRequest,
} from "./retransmission.ts";
import { GatherReason, type RingCore } from "./ring-core.ts";
import { sequenceAfter, sequenceAtMost, sequenceDistance, sequenceLessThan } from "./sequence.ts";
import {
  armRetransmit,
  awaitToken,
  expectReleasedToken,
  requestToken,
  sendTokenAgain,
  tokenMissed,
  tokenReturned,
} from "./token-timing.ts";
import { NO_FAILURE_TIMEOUT } from "./totem-config.ts";

/** The rotations for which the token's aru must not advance to indicate a loss. A packet that is merely late takes one. */
const LOSS_ROTATIONS = 2;

/**
 * Handles a visit of the ORF token; step numbers refer to spec totem section 10. Idle bookkeeping and freeing come
 * after the checks for duplicates and foreign rings, whereas C does them first (spec totem Q11).
 * @returns a description of the fault if the token is malformed, or else null
 */
export function receiveOrfToken(core: RingCore, packet: ByteSpan): string | null {
  const fault = orfTokenFault(packet.view, packet.offset, packet.length);
  if (fault !== null) return fault;
  if (core.state === "commit" || core.state === "gather") return null;
  const { messages, rotation } = core;
  const { judgeAcceptedTokensOnly } = core.behaviour;
  if (!judgeAcceptedTokensOnly) {
    judgeToken(core, packet);
    core.hold.judgeAnyToken();
  }
  if (!isRingIdAt(packet.view, packet.offset + OrfToken.ringIdAt, core.ringId)) {
    const wouldHold = core.isRepresentative && core.hold.needsRequest;
    if (!judgeAcceptedTokensOnly) armHeartbeat(core, !wouldHold);
    return null;
  }
  if (sequenceAtMost(packet.u32(OrfToken.tokenSeqAt), rotation.tokenSeq)) return null;
  const seq = packet.u32(OrfToken.seqAt);
  if (sequenceLessThan(seq, rotation.lastSentSeq)) {
    // New packets would reuse sequence numbers and never be delivered.
    return `orf_token.seq: ${seq} is below ${rotation.lastSentSeq}, which this node has already forwarded`;
  }
  if (sequenceLessThan(sequenceAfter(messages.aru, SORT_QUEUE_SLOTS), seq)) {
    // Members never send more than all can store. Accepting this token would stop all sending and delivery.
    return `orf_token.seq: ${seq} is more than ${SORT_QUEUE_SLOTS} ahead of this node's aru ${messages.aru}`;
  }
  if (judgeAcceptedTokensOnly) judgeToken(core, packet);

  // This compares with the aru of the saved token, so it must run before `adoptToken` replaces that.
  if (core.state === "operational") noteSafe(core, packet.u32(OrfToken.aruAt));
  tokenReturned(core);
  noteRotationSize(core, seq);
  // Only a token that arrives restarts the timers. If the end of a hold did, a representative that is cut off would
  // notice that later than the others.
  rotation.lastReceivedMs = core.nowMs;
  core.armTokenTimers();
  visit(core, adoptToken(core, packet));
  return null;
}

/** Handles a hold cancel, with which a member that has something to send restarts the idle token (spec totem 10.2). */
export function receiveHoldCancel(core: RingCore, packet: ByteSpan): void {
  if (!sameRing(decodeHoldCancel(packet), core.ringId)) return;
  core.rotation.seqUnchanged = 0;
  // In C a member asks for the token even if another has just done so.
  if (core.behaviour.measureRotation) expectReleasedToken(core);
  // If the token is already circulating, there is no need to resend it, unless it has been lost.
  if (core.hold.isEarly && !core.hold.isHolding) tokenMissed(core);
  else if (core.isRepresentative && core.state !== "gather") releaseToken(core);
}

/**
 * Releases the token that the representative holds (spec totem 10.2). If the representative has messages queued, it
 * resumes its visit and sends them first. In C they wait until the token comes back.
 */
function releaseToken(core: RingCore): void {
  const { hold, savedToken } = core;
  // Once a copy of the token has been sent, it must not change.
  const isUnsent = core.state === "operational" && hold.isHolding && core.flow.transmitCount === 0;
  // Raising an aru that this visit has lowered would hide what other members lack (spec totem 11.5).
  const mayResume = isUnsent && savedToken.view.getUint32(OrfToken.aruAddrAt, true) !== core.nodeId;
  if (core.behaviour.sendFromHeldToken && mayResume && core.upper.backlogPackets() > 0) {
    // The visit has already advanced token_seq, and will do so again.
    savedToken.view.setUint32(OrfToken.tokenSeqAt, core.rotation.tokenSeq, true);
    visit(core, savedToken.view);
  } else {
    sendTokenAgain(core);
    armRetransmit(core);
  }
}

/** Sends this node's packets, updates the token, passes it on or holds it, and then delivers messages. */
function visit(core: RingCore, token: DataView): void {
  const { rotation, hold, repair } = core;
  const lastAru = rotation.lastAru;
  rotation.lastAru = token.getUint32(OrfToken.aruAt, true);
  const unanswered = trackUnansweredRequest(core, token);
  if (unanswered !== null) {
    reformRing(core, unanswered);
    return;
  }

  repairFlowControl(core, token);
  core.congestion.open(core.detector.timeoutMs !== NO_FAILURE_TIMEOUT, core.silenceLimitMs, core.nowMs);
  const scale = visitScale(core, token);
  // Steps 9 to 12: retransmissions first, then new packets, both within the flow control's allowance.
  const allowed = openFlowWindow(core, token, scale);
  const store = currentStore(core);
  const retransmitted = answerRequests(
    core,
    token,
    store,
    repair.nextVisit === "sendsOwnPackets" ? 0 : allowed,
  );
  requestMissing(core, token, store, token.getUint32(OrfToken.seqAt, true));
  const fresh = sendFresh(core, token, store, allowed - retransmitted);
  if (retransmitted + fresh > allowed)
    invariantViolated(
      `a token visit sent ${retransmitted} retransmissions and ${fresh} new packets, but flow control allowed only ${allowed}`,
    );
  // The successor of a lossy member is the first to see all its requests, and might otherwise never send anything else.
  const wasCrowdedOut = retransmitted > 0 && fresh === 0 && core.flow.currentBacklog > 0;
  repair.nextVisit = wasCrowdedOut && mayDeferRequests(core) ? "sendsOwnPackets" : "answersRequests";
  const isRepairing = retransmitted > 0 || hasRequests(token);
  updateFlowControl(core, token, retransmitted + fresh, scale);
  noteWindowUse(core, scale, allowed, fresh);

  updateAru(core, token, lastAru);
  const lacking = token.getUint32(OrfToken.aruAddrAt, true);
  if (rotation.aruCount > core.config.failRecvConst && lacking === core.nodeId) {
    core.log(
      "error",
      "This node has failed to receive a message within fail_recv_const token rotations, and is leaving the ring",
    );
    excludeThisNode(core);
    return;
  }
  if (isRepairing || rotation.aruCount >= LOSS_ROTATIONS)
    core.congestion.growth.lost(rotation.lastAru, token.getUint32(OrfToken.seqAt, true));
  if (rotation.aruCount >= LOSS_ROTATIONS && lacking !== core.nodeId && core.behaviour.repairEarly) {
    repair.lackingMs.set(lacking, core.nowMs);
    core.environment.checkLinks?.(lacking);
  }

  rotation.tokenSeq = token.getUint32(OrfToken.tokenSeqAt, true);
  token.setUint32(OrfToken.tokenSeqAt, sequenceAfter(rotation.tokenSeq), true);
  const installs = core.state === "recovery" && recoveryTokenVisit(core, token);
  hold.visited(token, isRepairing && core.config.cancelTokenHoldOnRetransmit);
  const forward = !hold.isHolding;
  passToken(core, token, forward);
  // Install after sending the token, so that members install in parallel. C installs first, one member at a time.
  if (installs) core.transitions.operational();
  if (core.state === "operational") {
    deliverReceived(core);
    checkProgress(core, token);
  }
  armAfterVisit(core, token, forward);
  notifyWaiters(core);
}

/** Tells the safe waiters and the callbacks that a visit has ended. */
function notifyWaiters(core: RingCore): void {
  core.upper.safeWaiters?.tokenVisited();
  if (core.tokenCallbacks.length > 0) runTokenCallbacks(core);
  // Callbacks and safe waiters that remain need further visits. This node therefore asks for the token, which prevents
  // an early hold, until the ring has been idle for so long that C would hold it too. The representative need not ask:
  // it checks its own callbacks before an early hold, and by then all its packets are safe.
  const needsVisit =
    !core.isRepresentative && (core.tokenCallbacks.length > 0 || core.upper.safeWaiters?.isWaiting);
  if (needsVisit && core.rotation.seqUnchanged < core.config.seqnoUnchangedConst) requestToken(core);
}

/** Runs the callbacks, newest first. Each may cancel any other, or add one, which waits for the next visit. */
function runTokenCallbacks({ tokenCallbacks }: RingCore): void {
  for (const work of tokenCallbacks.toReversed()) if (tokenCallbacks.includes(work)) work();
}

/** Copies the token to the buffer in which it is updated, sent and kept for retransmission. */
function adoptToken(core: RingCore, packet: ByteSpan): DataView {
  packet.copyTo(core.savedToken.view, orfTokenLength(packet.view, packet.offset));
  return core.savedToken.view;
}

/** Counts rotations without a message, and frees messages (steps 2, 4 and 5). */
function judgeToken(core: RingCore, packet: ByteSpan): void {
  const { deadlines, config, rotation } = core;
  const seq = packet.u32(OrfToken.seqAt);
  if (seq === rotation.lastSeq) {
    if (!deadlines.isArmed(Timer.merge)) deadlines.arm(Timer.merge, core.nowMs + config.mergeMs);
    rotation.seqUnchanged++;
  } else {
    deadlines.cancel(Timer.merge);
    deadlines.cancel(Timer.hold);
    rotation.seqUnchanged = 0;
    core.hold.noteActivity(sequenceDistance(rotation.lastSeq, seq));
  }
  rotation.lastSeq = seq;
  if (core.state === "operational") freeMessages(core, packet.u32(OrfToken.aruAt));
}

/** The sort queue of the ring that the token belongs to. */
function currentStore({ state, messages }: RingCore): PacketStore {
  return state === "recovery" ? messages.recovery : messages.regular;
}

/**
 * Records the backlog, and opens the flow control window for this visit.
 * @returns how many packets the visit may send, including retransmissions
 */
function openFlowWindow(core: RingCore, token: DataView, scale: number): number {
  const recovering = core.state === "recovery";
  if (recovering) dropRecovered(core);
  const backlog = recovering ? core.recovery.queueLength : core.upper.backlogPackets();
  core.flow.currentBacklog = backlog;
  const allowed = allowedPackets(core, token, backlog, scale);
  core.tokenTimes.received(core.nowMs, backlog);
  return allowed;
}

/** Multicasts at most `maxPackets` packets for the first time, counts them in the token, and returns their number. */
function sendFresh(core: RingCore, token: DataView, store: PacketStore, maxPackets: number): number {
  const { messages } = core;
  const highestSeq = token.getUint32(OrfToken.seqAt, true);
  const allowed = guardWindow(core, highestSeq, maxPackets);
  const fresh =
    core.state === "recovery"
      ? multicastRecovered(core, highestSeq, allowed)
      : multicastNew(core, store, highestSeq, allowed);
  token.setUint32(OrfToken.seqAt, sequenceAfter(highestSeq, fresh), true);
  if (fresh > 0) {
    messages.highSeqReceived = sequenceAfter(highestSeq, fresh);
    messages.advanceAru(store);
  }
  return fresh;
}

/**
 * Step 14: sets the token's aru to the lowest of a rotation (spec totem 10.6). Only the node that lowered the aru may
 * raise it. If that node is not in the ring, any member may, or the aru would never move again.
 */
function updateAru(core: RingCore, token: DataView, lastAru: number): void {
  const { messages, rotation } = core;
  const aruAddr = token.getUint32(OrfToken.aruAddrAt, true);
  const mustLower = sequenceLessThan(messages.aru, token.getUint32(OrfToken.aruAt, true));
  const mayRaise = aruAddr === core.nodeId || aruAddr === NO_NODE || !core.newMembers.includes(aruAddr);
  if (mustLower || mayRaise) {
    const complete = messages.aru === token.getUint32(OrfToken.seqAt, true);
    const lowest = complete ? NO_NODE : core.nodeId;
    token.setUint32(OrfToken.aruAt, messages.aru, true);
    token.setUint32(OrfToken.aruAddrAt, lowest, true);
  }
  const stuck =
    token.getUint32(OrfToken.aruAt, true) === lastAru &&
    token.getUint32(OrfToken.aruAddrAt, true) !== NO_NODE;
  rotation.aruCount = stuck ? rotation.aruCount + 1 : 0;
}

/** Forms a new ring with the same members, to get past messages that no node has. */
function reformRing(core: RingCore, reason: string): void {
  core.log("error", `${reason}, forming new configuration.`);
  if (core.state === "recovery") abandonRecovery(core);
  else core.transitions.gather(GatherReason.failedToReceive);
}

/** Step 17: forwards the token, or holds it while the ring is idle. */
function passToken(core: RingCore, token: DataView, forward: boolean): void {
  // The others free packets up to the token's aru, after which nobody could retransmit them to this node.
  const aru = token.getUint32(OrfToken.aruAt, true);
  if (sequenceLessThan(core.messages.aru, aru))
    invariantViolated(
      `the token is being forwarded with aru ${aru}, but this node's aru is ${core.messages.aru}`,
    );
  // Rewrite the whole header, so that other nodes' uninitialized bytes are not forwarded (spec totem Q2).
  writeHeader(token, 0, PacketType.orfToken, NOT_MCAST, core.nodeId);
  core.savedToken.length = orfTokenLength(token, 0);
  core.rotation.lastSentSeq = token.getUint32(OrfToken.seqAt, true);
  if (!forward) return;
  core.sendSavedToken();
  core.tokenTimes.sent(core.environment.now());
}

/** Steps 19 and 21: arms the retransmit timer, and the hold or the heartbeat timer. */
function armAfterVisit(core: RingCore, token: DataView, forward: boolean): void {
  const { deadlines, nowMs } = core;
  awaitToken(core);
  if (!forward) {
    const isLacking = !isAruComplete(token) && core.behaviour.measureRotation;
    deadlines.arm(Timer.hold, nowMs + core.hold.durationMs(isLacking));
  }
  armHeartbeat(core, forward);
}

function armHeartbeat({ deadlines, nowMs, heartbeatMs }: RingCore, forward: boolean): void {
  if (forward && heartbeatMs !== null) deadlines.arm(Timer.heartbeat, nowMs + heartbeatMs);
  else deadlines.cancel(Timer.heartbeat);
}
