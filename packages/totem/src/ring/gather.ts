import type { ByteSpan } from "@corosync/codec";
import { invariantViolated } from "@corosync/support";
import type { RingId } from "@corosync/virtual-synchrony";
import { newCommitToken } from "../wire/commit-token.ts";
import { decodeJoin, encodeJoin, type Join, PROCESSOR_COUNT_MAX } from "../wire/join.ts";
import { decodeMergeDetect } from "../wire/merge-detect.ts";
import { RING_SEQUENCE_STEP, sameRing } from "../wire/ring-id-field.ts";
import { Timer } from "./deadlines.ts";
import type { Failure } from "./failure-detector.ts";
import { nextJoinMs, sendPacedJoin } from "./join-pacing.ts";
import { ignoresCommitToken, isOutdated, isOvertaken, noteRingOf } from "./late-joins.ts";
import { addAll, ascending, proposedMembers, sameNodes, without } from "./node-set.ts";
import { discardIfPaused } from "./pause.ts";
import { applyActions, snapshot } from "./policy-calls.ts";
import { isMisledByQueue } from "./queued-token.ts";
import { causeOf, failureCause, unlistedCause } from "./reasons.ts";
import { GatherReason, type RingCore } from "./ring-core.ts";
import { LONG_AGO } from "./times.ts";
import { noteJoinDuringHold } from "./token-timing.ts";

/**
 * GATHER: nodes exchange joins until all that answer agree on the members of the ring (spec totem section 6).
 *
 * Each node keeps two lists. `processors` holds the nodes that it has heard of, and `failed` holds those among them that
 * it has given up on. The remaining nodes are the *candidates* for the next ring. A node adds the processors of each join
 * to its own list, and adopts the failed lists of members. When all candidates have sent the same two lists, the
 * candidate with the lowest id sends the commit token. A candidate that has not agreed by the consensus timeout is put
 * on the failed list. The lists are reset when the next ring is installed.
 *
 * The membership policy (policy/membership-policy.ts) adds its decisions to Totem in these places:
 *
 * - `receiveJoin` drops the joins of ignored nodes, except for leave messages, and their earlier joins no longer count
 *   as agreement. Their tokens, merge detects and foreign mcasts are dropped before they reach this file. The policy
 *   still sees their joins and stability probes.
 * - `mayAdmit`: a packet from a node that is kept out does not make its sender a candidate.
 * - `proposeNeeded`: a node that is kept out becomes a candidate after all if the next ring needs it for quorum.
 * - `excludeCandidates`: a candidate that cannot be in the next ring is put on the failed list without a timeout.
 * - `mergeLists`: if the policy finds the sender of a join unreachable, the sender is put on the failed list, and the
 *   sender's own failed list is not adopted.
 * - `dropUnlisted` and the policy's action `enterGather` enter GATHER, so that `excludeCandidates` can exclude a node.
 *
 * Four more of our rules are not part of the policy:
 *
 * - The failure detector (failure-detector.ts) can put a node on the failed list early; see `excludeFailed`. With a
 *   failure timeout, the consensus timeout is shorter too; see `consensusExpired`.
 * - Outside nodes wait until all members have installed a new ring; see `mayAdmit`.
 * - While packets of the old ring keep arriving, the consensus timeout restarts, and an outside node cannot give up on
 *   a member; see queued-token.ts.
 * - A join is dropped if its sender has since been heard in a later ring; see late-joins.ts.
 */

/**
 * Enters GATHER, or enters it again because the lists have changed (spec totem 6.1). The state changes only after the
 * lists are updated and the join is sent, because those steps depend on the state that is being left.
 * @param by the node that caused it
 */
export function enterGather(core: RingCore, reason: GatherReason, by: number): void {
  const { deadlines, config, nowMs, gather } = core;
  core.hold.isEarly = false;
  addAll(gather.processors, [core.nodeId]);
  if (core.state !== "gather") {
    gather.enteredMs = nowMs;
    gather.joinToAllMs = LONG_AGO;
  }
  gather.changedMs = nowMs;
  core.health.proposed(gather.processors.length, nowMs);
  if (core.state === "operational") recordRingEnd(core, reason, by);
  proposeNeeded(core);
  // An exclusion may cost the quorum, so that more of the nodes that are kept out are needed.
  if (excludeCandidates(core)) proposeNeeded(core);
  core.detector.tokenNeeded(nowMs);
  core.watchNodes(proposedMembers(gather));
  sendJoinSoon(core);
  deadlines.arm(Timer.join, nowMs + config.joinMs);
  deadlines.arm(Timer.consensus, nowMs + core.consensusMs);
  deadlines.cancel(Timer.token);
  deadlines.cancel(Timer.tokenWarning);
  deadlines.cancel(Timer.tokenRetransmit);
  deadlines.cancel(Timer.merge);
  deadlines.cancel(Timer.hello);
  gather.restartConsensus(core.nodeId);
  core.log("debug", `Now in GATHER, reason ${reason.number}: ${reason.text}`);
  core.becomeGather();
  core.counters.gather_entered++;
  if (reason === GatherReason.consensusTimeoutExpired) core.counters.continuous_gather++;
  // A node that has declared itself failed continues alone.
  const candidates = gather.failedToReceive ? [core.nodeId] : proposedMembers(gather);
  core.upper.ringProposed({ candidates: ascending(candidates), tokenTimeoutMs: config.tokenTimeoutMs });
}

/**
 * Records why and when the ring ends, before the state changes. A cause that a caller has already recorded is more
 * specific, and stays.
 * @param by the node that caused it
 */
function recordRingEnd(core: RingCore, reason: GatherReason, by: number): void {
  const { gather } = core;
  gather.startedMs = core.nowMs;
  gather.cause ??= causeOf(core, reason, by);
  gather.lastTokenMs = core.rotation.lastReceivedMs;
}

/** Makes candidates of the nodes that the policy has kept out, but that the next ring needs for quorum. */
function proposeNeeded(core: RingCore): void {
  const { needed, actions } = core.policy.reviewCandidates(snapshot(core));
  addAll(core.gather.processors, needed);
  applyActions(core, actions);
}

/** Adds the candidates that the policy excludes to the failed list. Returns whether the list has changed. */
function excludeCandidates(core: RingCore): boolean {
  const { gather } = core;
  const { separated, unreachable } = core.policy.exclusions(snapshot(core));
  // A node that has declared itself failed continues alone once the others repeat its lists, so it has no choice to make.
  return addAll(gather.failed, gather.failedToReceive ? separated : [...separated, ...unreachable]);
}

/** Enters GATHER again if new evidence excludes a candidate. */
function excludeMore(core: RingCore): void {
  if (excludeCandidates(core)) core.transitions.gather(GatherReason.mergeDuringJoin);
}

/**
 * Whether a packet may make its sender a candidate. Outside nodes also wait until all members have installed the ring,
 * which takes one rotation of the token. A ring of one waits for its services instead, for at most `mergeMs`.
 * @param join the packet, or null if the packet is a merge detect or a mcast of another ring
 */
function mayAdmit(core: RingCore, nodeId: number, join: Join | null): boolean {
  if (core.isBeingInstalled && !core.members.includes(nodeId)) return false;
  return core.policy.mayAdmit(nodeId, join, snapshot(core));
}

/** Sends a join with the present lists (spec totem 6.2). */
export function sendJoin(core: RingCore): void {
  const { processors, failed, failedToReceive } = core.gather;
  // A node that lists itself as failed is excluded. It may do so only when it leaves, or has failed to receive.
  if (failed.includes(core.nodeId) && !failedToReceive && core.started)
    invariantViolated(`node ${core.nodeId} is on its own failed list: ${failed.join(", ")}`);
  sendPacedJoin(
    core,
    encodeJoin({
      systemFrom: core.nodeId,
      leave: false,
      processors,
      failed,
      ringSequence: core.ringId.sequence,
      ...core.policy.joinReport(snapshot(core)),
    }),
  );
}

/** Sends a join, after a random delay if one is configured; only the sending waits (spec totem Q18). */
function sendJoinSoon(core: RingCore): void {
  const { sendJoinMs } = core.config;
  if (sendJoinMs === 0) sendJoin(core);
  else if (!core.deadlines.isArmed(Timer.sendJoin)) {
    core.deadlines.arm(Timer.sendJoin, core.nowMs + core.environment.random(sendJoinMs));
  }
}

export function joinTimerExpired(core: RingCore): void {
  sendJoinSoon(core);
  core.deadlines.arm(Timer.join, nextJoinMs(core));
}

/** Handles the consensus timeout. Also the first step of a token timeout in GATHER (spec totem 6.4). */
export function consensusExpired(core: RingCore): void {
  const { gather } = core;
  core.counters.consensus_timeouts++;
  // A node that lost its ring sequence counts from the start again, and must not be ignored forever.
  gather.heardSequences.clear();
  if (gather.isAgreed) {
    // Another node has to create the commit token, so wait one token timeout for it.
    gather.restartConsensus(core.nodeId);
    core.armTokenTimers();
    return;
  }
  const silent = gather.processors.filter((id) => !gather.consensus.has(id));
  // A node in COMMIT sends no joins until its token timeout, which only the full consensus timeout outlasts.
  const fullTimeoutMs = gather.changedMs + core.config.consensusMs;
  if (
    core.nowMs < fullTimeoutMs &&
    without(silent, gather.failed).every((id) => mayHaveCommitted(core, id))
  ) {
    core.deadlines.arm(Timer.consensus, fullTimeoutMs);
    return;
  }
  addAll(gather.failed, silent);
  core.policy.timedOut(silent, "consensus", snapshot(core));
  core.transitions.gather(GatherReason.consensusTimeout);
}

/** Whether the latest join of a node proposes the same members as this node does. */
function mayHaveCommitted({ gather, policy }: RingCore, nodeId: number): boolean {
  const join = policy.observe(nodeId).latestJoin;
  return join !== null && sameNodes(proposedMembers(join), proposedMembers(gather));
}

/** Handles a join or leave message in any state (spec totem 6.3). */
export function receiveJoin(core: RingCore, packet: ByteSpan): void {
  const join = decodeJoin(packet);
  // After a pause this join is stale too. Its sender repeats it.
  if (discardIfPaused(core)) return;
  if (isMisledByQueue(core, join)) return;
  const age = core.state === "gather" && isOvertaken(core, join) ? "overtaken" : "current";
  applyActions(core, core.policy.joinReceived(join, age, snapshot(core)));
  if (core.ignores(join.systemFrom) && !join.leave) return;
  core.tokenRingSequence = Math.max(core.tokenRingSequence, join.ringSequence);
  if (age === "overtaken") return;
  const isFromOlderRing = join.ringSequence < core.ringId.sequence;
  if (!join.leave) {
    core.detector.heard(join.systemFrom, core.nowMs);
  } else if (core.state !== "operational" && core.members.includes(join.systemFrom)) {
    // A leave message may arrive when the other members are already forming a ring without its sender.
    core.gather.leavers.add(join.systemFrom);
  }
  switch (core.state) {
    case "operational":
      receiveJoinInRing(core, join, isFromOlderRing);
      return;
    case "gather":
      if (!mayAdmit(core, join.systemFrom, join)) return;
      excludeMore(core);
      processJoin(core, join);
      return;
    case "commit":
      if (!core.newMembers.includes(join.systemFrom)) return;
      if (isFromOlderRing && !ignoresCommitToken(core, join)) return;
      processJoin(core, join);
      core.transitions.gather(GatherReason.joinInCommit);
      return;
    case "recovery":
      if (!core.newMembers.includes(join.systemFrom) || isFromOlderRing) return;
      processJoin(core, join);
      abandonRecovery(core);
      core.transitions.gather(GatherReason.joinInRecovery);
      return;
  }
}

/** Handles a join in OPERATIONAL, where only some are reason enough to end the ring. */
function receiveJoinInRing(core: RingCore, join: Join, isFromOlderRing: boolean): void {
  const sender = join.systemFrom;
  if (join.failed.includes(core.nodeId)) return;
  if (core.members.includes(sender)) {
    if (isFromOlderRing) return;
    noteJoinDuringHold(core, join);
    processJoin(core, join);
  } else if (mayAdmit(core, sender, join)) processJoin(core, join);
}

/** Counts a join as agreement if it has the same lists as this node, or else merges its lists (spec totem 6.3). */
function processJoin(core: RingCore, join: Join): void {
  const { gather } = core;
  const { processors, failed, systemFrom, leave } = join;
  // A leaving node puts itself at the end of its failed list.
  const leaver = leave ? failed.at(-1) : undefined;
  if (leaver !== undefined) {
    core.log("debug", `Node ${leaver} announced that it is leaving`);
    gather.leavers.add(leaver);
  }
  const before = core.state;
  if (sameNodes(processors, gather.processors) && sameNodes(failed, gather.failed)) {
    if (!leave) gather.consensus.add(systemFrom);
    // In COMMIT and RECOVERY a return to GATHER follows whatever is agreed here.
    if (before === "operational") recordRingEnd(core, GatherReason.joinInOperational, systemFrom);
    if (before === "gather" || before === "operational") formRingIfAgreed(core);
  } else if (!isOutdated(core, join) && !gather.failed.includes(systemFrom)) {
    const listsChanged = mergeLists(core, join);
    if (listsChanged || !core.behaviour.answerOnlyNews)
      core.transitions.gather(GatherReason.mergeDuringJoin, systemFrom);
  }
  if (core.state === "operational") core.transitions.gather(GatherReason.joinInOperational, systemFrom);
}

/**
 * Merges the lists of a join into this node's, and returns whether they changed. If not, the timers keep running. C
 * re-enters GATHER even then, so two nodes of different rings, which do not adopt each other's failed lists, answer
 * each other's joins forever and the consensus timer never expires.
 */
function mergeLists(core: RingCore, { processors, failed, systemFrom }: Join): boolean {
  const { gather } = core;
  // A forged join with this node's id must not make the node count itself as failed.
  if (systemFrom === core.nodeId) return false;
  if (!fits(gather.processors, processors)) return false;
  const newProcessors = addAll(gather.processors, processors);
  // The list of a node that is about to be excluded must not be adopted first.
  if (failed.includes(core.nodeId) || core.policy.exclusions(snapshot(core)).unreachable.includes(systemFrom))
    return addAll(gather.failed, [systemFrom]) || newProcessors;
  if (!core.members.includes(systemFrom) || !fits(gather.failed, failed)) return newProcessors;
  const newFailed = addAll(gather.failed, failed);
  return newFailed || newProcessors;
}

/** Whether a list with these nodes added still fits a join. */
function fits(list: readonly number[], added: readonly number[]): boolean {
  return list.length + without(added, list).length <= PROCESSOR_COUNT_MAX;
}

/** Makes the commit token if all agree and this node has the lowest id (spec totem 6.3, 7.1). */
function formRingIfAgreed(core: RingCore): void {
  const { gather } = core;
  if (!gather.isAgreed) return;
  if (gather.failedToReceive) {
    // This node declared itself failed (spec totem 13.2). Now that all know, it continues alone.
    gather.failedToReceive = false;
    gather.processors = [core.nodeId];
    gather.failed = [];
  }
  const members = ascending(proposedMembers(gather));
  if (members[0] !== core.nodeId) return;
  core.log("debug", "This node is the representative of the new ring, and is sending the commit token");
  const ringId = { representative: core.nodeId, sequence: core.tokenRingSequence + RING_SEQUENCE_STEP };
  core.transitions.commit(newCommitToken(ringId, members));
}

/** Ends a recovery as if its token were lost (spec totem 8.5). */
export function abandonRecovery(core: RingCore): void {
  core.transitions.gather(GatherReason.tokenLostInRecovery);
  core.counters.recovery_token_lost++;
}

/** Makes the others form a ring without this node, which forms its own and then merges with them (spec totem 13.2). */
export function excludeThisNode(core: RingCore): void {
  core.gather.failedToReceive = true;
  addAll(core.gather.failed, [core.nodeId]);
  core.transitions.gather(GatherReason.failedToReceive);
}

/** Forms a new ring at once if the policy excludes a candidate that is no longer in the node list (spec totem 6.7). */
export function dropUnlisted(core: RingCore): void {
  const { removed } = core.policy.exclusions(snapshot(core));
  if (removed.length === 0) return;
  core.gather.cause ??= unlistedCause(removed);
  core.transitions.gather(GatherReason.nodeFailed);
}

/** Excludes the nodes that the failure detector has found to have failed (spec totem 13.6). */
export function excludeFailed(core: RingCore, failures: readonly Failure[]): void {
  if (failures.length === 0) return;
  const nodeIds = failures.map(({ nodeId }) => nodeId);
  addAll(core.gather.failed, nodeIds);
  // The first join must name them as unheard, or a node that still hears this one would keep proposing a ring with it.
  if (core.state === "operational") core.gather.startedMs = core.nowMs;
  core.policy.timedOut(nodeIds, "failure", snapshot(core));
  gatherAfterFailures(core, failures);
  // The first join only makes the others adopt the failed list. Agreement takes a second one.
  const agreeMs = Math.min(core.rtt.ptoMs(core.members.length), core.config.joinMs);
  core.deadlines.arm(Timer.join, core.nowMs + agreeMs);
}

/** Enters GATHER, and names these failures as the cause. */
export function gatherAfterFailures(core: RingCore, failures: readonly Failure[]): void {
  const cause = failureCause(failures);
  core.log("notice", `A processor failed, forming new configuration: ${cause.text}.`);
  core.gather.cause ??= cause;
  core.transitions.gather(GatherReason.nodeFailed);
}

/** Handles a merge detect or a hello in any state (spec totem 6.6). */
export function receiveMergeDetect(core: RingCore, packet: ByteSpan): void {
  const mergeDetect = decodeMergeDetect(packet);
  const { systemFrom, ringId } = mergeDetect;
  applyActions(core, core.policy.nodeHeard(mergeDetect, snapshot(core)));
  if (!sameRing(ringId, core.ringId)) handleForeignTraffic(core, systemFrom, ringId.sequence, "mergeDetect");
}

/** Handles a mcast of another ring, in OPERATIONAL or GATHER (spec totem 6.6). */
export function receiveForeignMcast(core: RingCore, systemFrom: number, ringId: RingId): void {
  applyActions(core, core.policy.nodeHeard({ systemFrom, ringId, report: null }, snapshot(core)));
  handleForeignTraffic(core, systemFrom, ringId.sequence, "mcast");
}

/** Makes a candidate of a node that was heard in another ring, unless that node is kept out. */
function handleForeignTraffic(
  core: RingCore,
  systemFrom: number,
  ringSequence: number,
  packetType: "mcast" | "mergeDetect",
): void {
  const { gather } = core;
  const isMerge = packetType === "mergeDetect";
  if (isMerge && core.state === "gather") excludeMore(core);
  if (gather.processors.length >= PROCESSOR_COUNT_MAX || !mayAdmit(core, systemFrom, null)) return;
  noteRingOf(core, systemFrom, ringSequence);
  if (core.state === "operational") {
    addAll(gather.processors, [systemFrom]);
    core.transitions.gather(
      isMerge ? GatherReason.mergeInOperational : GatherReason.foreignMessageInOperational,
      systemFrom,
    );
  } else if (core.state === "gather") {
    const isNew = addAll(gather.processors, [systemFrom]);
    if (!isNew) return;
    core.transitions.gather(isMerge ? GatherReason.mergeInGather : GatherReason.foreignMessageInGather);
  }
}

/** Notifies the others that this node is leaving, so that they need not wait for a timeout (spec totem 13.1). */
export function sendLeave(core: RingCore): void {
  addAll(core.gather.failed, [core.nodeId]);
  core.counters.memb_join_tx++;
  core.environment.multicastControl(
    encodeJoin({
      systemFrom: core.nodeId,
      leave: true,
      processors: without(core.gather.processors, [core.nodeId]),
      failed: core.gather.failed,
      ringSequence: core.ringId.sequence,
      ...core.policy.joinReport(snapshot(core)),
    }),
  );
}
