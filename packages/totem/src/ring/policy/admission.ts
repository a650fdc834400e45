import type { Join } from "../../wire/join.ts";
import type { MergeDetect } from "../../wire/merge-detect.ts";
import { sameRing } from "../../wire/ring-id-field.ts";
import { without } from "../node-set.ts";
import { helloIntervalMs, type PolicyState } from "./policy-state.ts";
import type { RingSnapshot } from "./ring-snapshot.ts";
import type { Situation } from "./situation.ts";

/**
 * The policy's handling of broken paths (spec totem 6.7). These functions pass the evidence to `Reachability`, and
 * request the hellos, joins and probes that reveal when a path works again.
 */

/** The part of the hello interval after which a hello with news may follow the last one. */
const NEWS_PART = 1 / 20;
/** One probe of so many is as long as a full datagram, because a path with a wrong MTU drops only long packets. */
const PADDED_EVERY = 4;

/** A merge detect or a hello of any ring, or a mcast of another ring. A mcast has no report. */
export type RingPacket = MergeDetect | (Omit<MergeDetect, "report"> & { readonly report: null });

/** Records a merge detect, a hello or a foreign mcast. */
export function noteRingPacket(policy: PolicyState, packet: RingPacket, ring: RingSnapshot): void {
  const { systemFrom, ringId, report } = packet;
  const isForeign = !sameRing(ringId, ring.ringId);
  if (systemFrom !== policy.nodeId) {
    const now = policy.situation(ring);
    if (isForeign) policy.reachability.heard(systemFrom, ringId.sequence, now);
    if (report !== null) {
      policy.reachability.helloReceived(systemFrom, report, now);
      policy.admissionLog.answered(systemFrom, now);
    }
    scheduleHello(policy, ring);
  }
  if (ring.state === "gather" && isForeign && report !== null) judgeUnlisted(policy, ring);
}

/** Records a join. The log compares the join with the old evidence first, and then looks at the new evidence. */
export function noteJoin(policy: PolicyState, join: Join, ring: RingSnapshot): void {
  const sender = join.systemFrom;
  if (sender !== policy.nodeId) {
    const now = policy.situation(ring);
    policy.admissionLog.joinReceived(join, now);
    policy.reachability.joinReceived(join, now);
    policy.admissionLog.answered(sender, now);
    scheduleHello(policy, ring);
  }
  if (ring.state === "gather" && mayAdmit(policy, sender, join, ring)) judgeUnlisted(policy, ring);
  // Tell the sender that this ring continues without it, as a new GATHER would, but without ending the ring. The sender
  // may still be quorate in its old ring, and would otherwise stay quorate until its consensus timeout.
  if (isFutile(join, ring) && !join.failed.includes(policy.nodeId))
    sendJoinOutsideRing(policy, sender, [sender], ring);
}

/** Records that the new members are about to replace the old members. */
export function noteRecovered(policy: PolicyState, ring: RingSnapshot): void {
  const now = policy.situation(ring);
  const suspects = now.peers.filter((id) => policy.quarantine.blame.isSuspect(id));
  policy.reachability.installed(ring.newMembers, now, suspects);
  policy.quarantine.installed(ring.newMembers, now);
  policy.admissionLog.installed(ring.newMembers);
  policy.hello.dueMs = ring.nowMs;
}

/** See `MembershipPolicy.mayAdmit`. */
export function mayAdmit(
  policy: PolicyState,
  nodeId: number,
  join: Join | null,
  ring: RingSnapshot,
): boolean {
  if (join !== null && ring.state === "gather") {
    // GATHER must hear every candidate, and must learn when this node has been excluded.
    if (ring.gather.processors.includes(nodeId) || join.failed.includes(policy.nodeId)) return true;
  }
  if (join !== null && isFutile(join, ring)) return false;
  const now = policy.situation(ring);
  // A node that ignores this node would not answer a join. If it has sent a join, it no longer ignores this node.
  if (join === null && !ring.members.includes(nodeId) && policy.quarantine.isIgnoredBy(nodeId, now))
    return false;
  return policy.reachability.mayAdmit(nodeId, now);
}

/**
 * Whether a join comes from outside a running ring, and excludes a member or its own sender. Entering GATHER for such a
 * join would only produce the same ring again.
 */
function isFutile({ systemFrom, failed }: Join, { state, members }: RingSnapshot): boolean {
  if (state !== "operational" || members.includes(systemFrom)) return false;
  return failed.some((id) => id === systemFrom || members.includes(id));
}

/** Sends one node a join that proposes that node and the members. */
function sendJoinOutsideRing(
  policy: PolicyState,
  nodeId: number,
  failed: readonly number[],
  ring: RingSnapshot,
): void {
  const { unlisted, unheard } = recordJoinReport(policy, ring);
  const join = {
    systemFrom: policy.nodeId,
    leave: false,
    processors: [...ring.members, nodeId],
    failed,
    ringSequence: ring.ringId.sequence,
    unlisted,
    // The node is heard, whatever the verdict on it.
    unheard: without(unheard, [nodeId]),
  };
  policy.request({ type: "sendJoin", to: nodeId, join });
}

/** Returns the lists to append to a join that is being sent, and records them as the reasons of its failed list. */
export function recordJoinReport(
  policy: PolicyState,
  ring: RingSnapshot,
): Pick<Join, "unlisted" | "unheard"> {
  const now = policy.situation(ring);
  policy.reachability.failedListSent(now);
  return policy.reachability.joinReport(now);
}

/**
 * Whether a node is to be excluded because it is not in the node list. A member that a reload has removed sees only
 * silence, and keeps its quorum until its timeouts expire. By default, the remaining members therefore wait as long.
 */
export function isRemoved(policy: PolicyState, nodeId: number, { config, members }: RingSnapshot): boolean {
  return !policy.isListed(nodeId) && (config.trustPortUnreachable || !members.includes(nodeId));
}

/** Gives the verdict `unlisted` to the candidates that are not in the node list. The verdict then excludes them. */
export function judgeUnlisted(policy: PolicyState, ring: RingSnapshot): void {
  for (const id of ring.gather.processors.filter((one) => isRemoved(policy, one, ring))) {
    const isNews = policy.reachability.judgeUnlisted(id, policy.situation(ring));
    if (isNews && !ring.members.includes(id)) policy.admissionLog.notListed(id);
  }
}

/**
 * Brings the hello timer forward after new evidence, or starts the timer if a node is kept out. Hellos are sent only in
 * OPERATIONAL; in GATHER the joins serve instead.
 */
export function scheduleHello(policy: PolicyState, ring: RingSnapshot): void {
  if (ring.state !== "operational") return;
  if (!ring.isHelloTimerArmed && !policy.reachability.needsHellos(policy.situation(ring))) return;
  const atMs = Math.max(ring.nowMs, policy.hello.checkedMs + NEWS_PART * helloIntervalMs(ring));
  policy.request({ type: "setTimer", timer: "hello", atMs });
}

/** Sends a hello if one is due or has news, so that a path that has come back is known within a few round trips. */
export function helloTimerExpired(policy: PolicyState, ring: RingSnapshot): void {
  const { reachability, hello } = policy;
  const { nowMs } = ring;
  hello.checkedMs = nowMs;
  // A C node answers with a join, which would end the ring for members that have not installed it yet.
  if (ring.members.length > 1 && ring.isBeingInstalled) {
    scheduleHello(policy, ring);
    return;
  }
  const now = policy.situation(ring);
  reachability.expire(now);
  const report = reachability.hello(now);
  const hasNews =
    report.size !== hello.report.size || [...report].some(([id, status]) => hello.report.get(id) !== status);
  if (hasNews || nowMs >= hello.dueMs) {
    policy.request({ type: "sendHello", report });
    // A proposal is a unicast, and would bring back a node that receives no multicasts.
    const proposed = reachability.peersNeedingProposal.filter(
      (id) => !policy.quarantine.blame.probesOf(id).isDown,
    );
    if (!hasNews) for (const id of proposed) sendJoinOutsideRing(policy, id, [], ring);
    for (const id of report.keys()) continueProbation(policy, id, ring, now);
    hello.report = report;
    hello.dueMs = nowMs + helloIntervalMs(ring);
  }
  policy.admissionLog.review(now);
  if (reachability.needsHellos(now)) policy.request({ type: "setTimer", timer: "hello", atMs: hello.dueMs });
}

/** Probes a node if it is on probation. Each answer brings the next probe, and each hello replaces a lost probe. */
export function continueProbation(
  policy: PolicyState,
  nodeId: number,
  ring: RingSnapshot,
  now: Situation,
): void {
  const probation = policy.reachability.probationOf(nodeId, now);
  if (probation === null || policy.ignores(nodeId)) return;
  sendProbe(policy, [nodeId], probation.nextProbe(ring.nowMs), ring);
}

/** Sends the stability probe that has this number in its series. */
export function sendProbe(
  policy: PolicyState,
  to: readonly number[] | "all",
  number: number,
  ring: RingSnapshot,
): void {
  const { nodeId, quarantine, environment } = policy;
  const fullBytes = Math.min(ring.mcastBytesMax, environment.fragmentBytes?.() ?? Infinity);
  const probe = { sender: nodeId, isAnswer: false, sentMs: ring.nowMs, opinions: quarantine.opinions };
  policy.request({ type: "sendProbe", to, probe, paddedBytes: number % PADDED_EVERY === 0 ? fullBytes : 0 });
}
