import type { Join } from "../wire/join.ts";
import { encodeLivenessProbe, type LivenessProbe } from "../wire/liveness-probe.ts";
import { sameRing } from "../wire/ring-id-field.ts";
import { Timer } from "./deadlines.ts";
import { without } from "./node-set.ts";
import { expectProgress } from "./progress.ts";
import type { RingCore } from "./ring-core.ts";
import { sequenceDistance } from "./sequence.ts";

/**
 * Keeps the ring together while the token is waiting in a queue behind a grown window (spec totem 10.10).
 *
 * A grown visit carries many times as much as the configured window. If a link or a receiver suddenly slows down, the
 * packets that have already been sent can take longer than any timeout to arrive. The token, the liveness probes and
 * their answers are in the same queue, so the slow member would be excluded although it is alive.
 *
 * The packets themselves show that the token is on its way. A member that keeps receiving new packets while its token
 * is late therefore restarts its timeouts, and sends the other members a *progress notice*, on which they restart
 * theirs. The notice does not wait in the queue: a slow sender can still receive, and a slow receiver can still send.
 * A dead, deaf or isolated member causes no new packets, and is found as quickly as with a fixed window.
 *
 * For example, the uplink of node 2 falls to 10 Mbit/s, and its last visit takes 3 s to leave. The failure timeout is
 * 800 ms. After 200 ms, the other members begin to send a notice every 100 ms. The token arrives after 3 s, and the
 * next visit of node 2 has the configured window again.
 */

/** The part of the timeout for which the token must have been missing before packets count as progress. */
const LATE_PART = 1 / 4;
/** The part of the timeout that passes between two notices of a node. */
const NOTICE_PART = 1 / 8;
/**
 * The new packets that must arrive for each notice. On a path that is too slow for that, the configured window would end
 * the ring too, so the timeouts are left to expire.
 */
const NOTICE_PACKETS = 3;
/** The number of timeouts after which packets no longer count as progress. No window can grow by a larger factor. */
const TIMEOUTS_MAX = 64;
/** The `sentMs` of a progress notice, which is an answer to a liveness probe that nobody has sent. */
const ANSWERS_NO_PROBE = Number.POSITIVE_INFINITY;

/** Records that the token has arrived with this seq. */
export function noteRotationSize({ queuedToken, rotation, config }: RingCore, seq: number): void {
  queuedToken.packets = 0;
  if (sequenceDistance(rotation.lastSentSeq, seq) > config.windowSizePackets)
    queuedToken.hasSeenGrowth = true;
}

/** Records that a new packet of the installed ring has arrived, and sends a progress notice if one is due. */
export function noteNewPacket(core: RingCore): void {
  const { queuedToken, members, nowMs } = core;
  if (++queuedToken.packets < NOTICE_PACKETS) return;
  if (!queuedToken.hasSeenGrowth && !core.congestion.growth.isEnabled) return;
  const timeoutMs = shortestTimeoutMs(core);
  const waitedMs = nowMs - core.rotation.lastReceivedMs;
  if (waitedMs < LATE_PART * timeoutMs || waitedMs > TIMEOUTS_MAX * timeoutMs) return;
  // No window grows in a ring with a C member, and that member would not wait.
  if (nowMs - queuedToken.noticeMs < NOTICE_PART * timeoutMs || core.includesCNode(members)) return;
  if (!mayWait(core)) return;
  queuedToken.packets = 0;
  queuedToken.noticeMs = nowMs;
  sendProgressNotice(core);
  restartTimeouts(core);
  if (waitedMs >= timeoutMs) logDelay(core, waitedMs);
}

/** Handles a liveness probe, which may be a progress notice of the installed ring. */
export function noteProgressNotice(core: RingCore, { isAnswer, sentMs, ringId }: LivenessProbe): void {
  const isNotice = isAnswer && sentMs === ANSWERS_NO_PROBE;
  // In COMMIT, `core.ringId` is already the id of the next ring.
  if (isNotice && sameRing(ringId, core.messages.regularRingId) && mayWait(core)) restartTimeouts(core);
}

/**
 * True if a node from outside has given up on a member while this ring was waiting. That node gets no notices, so it
 * takes the slow member for dead. Its join must be dropped, or the slow member would believe that it has been excluded.
 */
export function isMisledByQueue(core: RingCore, { systemFrom, failed }: Join): boolean {
  const { members, gather } = core;
  // Such a join can itself wait in the queue, and arrive after the last notice.
  if (core.nowMs - core.queuedToken.restartedMs > core.config.consensusMs) return false;
  // If a member has given up on this node too, dropped joins would only delay this node's next ring.
  const hasGivenUp = (id: number) =>
    members.includes(id) && core.policy.observe(id).latestJoin?.failed.includes(core.nodeId);
  if (gather.failed.some(hasGivenUp)) return false;
  return !members.includes(systemFrom) && without(failed, gather.failed).some((id) => members.includes(id));
}

/** False after a long pause of this process. The packets in its socket are then old, and it may have been excluded. */
function mayWait(core: RingCore): boolean {
  if (core.state === "recovery") return false;
  const sinceMs = Math.max(core.rotation.lastReceivedMs, core.queuedToken.restartedMs);
  return core.nowMs - sinceMs < shortestTimeoutMs(core);
}

/** Restarts every timeout that the token or an answer could miss because it is waiting behind packets. */
function restartTimeouts(core: RingCore): void {
  const { deadlines, heartbeatMs, nowMs } = core;
  core.queuedToken.restartedMs = nowMs;
  if (heartbeatMs !== null && deadlines.isArmed(Timer.heartbeat))
    deadlines.arm(Timer.heartbeat, nowMs + heartbeatMs);
  const lateMs = LATE_PART * shortestTimeoutMs(core);
  if (core.state === "gather") {
    // The joins of the slow member are in the same queue.
    core.gather.startedMs = nowMs;
    deadlines.arm(Timer.consensus, nowMs + core.consensusMs);
  } else {
    core.armTokenTimers();
    if (!core.hold.isHolding) deadlines.arm(Timer.tokenRetransmit, nowMs + lateMs);
  }
  // Repeated tokens, joins and probes would pile up in the queue, and delay what follows the wait. But only stability
  // probes can end a quarantine, so they must still be sent in a ring whose every rotation is somewhat late.
  const isLongWait = nowMs - core.rotation.lastReceivedMs >= shortestTimeoutMs(core);
  for (const timer of isLongWait ? [Timer.join, Timer.stability] : [])
    if (deadlines.isArmed(timer)) deadlines.arm(timer, nowMs + lateMs);
  core.detector.tokenQueued(lateMs, nowMs);
  core.armProbe();
  expectProgress(core);
  core.environment.restartLinkTimeouts?.();
}

function shortestTimeoutMs({ silenceLimitMs, heartbeatMs }: RingCore): number {
  return Math.min(silenceLimitMs, heartbeatMs ?? silenceLimitMs);
}

function sendProgressNotice({ nodeId, ringId, members, config, environment }: RingCore): void {
  const notice = encodeLivenessProbe({
    sender: nodeId,
    isAnswer: true,
    tokenOverdue: false,
    needsWitnesses: false,
    ringId,
    sentMs: ANSWERS_NO_PROBE,
    failureTimeoutMs: config.failureTimeoutMs,
    tokenTimeoutMs: config.tokenTimeoutMs,
    unresponsive: new Map(),
  });
  for (const id of members) if (id !== nodeId) environment.sendToken(id, notice, notice.length);
}

function logDelay(core: RingCore, waitedMs: number): void {
  const { lastSender } = core.messages;
  const text = `The token has been waiting behind other packets for ${Math.round(waitedMs)} ms. Packets of node ${lastSender} are still arriving, but slowly. Check the load of this node, and the network between the two nodes.`;
  const line = core.requestLog.admit("queued token", text, core.nowMs);
  if (line !== null) core.log("warning", line);
}
