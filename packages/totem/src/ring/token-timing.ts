import { encodeHoldCancel } from "../wire/hold-cancel.ts";
import type { Join } from "../wire/join.ts";
import { Timer } from "./deadlines.ts";
import { sameNodes } from "./node-set.ts";
import type { RingCore } from "./ring-core.ts";

/** How long the token is held, when it is expected back, and when it is sent again (spec totem 10.2, 10.7). */

/** The shortest early hold, which is also the delay that a lost hold cancel causes in C. */
const EARLY_HOLD_MS = 10;
/** With a failure timeout, the idle token goes round this often within it, because it shows who is alive. */
const ROTATIONS_PER_FAILURE_TIMEOUT = 5;
/** By how many rotations the members' counts of idle rotations can differ. */
const IDLE_COUNT_SKEW = 2;

/** How long the representative holds the token. @param isComplete whether all members have all messages */
export function holdMs(core: RingCore, isComplete: boolean): number {
  const { config, rotation, detector } = core;
  const idleRotations = rotation.seqUnchanged - config.seqnoUnchangedConst;
  const aliveMs = detector.timeoutMs / ROTATIONS_PER_FAILURE_TIMEOUT || config.holdMs;
  const longestMs = Math.min(config.holdMs, aliveMs, core.hold.limitMs);
  if (idleRotations <= 0) return Math.min(longestMs, earlyHoldMs(core));
  // A missing message is requested once in each rotation, so the hold grows slowly while one is missing.
  return isComplete || !core.behaviour.measureRotation ? longestMs : Math.min(longestMs, idleRotations);
}

/**
 * The early hold grows with the time for which the ring has been idle. A failure is noticed only after the hold, so a
 * ring that was just in use needs a short one, but every rotation costs all members processor time.
 */
function earlyHoldMs({ nowMs, rotation }: RingCore): number {
  return Math.max(EARLY_HOLD_MS, (nowMs - rotation.activeMs) / 2);
}

/**
 * Whether an early hold is worth its cost. A message has to wait for the hold cancel and then for the token, which on
 * long lines takes longer than a token that keeps going round. A slow rotation also costs little processor time.
 */
export function isRotationShort({ rtt, newMembers }: RingCore): boolean {
  return rtt.smoothedMs(newMembers.length) < EARLY_HOLD_MS;
}

/** How long a member waits for the token of an idle ring before it sends its copy again. */
function idleWaitMs({ config, detector }: RingCore): number {
  const aliveMs = detector.timeoutMs / (ROTATIONS_PER_FAILURE_TIMEOUT - 1);
  return Math.min(config.tokenRetransmitMs, aliveMs || config.tokenRetransmitMs);
}

/** Records that the token has come back, which ends a rotation. */
export function tokenReturned(core: RingCore): void {
  const { nowMs, newMembers } = core;
  const { passedMs } = core.savedToken;
  const rotationMs = core.hold.mayBeHeld ? null : nowMs - passedMs;
  if (newMembers.length > 1) core.rtt.returned(rotationMs, newMembers.length);
  core.congestion.returned(rotationMs, core.detector.timeoutMs);
  core.detector.tokenReturned(passedMs, nowMs);
}

/** Starts to wait for the saved token, which was just sent for the first time or is held by this node. */
export function awaitToken(core: RingCore): void {
  const { nowMs, config, hold, savedToken } = core;
  const { seqUnchanged } = core.rotation;
  const isRunning = core.state === "operational";
  const mayBeHeld = isRunning && (core.isRepresentative ? hold.isHolding : hold.tokenHeld);
  const isIdle = seqUnchanged >= config.seqnoUnchangedConst;
  const heldMs = !mayBeHeld ? 0 : Math.min(idleWaitMs(core), isIdle ? Infinity : earlyHoldMs(core));
  const seemsIdle = isRunning && seqUnchanged >= config.seqnoUnchangedConst - IDLE_COUNT_SKEW;
  savedToken.passedMs = savedToken.sentMs = nowMs;
  hold.mayBeHeld = mayBeHeld;
  hold.isRequested = false;
  armRetransmit(core, heldMs);
  const ptoMs = Math.min(core.rtt.timeoutMs(core.newMembers.length), config.tokenRetransmitMs);
  // The detector's grace period covers the shortest hold.
  const idleMs = seemsIdle ? idleWaitMs(core) : Math.max(0, heldMs - EARLY_HOLD_MS);
  core.detector.tokenPassed(nowMs + heldMs, nowMs + idleMs, ptoMs);
  core.armProbe();
}

/** Sends the saved token. If this node was holding it, a rotation begins. */
export function sendTokenAgain(core: RingCore): void {
  const wasHeld = core.hold.isHolding;
  core.sendSavedToken();
  core.savedToken.sentMs = core.nowMs;
  if (wasHeld && core.behaviour.measureRotation) awaitToken(core);
}

/** Arms the retransmit timer. The configured value is the upper limit, and is all that C uses. */
export function armRetransmit(core: RingCore, heldMs = 0): void {
  const { tokenRetransmitMs } = core.config;
  const hops = core.newMembers.length;
  // Back-off alone goes only half of the way, so that a lossy ring has more attempts before the token timeout than C's.
  const backedOffMs = Math.min(
    core.rtt.timeoutMs(hops),
    Math.max(core.rtt.ptoMs(hops), tokenRetransmitMs / 2),
  );
  const measuredMs = core.behaviour.measureRotation ? heldMs + backedOffMs : tokenRetransmitMs;
  core.deadlines.arm(Timer.tokenRetransmit, core.nowMs + Math.min(measuredMs, tokenRetransmitMs));
}

export function retransmitTimerExpired(core: RingCore): void {
  if (core.state === "gather") return;
  if (!core.hold.isHolding) core.counters.token_retx++;
  if (!core.hold.isHolding && core.behaviour.measureRotation) {
    core.rtt.timedOut();
    core.environment.checkLinks?.(core.savedToken.target);
    // The token may still be held, because the hold cancel was lost.
    if (core.hold.isRequested) sendHoldCancel(core);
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

/** Sends the saved token again at once if the path to the successor has changed. */
export function pathChanged(core: RingCore, nodeId: number): void {
  if (core.state === "gather" || core.hold.isHolding || nodeId !== core.savedToken.target) return;
  if (!core.behaviour.measureRotation) return;
  core.counters.token_retx++;
  sendTokenAgain(core);
}

/** Asks the representative to release the token. */
export function sendHoldCancel(core: RingCore): void {
  core.counters.token_hold_cancel_tx++;
  const cancel = encodeHoldCancel(core.nodeId, core.ringId);
  if (core.hold.early) core.environment.sendToken(core.ringId.representative, cancel, cancel.length);
  else core.environment.multicastControl(cancel);
}

/** Expects the token within a rotation from now, because a member has asked the representative for it. */
export function expectReleasedToken(core: RingCore): void {
  if (core.state !== "operational" || core.isRepresentative || !core.behaviour.measureRotation) return;
  if (!core.hold.mayBeHeld || core.hold.isRequested) return;
  core.hold.isRequested = true;
  armRetransmit(core);
  core.detector.tokenNeeded(core.nowMs);
  core.armProbe();
}

/**
 * Shortens the hold if a C member has twice given up on the token after about the same time while this node held it.
 * Its token timeout is then shorter than this node's hold. Our nodes ask for the token before they give up.
 */
export function noteJoinDuringHold(core: RingCore, { systemFrom, processors, failed, unlisted }: Join): void {
  const { hold } = core;
  const isTokenLoss = unlisted === null && failed.length === 0 && sameNodes(processors, core.members);
  if (!hold.isHolding || !isTokenLoss || !core.behaviour.measureRotation) return;
  const heldMs = core.nowMs - core.rotation.lastReceivedMs;
  const isRepeat = Math.abs(heldMs - hold.abandonedMs) < heldMs / 10;
  hold.abandonedMs = heldMs;
  if (!isRepeat || heldMs <= 2 * EARLY_HOLD_MS) return;
  hold.limitMs = Math.max(EARLY_HOLD_MS, heldMs / 5);
  core.log(
    "warning",
    `Node ${systemFrom} gives up on the token after about ${Math.round(heldMs)} ms, but the token timeout of this node is ${core.config.tokenTimeoutMs} ms. Set the same totem.token on all nodes.`,
  );
}
