import { encodeJoin, type Join } from "../wire/join.ts";
import { Mcast } from "../wire/mcast.ts";
import { encodeMergeDetect, type MergeDetect, type Report } from "../wire/merge-detect.ts";
import { sameRing } from "../wire/ring-id-field.ts";
import { encodeStabilityProbe } from "../wire/stability-probe.ts";
import { Timer } from "./deadlines.ts";
import { addAll, without } from "./node-set.ts";
import type { Situation } from "./policy/situation.ts";
import type { RingCore } from "./ring-core.ts";
import { helloIntervalMs, isListed, isRecorded, situation } from "./ring-situation.ts";

/** Connects `Reachability` to the ring: passes on the evidence, sends the hellos, and logs (spec totem 6.7). */

/** The part of the hello interval after which a hello with news may follow the last one. */
const NEWS_PART = 1 / 20;
/** One probe of so many is as long as a full datagram, because a path with a wrong MTU drops only long packets. */
const PADDED_EVERY = 4;

/** Records a packet of another ring. */
export function noteForeign(core: RingCore, nodeId: number, ringSequence: number): void {
  if (!isRecorded(core, nodeId)) return;
  core.reachability.heard(nodeId, ringSequence, situation(core));
  scheduleHello(core);
}

/** Records a join. The log compares it with the old evidence first, and then looks at the new. */
export function noteJoin(core: RingCore, join: Join): void {
  const { reachability } = core;
  if (!isRecorded(core, join.systemFrom)) return;
  const now = situation(core);
  core.admissionLog.joinReceived(join, now);
  reachability.joinReceived(join, now);
  core.admissionLog.answered(join.systemFrom, now);
  scheduleHello(core);
}

/** Records a merge detect or a hello, of this ring or another. */
export function noteMergeDetect(core: RingCore, { systemFrom, ringId, report }: MergeDetect): void {
  const { reachability } = core;
  if (!isRecorded(core, systemFrom)) return;
  const now = situation(core);
  if (!sameRing(ringId, core.ringId)) reachability.heard(systemFrom, ringId.sequence, now);
  reachability.helloReceived(systemFrom, report, now);
  core.admissionLog.answered(systemFrom, now);
  scheduleHello(core);
}

/** Records the candidates that had not agreed when a timeout expired, here or at another member. */
export function noteTimedOut(core: RingCore, nodeIds: readonly number[]): void {
  const recorded = nodeIds.filter((id) => isRecorded(core, id) && !core.ignores(id));
  core.reachability.timedOut(recorded, situation(core));
}

/** Records that the new members are about to replace the old ones, which `core.members` still holds. */
export function noteInstalled(core: RingCore): void {
  const suspects = core.environment.peers().filter((id) => core.quarantine.blame.isSuspect(id));
  core.reachability.installed(core.newMembers, situation(core), suspects);
  core.quarantine.installed(core.newMembers, situation(core));
  core.hello.dueMs = core.nowMs;
}

/** Whether a node that has been heard may become a candidate. */
export function mayAdmit(core: RingCore, nodeId: number): boolean {
  if (isBeingInstalled(core) && !core.members.includes(nodeId)) return false;
  return core.reachability.mayAdmit(nodeId, situation(core));
}

/**
 * Whether other members may still be in RECOVERY, which lasts until the token has come back. A GATHER now would start
 * with their old failed lists, and so exclude the same nodes again, without end.
 * A node that is alone first lets its services synchronize, or it would keep its old quorum through the next GATHER.
 */
function isBeingInstalled(core: RingCore): boolean {
  const { rotation } = core;
  if (core.state !== "operational" || !core.behaviour.awaitInstallation) return false;
  if (core.members.length > 1) return rotation.tokenSeq === rotation.installedTokenSeq;
  return core.waitingTransAck && core.nowMs - rotation.installedMs < core.config.mergeMs;
}

/** Whether a join from outside the ring excludes a member or its own sender. A GATHER would give the same ring again. */
export function isFutile({ behaviour, members }: RingCore, { systemFrom, failed }: Join): boolean {
  return behaviour.handlePartialPartitions && failed.some((id) => id === systemFrom || members.includes(id));
}

/**
 * Tells a node that this ring continues without it, as a new GATHER would, but without ending the ring. The node may
 * still be quorate in its old ring, and would otherwise stay so until its consensus timeout.
 */
export function tellExcluded(core: RingCore, nodeId: number): void {
  sendJoinOutsideRing(core, nodeId, [nodeId]);
}

/** Sends one node a join that names it and the members, without entering GATHER. */
function sendJoinOutsideRing(core: RingCore, nodeId: number, failed: readonly number[]): void {
  const { unlisted, unheard } = recordJoinReport(core);
  const join = encodeJoin({
    systemFrom: core.nodeId,
    leave: false,
    processors: [...core.members, nodeId],
    failed,
    ringSequence: core.ringId.sequence,
    unlisted,
    // The node is heard, whatever the verdict on it.
    unheard: without(unheard, [nodeId]),
  });
  core.counters.memb_join_tx++;
  core.environment.sendToken(nodeId, join, join.length);
}

/** Adds the candidates that cannot be in the next ring to the failed list. Returns whether the list has changed. */
export function excludeCandidates(core: RingCore): boolean {
  const now = situation(core);
  for (const id of core.gather.processors.filter((one) => isRemoved(core, one))) {
    const isNews = core.reachability.judgeUnlisted(id, now);
    if (isNews && !core.members.includes(id)) core.admissionLog.notListed(id);
  }
  // A node that has declared itself failed continues alone once the others repeat its lists, so it has no choice to make.
  const unreachable = core.gather.failedToReceive ? [] : core.reachability.exclusions(now);
  return addAll(core.gather.failed, [...core.quarantine.exclusions(now), ...unreachable]);
}

/** Returns the lists to append to a join that is being sent, and records them as the reasons of its failed list. */
export function recordJoinReport(core: RingCore): Pick<Join, "unlisted" | "unheard"> {
  if (!core.behaviour.handlePartialPartitions) return { unlisted: null, unheard: [] };
  const now = situation(core);
  core.reachability.failedListSent(now);
  return core.reachability.joinReport(now);
}

/**
 * Brings the hello timer forward after new evidence, or starts it if a node is kept out. Hellos are sent only in
 * OPERATIONAL; in GATHER the joins serve instead.
 */
export function scheduleHello(core: RingCore): void {
  const { deadlines, hello } = core;
  if (core.state !== "operational") return;
  if (!deadlines.isArmed(Timer.hello) && !core.reachability.needsHellos(situation(core))) return;
  deadlines.arm(Timer.hello, Math.max(core.nowMs, hello.checkedMs + NEWS_PART * helloIntervalMs(core)));
}

/** Sends a hello if it is due or has news, so that a path that has come back is known within a few round trips. */
export function helloTimerExpired(core: RingCore): void {
  const { reachability, hello, nowMs } = core;
  // A C node answers with a join, which would end the ring for members that have not installed it yet.
  if (core.members.length > 1 && isBeingInstalled(core)) {
    hello.checkedMs = nowMs;
    scheduleHello(core);
    return;
  }
  const now = situation(core);
  reachability.expire(now);
  const report = reachability.hello(now);
  const hasNews =
    report.size !== hello.report.size || [...report].some(([id, status]) => hello.report.get(id) !== status);
  hello.checkedMs = nowMs;
  if (hasNews || nowMs >= hello.dueMs) {
    sendMergeDetect(core, report);
    // A proposal is a unicast, and would bring back a node that receives no multicasts.
    const proposed = reachability.peersNeedingProposal.filter(
      (id) => !core.quarantine.blame.probesOf(id).isDown,
    );
    if (!hasNews) for (const id of proposed) sendJoinOutsideRing(core, id, []);
    for (const id of report.keys()) continueProbation(core, id, now);
    hello.report = report;
    hello.dueMs = nowMs + helloIntervalMs(core);
  }
  core.admissionLog.review(now);
  if (reachability.needsHellos(now)) core.deadlines.arm(Timer.hello, hello.dueMs);
}

/** Probes a node if it is on probation. Each answer brings the next probe, and each hello replaces a lost one. */
export function continueProbation(core: RingCore, nodeId: number, now: Situation): void {
  const probation = core.reachability.probationOf(nodeId, now);
  if (probation === null || core.ignores(nodeId)) return;
  const probe = stabilityProbe(core, probation.nextProbe(core.nowMs));
  core.environment.sendToken(nodeId, probe, probe.length);
}

/** Encodes the stability probe that has this number in its series. */
export function stabilityProbe(core: RingCore, number: number): Uint8Array {
  const { nodeId, nowMs, quarantine, environment } = core;
  const fullBytes = Math.min(core.netMtuBytes + Mcast.payloadAt, environment.fragmentBytes?.() ?? Infinity);
  const probe = { sender: nodeId, isAnswer: false, sentMs: nowMs, opinions: quarantine.opinions };
  return encodeStabilityProbe(probe, number % PADDED_EVERY === 0 ? fullBytes : 0);
}

/** Lets the representative of an idle ring announce it to other rings (spec totem section 5), unless hellos do that. */
export function mergeTimerExpired(core: RingCore): void {
  if (core.state !== "operational" || !core.isRepresentative || core.deadlines.isArmed(Timer.hello)) return;
  sendMergeDetect(core, new Map());
}

function sendMergeDetect(core: RingCore, report: Report): void {
  core.counters.memb_merge_detect_tx++;
  core.environment.multicastControl(
    encodeMergeDetect({ systemFrom: core.nodeId, ringId: core.ringId, report }),
  );
}

/**
 * Whether a node is to be excluded because it is not in the member list. A member that a reload has removed sees only
 * silence, and keeps its quorum until its timeouts expire, so by default the others wait as long.
 */
export function isRemoved(core: RingCore, id: number): boolean {
  return !isListed(core, id) && (core.config.trustPortUnreachable || !core.members.includes(id));
}
