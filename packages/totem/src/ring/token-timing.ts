import { encodeHoldCancel } from "../wire/hold-cancel.ts";
import { isFromC, type Join } from "../wire/join.ts";
import { Timer } from "./deadlines.ts";
import { sameNodes } from "./node-set.ts";
import type { RingCore } from "./ring-core.ts";

/** When the token is expected back, when it is sent again, and how it is asked for (spec totem 10.2, 10.7). */

/** By how many rotations the members' counts of idle rotations can differ. */
const IDLE_COUNT_SKEW = 2;
/** The part of an early hold that needs no extra wait, because the time for verifying a suspect already covers it. */
const VERIFIED_HOLD_MS = 40;
/** However long the token timeout is, the ring continues within this time after an outage. */
const BACK_OFF_MAX_MS = 1000;

/** Records that the token has come back, which ends a rotation. */
export function tokenReturned(core: RingCore): void {
  const { nowMs, newMembers, hold } = core;
  const { passedMs } = core.savedToken;
  const isOperational = core.state === "operational";
  // The time since the token was passed on measures the path only if it includes no hold. After a hold, the time since
  // the request is known instead, which is a part of a rotation.
  const rotationMs = isOperational && hold.mayBeHeld ? null : nowMs - passedMs;
  if (newMembers.length > 1) core.rtt.returned(rotationMs, newMembers.length);
  const sinceRequestMs = hold.state === "requested" ? nowMs - hold.requestedMs : null;
  const waitedMs = rotationMs ?? sinceRequestMs;
  // Before recovery has sent anything, a rotation includes the members' writes of the ring id.
  const carriesPackets =
    core.state === "recovery" && core.rotation.lastSentSeq !== core.messages.sequenceBase;
  if ((isOperational || carriesPackets) && waitedMs !== null && core.behaviour.repairEarly)
    core.congestion.returned(waitedMs, rotationMs !== null, core.silenceLimitMs, nowMs);
  core.detector.tokenReturned(passedMs, nowMs);
}

/** Starts to wait for the saved token, which was just sent for the first time or is held by this node. */
export function awaitToken(core: RingCore): void {
  const { nowMs, config, hold, savedToken } = core;
  const isOperational = core.state === "operational";
  const expectsHold = isOperational && hold.mayBeHeld && hold.state !== "requested";
  const heldMs = expectsHold ? hold.waitMs : 0;
  savedToken.passedMs = nowMs;
  savedToken.sentMs = nowMs;
  armRetransmit(core, heldMs);
  const ptoMs = Math.min(core.rtt.timeoutMs(core.newMembers.length), config.tokenRetransmitMs);
  const idleMs = isOperational ? othersWaitMs(core) : 0;
  core.detector.tokenPassed(nowMs + heldMs, nowMs + idleMs, ptoMs);
  core.armProbe();
}

/** How long other members may silently wait for a token that they believe to be held, even if this node does not. */
function othersWaitMs({ rotation, config, hold }: RingCore): number {
  const seemsIdle = rotation.seqUnchanged >= config.seqnoUnchangedConst - IDLE_COUNT_SKEW;
  if (seemsIdle) return hold.longestWaitMs;
  return hold.isEarly ? hold.waitMs - VERIFIED_HOLD_MS : 0;
}

/** Sends the saved token. If this node was holding it, a rotation begins. */
export function sendTokenAgain(core: RingCore): void {
  const wasHeld = core.hold.isHolding;
  core.sendSavedToken();
  core.savedToken.sentMs = core.nowMs;
  if (wasHeld && core.behaviour.measureRotation) awaitToken(core);
}

/**
 * Arms the retransmit timer. The configured value is the upper limit, and is all that C uses.
 * @param heldMs how long the representative may hold the token before the rotation continues
 */
export function armRetransmit(core: RingCore, heldMs = 0): void {
  const { tokenRetransmitMs } = core.config;
  const hops = core.newMembers.length;
  // Back-off stops at half of the configured value, so that a lossy ring gets more attempts than in C.
  const backOffLimitMs = Math.max(core.rtt.ptoMs(hops), Math.min(tokenRetransmitMs / 2, BACK_OFF_MAX_MS));
  const backedOffMs = Math.min(core.rtt.timeoutMs(hops), backOffLimitMs);
  const measuredMs = core.behaviour.measureRotation ? heldMs + backedOffMs : tokenRetransmitMs;
  core.deadlines.arm(Timer.tokenRetransmit, core.nowMs + Math.min(measuredMs, tokenRetransmitMs));
}

export function retransmitTimerExpired(core: RingCore): void {
  if (core.state === "gather") return;
  if (!core.hold.isHolding) core.counters.token_retx++;
  if (!core.hold.isHolding && core.behaviour.measureRotation) {
    core.rtt.timedOut();
    core.environment.checkLinks?.(core.savedToken.target);
    // A hold cancel may have been lost. Or the token was lost, and its sender does not repeat it because it believes
    // it to be held. Only the representative knows that it is not, so it tells all members.
    if (core.isRepresentative && core.hold.isEarly) sendHoldCancel(core, "all");
    else if (core.hold.state === "requested" && core.state === "operational") sendHoldCancel(core);
  }
  sendTokenAgain(core);
  armRetransmit(core);
}

/** Sends the saved token again if another member misses the token, and this node's copy had time to arrive. */
export function tokenMissed(core: RingCore): void {
  if (core.nowMs - core.savedToken.sentMs < core.rtt.timeoutMs(core.newMembers.length)) return;
  core.counters.token_retx++;
  sendTokenAgain(core);
}

/** Handles a new path to a node, which may be narrower. If the node is the successor, it gets the saved token again. */
export function pathChanged(core: RingCore, nodeId: number): void {
  core.congestion.growth.restart();
  if (core.state === "gather" || core.hold.isHolding || nodeId !== core.savedToken.target) return;
  if (!core.behaviour.measureRotation) return;
  core.counters.token_retx++;
  sendTokenAgain(core);
}

/** Asks the representative to release the token. In a ring that does not hold it early, all members are told, as in C. */
export function sendHoldCancel(
  core: RingCore,
  to: "all" | "representative" = core.hold.isEarly ? "representative" : "all",
): void {
  core.counters.token_hold_cancel_tx++;
  const cancel = encodeHoldCancel(core.nodeId, core.ringId);
  if (to === "all") core.environment.multicastControl(cancel);
  else core.environment.sendToken(core.ringId.representative, cancel, cancel.length);
}

/** Asks for the token if it may be held, because this node has something to do. */
export function requestToken(core: RingCore): void {
  if (!core.hold.needsRequest) return;
  sendHoldCancel(core);
  expectReleasedToken(core);
}

/** Expects the token within a rotation from now, because a member has asked the representative for it. */
export function expectReleasedToken(core: RingCore): void {
  const wasIdle = core.hold.state === "idle";
  core.hold.requested();
  if (!wasIdle || core.state !== "operational" || core.isRepresentative) return;
  if (!core.behaviour.measureRotation) return;
  armRetransmit(core);
  core.detector.tokenNeeded(core.nowMs);
  core.armProbe();
}

/** Handles the join of a member of the running ring, which may be a C node that has given up on a held token. */
export function noteJoinDuringHold(core: RingCore, join: Join): void {
  const { systemFrom, processors, failed } = join;
  const isTokenLoss = isFromC(join) && failed.length === 0 && sameNodes(processors, core.members);
  if (!isTokenLoss || !core.behaviour.measureRotation) return;
  const heldMs = core.hold.abandoned();
  if (heldMs === null) return;
  core.log(
    "warning",
    `Node ${systemFrom} declares the token lost after about ${Math.round(heldMs)} ms, but the token timeout of this node is ${core.config.tokenTimeoutMs} ms. Set the same totem.token on all nodes.`,
  );
}
