import type { ByteSpan } from "@corosync/codec";
import { invariantViolated } from "@corosync/codec";
import { newCommitToken } from "../wire/commit-token.ts";
import { decodeJoin, encodeJoin, type Join, PROCESSOR_COUNT_MAX } from "../wire/join.ts";
import { Timer } from "./deadlines.ts";
import { nextJoinMs, sendPacedJoin } from "./join-pacing.ts";
import { GATHER_PART, watchNodes } from "./liveness.ts";
import { addAll, ascending, isSubset, sameNodes, without } from "./node-set.ts";
import {
  candidatesToExclude,
  excludeUnreachable,
  isExcludedBy,
  isFutile,
  isKeptOut,
  isRemoved,
  noteHeard,
  noteProposal,
  noteSilent,
  peerOf,
  reportUnreachable,
  unresponsive,
} from "./partial-partition.ts";
import { causeOf, notePause, unlistedCause } from "./reasons.ts";
import { GatherReason, type RingCore } from "./ring-core.ts";
import { UNHEARD_SEQUENCE } from "./ring-state.ts";
import { noteJoinDuringHold } from "./token-timing.ts";
import { NO_FAILURE_TIMEOUT } from "./totem-config.ts";

/** GATHER: nodes exchange joins until all that answer agree on the members of the ring (spec totem section 6). */

/** By how much a new ring's sequence exceeds the highest that its representative has heard of. */
const RING_SEQUENCE_STEP = 4;

/** Enters GATHER (spec totem 6.1). */
export function enterGather(core: RingCore, reason: GatherReason, by: number): void {
  const { deadlines, config, nowMs, gather } = core;
  core.hold.isEarly = false;
  addAll(gather.processors, [core.nodeId]);
  if (core.state !== "gather") {
    gather.enteredMs = nowMs;
    gather.joinToAllMs = Number.NEGATIVE_INFINITY;
  }
  gather.changedMs = nowMs;
  if (core.state === "operational") endRing(core, reason, by);
  excludeUnreachable(core);
  core.detector.tokenNeeded(nowMs);
  watchNodes(core, without(gather.processors, gather.failed));
  sendJoinSoon(core);
  deadlines.arm(Timer.join, nowMs + config.joinMs);
  deadlines.arm(Timer.consensus, nowMs + core.consensusMs);
  deadlines.cancel(Timer.token);
  deadlines.cancel(Timer.tokenWarning);
  deadlines.cancel(Timer.tokenRetransmit);
  deadlines.cancel(Timer.merge);
  gather.consensus.clear();
  gather.consensus.add(core.nodeId);
  core.log("debug", `entering GATHER state from ${reason.number}(${reason.text}).`);
  core.becomeGather();
  core.counters.gather_entered++;
  if (reason === GatherReason.consensusTimeoutExpired) core.counters.continuous_gather++;
}

/** Records why and when the ring ends, before the state changes. @param by the node that caused it */
function endRing(core: RingCore, reason: GatherReason, by: number): void {
  const { gather } = core;
  gather.startedMs = core.nowMs;
  gather.cause ??= causeOf(core, reason, by);
  gather.lastTokenMs = core.rotation.lastReceivedMs;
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
      ...reportUnreachable(core),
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

/** Whether every node that has not failed wants the same ring as this one. */
function agreed(core: RingCore): boolean {
  const { gather } = core;
  const candidates = without(gather.processors, gather.failed);
  if (candidates.length === 0) return gather.failedToReceive;
  return candidates.every((id) => gather.consensus.has(id));
}

/** Handles the consensus timeout. Also the first step of a token timeout in GATHER (spec totem 6.4). */
export function consensusExpired(core: RingCore): void {
  const { gather } = core;
  core.counters.consensus_timeouts++;
  // A node that lost its ring sequence counts from the start again, and must not be ignored forever.
  gather.heardSequences.clear();
  gather.takenBack.clear();
  if (agreed(core)) {
    // Another node has to create the commit token, so wait one token timeout for it.
    gather.consensus.clear();
    gather.consensus.add(core.nodeId);
    core.armTokenTimers();
    return;
  }
  const silent = gather.processors.filter((id) => !gather.consensus.has(id));
  addAll(gather.failed, silent);
  noteSilent(core, silent);
  core.transitions.gather(GatherReason.consensusTimeout);
}

/** Handles a join or leave message in any state (spec totem 6.3). */
export function receiveJoin(core: RingCore, packet: ByteSpan): void {
  const join = decodeJoin(packet);
  if (wasPaused(core)) return;
  core.tokenRingSequence = Math.max(core.tokenRingSequence, join.ringSequence);
  const older = join.ringSequence < core.ringId.sequence;
  noteHeard(core, join.systemFrom, join.ringSequence, join);
  if (!join.leave) {
    core.detector.heard(join.systemFrom, core.nowMs);
  } else if (core.state !== "operational" && core.members.includes(join.systemFrom)) {
    // A leave message may arrive when the other members are already forming a ring without its sender.
    core.gather.leavers.add(join.systemFrom);
  }
  switch (core.state) {
    case "operational":
      receiveJoinInRing(core, join, older);
      return;
    case "gather":
      if (isOvertaken(core, join)) return;
      if (!core.gather.processors.includes(join.systemFrom) && isKeptOut(core, join.systemFrom)) return;
      takeBack(core, join);
      noteProposal(core, join);
      if (candidatesToExclude(core).length > 0) core.transitions.gather(GatherReason.mergeDuringJoin);
      processJoin(core, join);
      return;
    case "commit":
      if (!core.newMembers.includes(join.systemFrom)) return;
      if (older && !ignoresCommitToken(core, join)) return;
      processJoin(core, join);
      core.transitions.gather(GatherReason.joinInCommit);
      return;
    case "recovery":
      if (!core.newMembers.includes(join.systemFrom) || older) return;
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
  } else {
    if (isKeptOut(core, sender) || isBeingInstalled(core)) return;
    if (isFutile(core, join)) {
      refuse(core, sender);
      return;
    }
    if (isExcludedBy(core, sender)) {
      proposeMerge(core, sender);
      return;
    }
  }
  noteProposal(core, join);
  processJoin(core, join);
}

/**
 * Whether a join shows that a member of the new ring is gathering for another, and will not pass the commit token on.
 * In C only the token timeout ends such a COMMIT.
 *
 * The join might merely be delayed. A failure timeout bounds that delay. Without one, a join may wait for seconds on a
 * busy node, so it must also name a node that is new here, which no join from before the agreement does.
 */
function ignoresCommitToken(core: RingCore, join: Join): boolean {
  if (sameNodes(without(join.processors, join.failed), core.newMembers)) return false;
  const waitedMs = core.nowMs - core.savedToken.passedMs;
  if (core.detector.timeoutMs !== NO_FAILURE_TIMEOUT)
    return waitedMs >= GATHER_PART * core.detector.timeoutMs;
  return (
    core.behaviour.measureRotation && waitedMs >= core.config.tokenRetransmitMs && !isOutdated(core, join)
  );
}

/** Whether a join names no node that this node's lists lack. */
function isOutdated({ gather }: RingCore, { processors, failed }: Join): boolean {
  return isSubset(processors, gather.processors) && isSubset(failed, gather.failed);
}

/**
 * Tells a node that this ring goes on without it, as a new GATHER would, but without ending the ring. The node may still
 * be quorate in its old ring, and would otherwise stay so until its consensus timeout.
 */
function refuse(core: RingCore, nodeId: number): void {
  sendJoinOutsideRing(core, nodeId, [nodeId]);
}

/**
 * Proposes a merge to a node that will probably ignore it, without ending the ring. If it agrees, its join starts GATHER
 * here. Without this, two nodes that have excluded each other would never merge.
 */
function proposeMerge(core: RingCore, nodeId: number): void {
  const peer = peerOf(core, nodeId);
  if (core.nowMs - peer.proposedMs < core.config.mergeMs) return;
  peer.proposedMs = core.nowMs;
  sendJoinOutsideRing(core, nodeId, []);
}

/**
 * Replaces this node's ring of one, which takes no waiting, when another ring has ignored it for the consensus timeout.
 * A member there may have wrongly concluded that this node does not hear it, and tries again only when it hears a new
 * ring. Such conclusions are drawn when a ring forms, so once for each ring is enough.
 */
function renewRingIfIgnored(core: RingCore, nodeId: number, ringSequence: number): void {
  const { gather, reachability, nowMs } = core;
  for (const peer of reachability.peers.values()) if (peer.renewedForSequence === ringSequence) return;
  gather.ignoredSinceMs ??= nowMs;
  if (nowMs - gather.ignoredSinceMs < core.consensusMs) return;
  peerOf(core, nodeId).renewedForSequence = ringSequence;
  core.transitions.gather(GatherReason.mergeInOperational, nodeId);
}

function sendJoinOutsideRing(core: RingCore, nodeId: number, failed: readonly number[]): void {
  const join = encodeJoin({
    systemFrom: core.nodeId,
    leave: false,
    processors: [...core.members, nodeId],
    failed,
    ringSequence: core.ringId.sequence,
    ...reportUnreachable(core),
  });
  core.counters.memb_join_tx++;
  core.environment.sendToken(nodeId, join, join.length);
}

/**
 * Whether other members may not have installed this node's ring yet. They would bring their failed lists into the next
 * GATHER. A node that was just excluded would then be excluded again, start over, and end that ring in the same way.
 * A node that is alone first lets its services synchronize, or it would keep its old quorum through the next GATHER.
 */
function isBeingInstalled({
  behaviour,
  members,
  rotation,
  waitingTransAck,
  nowMs,
  config,
}: RingCore): boolean {
  if (!behaviour.awaitInstallation) return false;
  if (members.length > 1) return rotation.tokenSeq === rotation.installedTokenSeq;
  return waitingTransAck && nowMs - rotation.installedMs < config.mergeMs;
}

/** Whether the sender of a join has since been heard in a ring that it installed after sending it. */
function isOvertaken(core: RingCore, { systemFrom, ringSequence, leave }: Join): boolean {
  if (leave || !core.behaviour.dropOvertakenJoins) return false;
  return ringSequence < (core.gather.heardSequences.get(systemFrom) ?? UNHEARD_SEQUENCE);
}

/**
 * Removes the sender of a join from the failed list when it no longer counts this node as failed. Otherwise failed
 * lists only grow, and one late join would separate two nodes that both want to rejoin. This happens only once per
 * node and consensus timeout: among three nodes, each may have a reason to exclude the one that was just taken back,
 * and they would exchange joins without end.
 */
function takeBack(core: RingCore, { systemFrom, ringSequence, failed, leave }: Join): void {
  const { gather } = core;
  const excluded = gather.excluders.get(systemFrom);
  if (leave || excluded === undefined || failed.includes(core.nodeId) || gather.takenBack.has(systemFrom))
    return;
  // Ignore a join that may have been sent before the excluding one.
  const isRecent = core.nowMs - excluded.atMs < core.config.joinMs;
  if (ringSequence < excluded.ringSequence) return;
  if (ringSequence === excluded.ringSequence && isRecent) return;
  gather.takenBack.add(systemFrom);
  gather.excluders.delete(systemFrom);
  gather.failed = without(gather.failed, [systemFrom]);
  gather.consensus.delete(systemFrom);
  core.transitions.gather(GatherReason.mergeDuringJoin);
}

function processJoin(core: RingCore, join: Join): void {
  const { gather } = core;
  const { processors, failed, systemFrom, leave } = join;
  // A leaving node puts itself at the end of its failed list.
  const leaver = leave ? failed.at(-1) : undefined;
  if (leaver !== undefined) {
    core.log("debug", `Received LEAVE message from ${leaver}`);
    gather.leavers.add(leaver);
  }
  const before = core.state;
  let news = false;
  if (sameNodes(processors, gather.processors) && sameNodes(failed, gather.failed)) {
    if (!leave) gather.consensus.add(systemFrom);
    // In COMMIT and RECOVERY a return to GATHER follows whatever is agreed here.
    if (before === "operational") endRing(core, GatherReason.joinInOperational, systemFrom);
    if (before === "gather" || before === "operational") formRingIfAgreed(core);
  } else if (!isOutdated(core, join) && !gather.failed.includes(systemFrom)) {
    const listsChanged = learn(core, join);
    news = listsChanged || !core.behaviour.answerOnlyNews;
    if (news) core.transitions.gather(GatherReason.mergeDuringJoin, systemFrom);
  }
  if (!news && core.state === "operational")
    core.transitions.gather(GatherReason.joinInOperational, systemFrom);
}

/**
 * Merges the lists of a join into this node's, and returns whether they changed. If not, the timers keep running. C
 * re-enters GATHER even then, so two nodes of different rings, which do not adopt each other's failed lists, answer
 * each other's joins forever and the consensus timer never expires.
 */
function learn(core: RingCore, { processors, failed, systemFrom, ringSequence }: Join): boolean {
  const { gather } = core;
  // A forged join with this node's id must not make the node count itself as failed.
  if (systemFrom === core.nodeId) return false;
  if (!fits(gather.processors, processors)) return false;
  const newProcessors = addAll(gather.processors, processors);
  if (failed.includes(core.nodeId)) {
    // The sender excludes this node, and so will the other members of the ring that it proposes. Those that do not
    // answer count as failed at once, or this node would stay quorate for another consensus timeout.
    const proposed = without(processors, [...failed, ...gather.failed, systemFrom]);
    const unheard = unresponsive(core, proposed);
    if (core.behaviour.takeBackFailed) {
      gather.excluders.set(systemFrom, { ringSequence, atMs: core.nowMs });
      for (const id of unheard)
        gather.excluders.set(id, { ringSequence: UNHEARD_SEQUENCE, atMs: core.nowMs });
    }
    const newExcluders = addAll(gather.failed, [systemFrom, ...unheard]);
    return newExcluders || newProcessors;
  }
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
  if (!agreed(core)) return;
  if (gather.failedToReceive) {
    // This node declared itself failed (spec totem 13.2). Now that all know, it continues alone.
    gather.failedToReceive = false;
    gather.processors = [core.nodeId];
    gather.failed = [];
  }
  const members = ascending(without(gather.processors, gather.failed));
  if (members[0] !== core.nodeId) return;
  core.log("debug", "Creating commit token because I am the rep.");
  const ringId = { representative: core.nodeId, sequence: core.tokenRingSequence + RING_SEQUENCE_STEP };
  core.transitions.commit(newCommitToken(ringId, members));
}

/** Discards the progress of an unfinished recovery (spec totem 8.5) and returns to GATHER. */
export function abandonRecovery(core: RingCore): void {
  core.restoreOldRing();
  core.transitions.gather(GatherReason.tokenLostInRecovery);
  core.counters.recovery_token_lost++;
}

/** Enters GATHER to find the reachable nodes, after the interface went down or came up (spec totem 4.2). */
export function interfaceChanged(core: RingCore): void {
  if (core.state === "recovery") core.restoreOldRing();
  core.transitions.gather(GatherReason.interfaceChange);
}

/** Forms a new ring at once if this one, or the one that is forming, has a node that is no longer listed (spec totem 6.7). */
export function dropUnlisted(core: RingCore): void {
  const { gather } = core;
  const unlisted = without(gather.processors, gather.failed).filter((id) => isRemoved(core, id));
  if (unlisted.length === 0) return;
  gather.cause ??= unlistedCause(unlisted);
  if (core.state === "recovery") core.restoreOldRing();
  core.transitions.gather(GatherReason.nodeFailed);
}

/**
 * Whether this process was stopped so long that the packets on its sockets are stale (spec totem 13.3). The join that
 * showed it is dropped along with the rest; its sender repeats it.
 */
function wasPaused(core: RingCore): boolean {
  const elapsedMs = core.nowMs - core.pause.checkedMs;
  if (elapsedMs <= core.config.tokenTimeoutMs / 2) return false;
  core.log("notice", `Process pause detected for ${Math.round(elapsedMs)} ms, flushing membership messages.`);
  notePause(core);
  core.environment.discardPending();
  return true;
}

/** Handles a mcast or merge detect of another ring (spec totem 6.6), whose sender may become a member. */
export function foreignTraffic(
  core: RingCore,
  systemFrom: number,
  ringSequence: number,
  isMerge: boolean,
): void {
  const { gather } = core;
  noteHeard(core, systemFrom, ringSequence, null);
  if (gather.processors.length >= PROCESSOR_COUNT_MAX || isKeptOut(core, systemFrom)) return;
  const heard = gather.heardSequences.get(systemFrom) ?? UNHEARD_SEQUENCE;
  const hasRoom = gather.heardSequences.size < PROCESSOR_COUNT_MAX;
  if (heard !== UNHEARD_SEQUENCE || hasRoom)
    gather.heardSequences.set(systemFrom, Math.max(heard, ringSequence));
  if (core.state === "operational") {
    if (isBeingInstalled(core) && !core.members.includes(systemFrom)) return;
    if (isExcludedBy(core, systemFrom)) {
      proposeMerge(core, systemFrom);
      renewRingIfIgnored(core, systemFrom, ringSequence);
      return;
    }
    addAll(gather.processors, [systemFrom]);
    core.transitions.gather(
      isMerge ? GatherReason.mergeInOperational : GatherReason.foreignMessageInOperational,
      systemFrom,
    );
  } else if (core.state === "gather") {
    // A node that renews its ring of one must not add a node that ignores it, or it would wait for consensus in vain.
    if (gather.processors.length === 1 && isExcludedBy(core, systemFrom)) return;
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
      ...reportUnreachable(core),
    }),
  );
}
