import type { Join } from "../../wire/join.ts";
import type { MergeDetect } from "../../wire/merge-detect.ts";
import { sameRing } from "../../wire/ring-id-field.ts";
import { without } from "../node-set.ts";
import { helloIntervalMs, type PolicyState } from "./policy-state.ts";
import type { RingSnapshot } from "./ring-snapshot.ts";
import type { Situation } from "./situation.ts";

/**
 * Connects the ring's events to the rules for broken network paths (spec totem 6.7). The header of reachability.ts
 * explains the problem, and the terms *verdict*, *report* and *hello*.
 *
 * The functions in this file pass each join and merge detect to `Reachability`, which decides whether a node is kept
 * out of the ring. The functions also request the hellos, joins and probes that reveal when a broken path works again.
 */

/**
 * The minimum time between two checks for a changed report, as a fraction of the hello interval. A changed report is
 * sent after this short time instead of a whole interval.
 */
const NEWS_PART = 1 / 20;
/**
 * Every fourth stability probe is padded to a full datagram, because a path with a wrong MTU drops only long packets.
 */
const PADDED_EVERY = 4;

/**
 * A packet that shows which ring its sender is in: a merge detect or a hello from any ring, or a mcast packet from
 * another ring. `report` is null for a mcast packet.
 */
export type RingPacket = MergeDetect | (Omit<MergeDetect, "report"> & { readonly report: null });

/**
 * Records that a merge detect, a hello or another ring's mcast packet has arrived, as evidence about the path from its
 * sender.
 */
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

/**
 * Records a join message as evidence about its sender's paths. The admission log is called twice: before the join is
 * recorded, to find what is new in it, and afterwards, to detect a repaired one-way path.
 */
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

/**
 * Called when RECOVERY is complete and the new ring is about to be installed. Updates the policy's state for the new
 * members, and puts the excluded peers that missed many probes on probation.
 */
export function noteRecovered(policy: PolicyState, ring: RingSnapshot): void {
  const now = policy.situation(ring);
  const suspects = now.peers.filter((id) => policy.quarantine.blame.isSuspect(id));
  policy.reachability.installed(ring.newMembers, now, suspects);
  policy.quarantine.installed(ring.newMembers, now);
  policy.admissionLog.installed(ring.newMembers);
  policy.hello.dueMs = ring.nowMs;
}

/**
 * Returns true if a packet from `nodeId` may make that node a candidate for the next ring. Implements
 * `MembershipPolicy.mayAdmit`.
 * @param join the packet, or null if the packet is a merge detect or another ring's mcast packet
 */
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
  // Start no merge with a peer that ignores this node, because the peer would not answer our join. A join from the peer
  // shows that it has stopped ignoring this node.
  if (join === null && !ring.members.includes(nodeId) && policy.quarantine.isIgnoredBy(nodeId, now))
    return false;
  return policy.reachability.mayAdmit(nodeId, now);
}

/**
 * Returns true if a join comes from outside a running ring, and its failed list contains a member of that ring or the
 * join's own sender. Entering GATHER for such a join would only produce the same ring again.
 */
function isFutile({ systemFrom, failed }: Join, { state, members }: RingSnapshot): boolean {
  if (state !== "operational" || members.includes(systemFrom)) return false;
  return failed.some((id) => id === systemFrom || members.includes(id));
}

/**
 * Sends a join to `nodeId` alone, without entering GATHER. The join proposes that node and the members of the current
 * ring, and has the given failed list.
 */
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
    // This node does receive the recipient's packets, so do not report the recipient as unheard, whatever its verdict.
    unheard: without(unheard, [nodeId]),
  };
  policy.request({ type: "sendJoin", to: nodeId, join });
}

/**
 * Returns the lists of unlisted and unheard nodes to append to an outgoing join. Also records which nodes on the failed
 * list are unheard, so that later joins give the same reason for excluding them.
 */
export function recordJoinReport(
  policy: PolicyState,
  ring: RingSnapshot,
): Pick<Join, "unlisted" | "unheard"> {
  const now = policy.situation(ring);
  policy.reachability.failedListSent(now);
  return policy.reachability.joinReport(now);
}

/**
 * Returns true if a node must be excluded at once because it is not in the node list.
 *
 * A current member is excluded at once only with `trustPortUnreachable`. A member that a reload has removed sees only
 * silence, and keeps its quorum until its timeouts expire. By default, the remaining members therefore wait for the
 * same timeouts.
 */
export function isRemoved(policy: PolicyState, nodeId: number, { config, members }: RingSnapshot): boolean {
  return !policy.isListed(nodeId) && (config.trustPortUnreachable || !members.includes(nodeId));
}

/**
 * Marks as `unlisted` each candidate that must be excluded because it is not in the node list. The exclusion rules then
 * put those candidates on the failed list. Logs a warning for a newly marked node that is not a member.
 */
export function judgeUnlisted(policy: PolicyState, ring: RingSnapshot): void {
  for (const id of ring.gather.processors.filter((one) => isRemoved(policy, one, ring))) {
    const isNews = policy.reachability.judgeUnlisted(id, policy.situation(ring));
    if (isNews && !ring.members.includes(id)) policy.admissionLog.notListed(id);
  }
}

/**
 * Schedules an early check of whether to send a hello, the announcement of which nodes this node hears and keeps out.
 * Does nothing unless the hello timer is already running or some node is kept out. Hellos are sent only in OPERATIONAL;
 * in GATHER, joins carry the reports instead.
 */
export function scheduleHello(policy: PolicyState, ring: RingSnapshot): void {
  if (ring.state !== "operational") return;
  if (!ring.isHelloTimerArmed && !policy.reachability.needsHellos(policy.situation(ring))) return;
  const atMs = Math.max(ring.nowMs, policy.hello.checkedMs + NEWS_PART * helloIntervalMs(ring));
  policy.request({ type: "setTimer", timer: "hello", atMs });
}

/**
 * Called when the hello timer expires. Multicasts this node's report on its paths if the hello interval has passed or
 * the report has changed. Sending changes early makes a repaired path known to all nodes within a few round trips.
 */
export function helloTimerExpired(policy: PolicyState, ring: RingSnapshot): void {
  const { reachability, hello } = policy;
  const { nowMs } = ring;
  hello.checkedMs = nowMs;
  // Postpone the hello. A node that runs C Corosync would answer it with a join, which would end the new ring for the
  // members that have not installed that ring yet.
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
    // Skip the peers that answer no multicast probes. The join is a unicast, so it could bring back a node that
    // receives no multicasts.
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

/**
 * Sends the next probe to a node if the node is on probation, which means that its path must pass a test before it may
 * rejoin. Called for each answer, and also with each hello so that a lost probe does not stop the test.
 */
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

/**
 * Sends a stability probe, which measures packet loss and carries this node's opinions of its peers.
 * @param number the probe's position in its series, which determines whether the probe is padded to a full datagram
 */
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
