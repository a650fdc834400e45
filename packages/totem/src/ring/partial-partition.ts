import { type Join, PROCESSOR_COUNT_MAX } from "../wire/join.ts";
import { joinSpacingMs } from "./join-pacing.ts";
import { addAll, without } from "./node-set.ts";
import type { RingCore } from "./ring-core.ts";
import { NOT_YET, type Peer, UNHEARD_SEQUENCE, type Unreachable } from "./ring-state.ts";

/**
 * In a partial partition, one node does not list or does not hear another, although other nodes may reach both. No ring
 * can have both. C forms a new ring for every node that a member hears, and keeps trying even if that cannot succeed.
 *
 * Here each node learns from the first attempt which nodes are unreachable, and names them in its joins. From then on a
 * ring ignores nodes that a member cannot reach. When candidates cannot reach each other, all nodes exclude the same
 * ones (spec totem 6.7). Only what a partial partition has shown is kept: a node that no member hears is simply gone.
 */

/** The number of a candidate's joins that may be lost before it counts as gone. */
const JOINS_LOST_MAX = 4;
/** The value of `leftToOthersMs` after its warning has been logged. It keeps the warning from being repeated. */
const WARNED = Number.POSITIVE_INFINITY;

/** Records that a node was heard, through a join or a packet of another ring. */
export function noteHeard(core: RingCore, nodeId: number, ringSequence: number, join: Join | null): void {
  const { reachability } = core;
  if (!core.behaviour.handlePartialPartitions || nodeId === core.nodeId) return;
  const peer = peerOf(core, nodeId);
  peer.heardMs = core.nowMs;
  peer.ringSequence = ringSequence;
  if (join !== null) noteJoin(core, peer, join);
  const unreachable = reachability.unreachable.get(nodeId);
  if (unreachable === undefined || !isListed(core, nodeId)) return;
  if (unreachable.cause === "unlisted") {
    retry(core, (id) => id === nodeId);
    return;
  }
  if (unreachable.cause === "oneWay") {
    // A node behind a one-way link stays in its ring, so it is retried only when it answers, or when its ring
    // changes and it does not report the fault itself.
    const hasAnswered = peer.answeredMs === core.nowMs;
    const mayHearAgain = unreachable.ringSequence !== ringSequence && !peer.unheard.includes(core.nodeId);
    if (!hasAnswered && !mayHearAgain) return;
  }
  // If one node is back, the fault may be fixed for all of them.
  retry(core, (id) => {
    const cause = reachability.unreachable.get(id)?.cause;
    return cause === "unheard" || cause === "oneWay";
  });
}

/** Returns what is known about a node, and begins a record if nothing is. */
export function peerOf(core: RingCore, nodeId: number): Peer {
  const { reachability } = core;
  const known = reachability.peers.get(nodeId);
  if (known !== undefined) return known;
  // Limit the map, because packets can carry any number of different node ids.
  if (reachability.peers.size >= 2 * PROCESSOR_COUNT_MAX)
    for (const id of reachability.peers.keys()) if (!core.members.includes(id)) reachability.peers.delete(id);
  const peer = {
    heardMs: NOT_YET,
    ringSequence: UNHEARD_SEQUENCE,
    hasSentJoin: false,
    answeredMs: NOT_YET,
    gaveUp: false,
    unlisted: [],
    unheard: [],
    failed: [],
    excludedUsMs: null,
    renewedForSequence: null,
    proposedMs: Number.NEGATIVE_INFINITY,
    leftToOthersMs: NOT_YET,
  };
  reachability.peers.set(nodeId, peer);
  return peer;
}

function noteJoin(core: RingCore, peer: Peer, join: Join): void {
  const { systemFrom, processors, failed, unlisted, unheard, leave } = join;
  for (const id of without(unlisted ?? [], peer.unlisted ?? [])) {
    if (!isListed(core, id)) continue;
    core.log(
      "warning",
      `Node ${id} cannot join: it is not in the nodelist of node ${systemFrom}. Add it there and reload.`,
    );
  }
  peer.hasSentJoin = true;
  peer.unlisted = unlisted;
  // Keep the reports that have led to an exclusion, because this join may be older than the one that made them.
  const excluded = peer.unheard.filter((id) => core.gather.failed.includes(id) && !failed.includes(id));
  peer.unheard = [...unheard, ...without(excluded, unheard)];
  peer.failed = failed;
  noteExclusion(core, peer, join);
  peer.gaveUp = !leave && failed.includes(systemFrom);
  // Our nodes list the nodes that they do not hear. For a C node, the failed list serves instead.
  const notHeard = unlisted === null ? failed : unheard;
  const answers = !leave && processors.includes(core.nodeId) && !notHeard.includes(core.nodeId);
  peer.answeredMs = answers ? core.nowMs : NOT_YET;
  if (!answers) return;
  const wasOneWay = core.reachability.loggedOneWay.delete(systemFrom);
  if (wasOneWay) core.log("notice", `Node ${systemFrom} receives our packets again.`);
}

/** Records which nodes go on without this one, and when one of them wants it again. */
function noteExclusion(core: RingCore, peer: Peer, { processors, failed }: Join): void {
  const { nodeId, members, nowMs, config } = core;
  if (failed.includes(nodeId)) {
    // If this node has just started, the failed list refers to its previous process, so it is no exclusion.
    if (core.state === "operational" && members.length === 1) return;
    for (const id of without(processors, failed)) peerOf(core, id).excludedUsMs = nowMs;
  } else if (peer.excludedUsMs !== null && processors.includes(nodeId)) {
    // A join that arrives just after the excluding one may be older, so it does not end the exclusion.
    if (nowMs - peer.excludedUsMs >= config.joinMs) peer.excludedUsMs = null;
  }
}

/**
 * Whether this node is alone because a node of ours has excluded it. That node probably still keeps it out, so a GATHER
 * would only stall the programs here until the consensus timeout.
 */
export function isExcludedBy(core: RingCore, nodeId: number): boolean {
  return (
    core.members.length === 1 &&
    isOurNode(core, nodeId) === true &&
    peerOf(core, nodeId).excludedUsMs !== null
  );
}

/**
 * Retries the nodes that a join proposes. A member of ours proposes them only when something has changed. Any other
 * node of ours may know of such a change first, because the two directions of a path return at different times.
 */
export function noteProposal(core: RingCore, { systemFrom, processors, failed, unlisted }: Join): void {
  if (unlisted === null) return;
  const { members, gather, reachability } = core;
  const isTrusted = core.state === "operational" && members.includes(systemFrom);
  const newCandidates = without(processors, [...failed, ...gather.processors]);
  const proposed = newCandidates.filter(
    (id) => isTrusted || reachability.unreachable.get(id)?.cause === "unheard",
  );
  if (proposed.length > 0) retry(core, (id) => proposed.includes(id));
}

/** Forgets which nodes the selected ones cannot reach, to learn it again from the next joins. */
function retry(core: RingCore, isRetried: (nodeId: number) => boolean): void {
  const { reachability } = core;
  const known = new Set([...reachability.unreachable.keys(), ...reachability.peers.keys()]);
  const retried = [...known].filter(isRetried);
  for (const id of retried) reachability.unreachable.delete(id);
  for (const [id, peer] of reachability.peers) {
    if (peer.unlisted === null) continue;
    peer.unlisted = retried.includes(id) ? [] : without(peer.unlisted, retried);
    peer.unheard = retried.includes(id) ? [] : without(peer.unheard, retried);
  }
}

/** Records the nodes that had not agreed when the consensus timeout expired, here or at another member. */
export function noteSilent(core: RingCore, silent: readonly number[]): void {
  if (!core.behaviour.handlePartialPartitions) return;
  const sinceMs = listeningSinceMs(core);
  for (const id of silent) {
    const { heardMs, answeredMs, ringSequence } = peerOf(core, id);
    // A member has had no reason to send a join before this GATHER, but another node's answer must be a new one.
    const countsAfterMs = core.members.includes(id) ? sinceMs : core.gather.startedMs - 1;
    const hasAnswered = answeredMs > countsAfterMs;
    if (core.reachability.unreachable.has(id) || core.gather.leavers.has(id) || hasAnswered) continue;
    core.reachability.unreachable.set(id, { cause: heardMs > sinceMs ? "oneWay" : "unheard", ringSequence });
  }
}

/**
 * The time since which a node must have been heard to count as audible. It lies before this GATHER, because other rings
 * are heard only occasionally, and such a packet may have started it.
 */
function listeningSinceMs({ config, gather, nowMs }: RingCore): number {
  const { holdMs, mergeMs, consensusMs } = config;
  const announceIntervalMs = holdMs + mergeMs;
  const listeningMs = Math.max(consensusMs, 2 * announceIntervalMs);
  return Math.min(gather.startedMs - 1, nowMs - listeningMs);
}

/**
 * Forgets the nodes that none of the nodes within reach hears. When they return, their paths come up one by one, and the
 * members must wait for all of them as C does. With the old reports they would exclude each other at once instead.
 * A C member reports nothing, but a candidate from outside the old ring may be one that it hears.
 */
export function forgetAbsent(core: RingCore): void {
  const { peers, unreachable } = core.reachability;
  for (const peer of peers.values()) peer.failed = [];
  const witnesses = [...core.newMembers, ...core.gather.excluders.keys()];
  for (const [id, { cause }] of unreachable) {
    const others = without(witnesses, [core.nodeId, id]).filter((one) => !unreachable.has(one));
    const agrees = (other: number): boolean => {
      const { unlisted, unheard } = peerOf(core, other);
      return unlisted === null ? core.members.includes(id) : unheard.includes(id);
    };
    if (cause !== "unheard" || !core.gather.processors.includes(id) || !others.every(agrees)) continue;
    unreachable.delete(id);
    for (const peer of peers.values()) peer.unheard = without(peer.unheard, [id]);
  }
}

/** Marks the candidates that cannot be in the next ring as failed. */
export function excludeUnreachable(core: RingCore): void {
  const { reachability } = core;
  if (!core.behaviour.handlePartialPartitions) return;
  for (const id of core.gather.processors) {
    if (!isRemoved(core, id) || reachability.unreachable.get(id)?.cause === "unlisted") continue;
    reachability.unreachable.set(id, { cause: "unlisted", ringSequence: UNHEARD_SEQUENCE });
    if (core.members.includes(id)) continue;
    core.log(
      "warning",
      `Node ${id} cannot join: it is not in the nodelist of this node. Add it here and reload.`,
    );
  }
  // A link is known to be one-way only while the node is heard.
  for (const [id, { cause }] of reachability.unreachable)
    if (cause === "oneWay" && peerOf(core, id).heardMs <= listeningSinceMs(core))
      reachability.unreachable.delete(id);
  const unreachable = core.gather.processors.filter((id) => reachability.unreachable.has(id));
  addAll(core.gather.failed, unreachable);
  addAll(core.gather.failed, candidatesToExclude(core));
}

/**
 * Chooses candidates to exclude until all the others reach each other. It first drops nodes that are gone, then those
 * that cannot reach the most others, then those from the smaller ring, then those with the higher id. All nodes that
 * hear the same joins make the same choice.
 */
export function candidatesToExclude(core: RingCore): readonly number[] {
  let candidates = without(core.gather.processors, core.gather.failed);
  let conflicts = conflictsAmong(core, candidates);
  const found: number[] = [];
  while (conflicts.length > 0) {
    const excluded = firstToExclude(core, candidates, conflicts);
    if (excluded === undefined) break;
    found.push(excluded);
    candidates = without(candidates, [excluded]);
    conflicts = conflicts.filter((conflict) => !conflict.includes(excluded));
  }
  return found;
}

/** Two candidates that cannot be in one ring. */
type Conflict = readonly [reporter: number, reported: number];

function conflictsAmong(core: RingCore, candidates: readonly number[]): readonly Conflict[] {
  const conflicts: Conflict[] = [];
  for (const reporter of candidates) {
    for (const reported of excludedBy(core.reachability.peers.get(reporter))) {
      if (candidates.includes(reported) && !isAwaited(core, reported)) conflicts.push([reporter, reported]);
    }
  }
  return conflicts;
}

/** Chooses one of the other nodes that are in a conflict, in the order that `candidatesToExclude` describes. */
function firstToExclude(
  core: RingCore,
  candidates: readonly number[],
  conflicts: readonly Conflict[],
): number | undefined {
  const nodesInConflict = (id: number) => {
    const own = conflicts.filter((conflict) => conflict.includes(id));
    return new Set(own.flat()).size;
  };
  const ringOf = (id: number) => {
    const heardSequence = core.reachability.peers.get(id)?.ringSequence ?? UNHEARD_SEQUENCE;
    // A member counts as in this node's ring, unless it has restarted and was heard in a later one.
    return core.members.includes(id) ? Math.max(core.ringId.sequence, heardSequence) : heardSequence;
  };
  const ringSize = (id: number) => candidates.filter((other) => ringOf(other) === ringOf(id)).length;
  const goneFirst = (a: number, b: number) => Number(isResponsive(core, a)) - Number(isResponsive(core, b));
  const mostConflictsFirst = (a: number, b: number) => nodesInConflict(b) - nodesInConflict(a);
  const smallerRingFirst = (a: number, b: number) => ringSize(a) - ringSize(b);
  const others = without(conflicts.flat(), [core.nodeId]);
  others.sort((a, b) => goneFirst(a, b) || mostConflictsFirst(a, b) || smallerRingFirst(a, b) || b - a);
  return others[0];
}

/**
 * Whether a member sends no joins. It may be cut off and still quorate, so only a timeout may exclude it, and not another
 * node's report.
 */
function isAwaited(core: RingCore, id: number): boolean {
  return id !== core.nodeId && core.members.includes(id) && peerOf(core, id).heardMs <= lastJoinsMs(core);
}

/** Since when a candidate in GATHER must have been heard. */
function lastJoinsMs(core: RingCore, spacingMs = joinSpacingMs(core)): number {
  const { joinMs, sendJoinMs } = core.config;
  return core.nowMs - JOINS_LOST_MAX * (joinMs + spacingMs) - sendJoinMs;
}

/** Returns the candidates among these that send no joins. */
export function unresponsive(core: RingCore, nodeIds: readonly number[]): readonly number[] {
  return core.behaviour.handlePartialPartitions ? nodeIds.filter((id) => !isResponsive(core, id)) : [];
}

/** Whether a candidate still sends joins. Members get a grace period, because they send none outside GATHER. */
function isResponsive(core: RingCore, nodeId: number): boolean {
  const { reachability, members, gather } = core;
  const heardMs = reachability.peers.get(nodeId)?.heardMs ?? NOT_YET;
  if (heardMs > lastJoinsMs(core)) return true;
  // The grace period allows for no spacing, because the first join of a GATHER goes to all without delay.
  return members.includes(nodeId) && gather.enteredMs > lastJoinsMs(core, 0);
}

/**
 * The nodes that a peer does not list, or has given up on in this GATHER. An older report only keeps a node from being
 * proposed: once it is, the path may have returned.
 */
function excludedBy(peer: Peer | undefined): readonly number[] {
  if (peer === undefined) return [];
  const givenUp = peer.unheard.filter((id) => peer.failed.includes(id));
  return [...(peer.unlisted ?? []), ...givenUp];
}

function unreachableFrom(peer: Peer | undefined): readonly number[] {
  return peer === undefined ? [] : [...(peer.unlisted ?? []), ...peer.unheard];
}

/** Whether a join from outside the ring excludes a member or its own sender. A GATHER would give the same ring again. */
export function isFutile({ behaviour, members }: RingCore, { systemFrom, failed }: Join): boolean {
  return behaviour.handlePartialPartitions && failed.some((id) => id === systemFrom || members.includes(id));
}

/** Whether to ignore a node instead of forming a new ring: it cannot join, or a C member must propose it. */
export function isKeptOut(core: RingCore, nodeId: number): boolean {
  const { reachability } = core;
  if (core.members.includes(nodeId)) return false;
  if (!isListed(core, nodeId) || reachability.unreachable.has(nodeId)) return true;
  // Break a deadlock: the others may keep the node out because of this node, and this node because of them.
  if (reachability.reported.includes(nodeId)) return false;
  if (core.state === "operational" && isLeftToOthers(core, nodeId)) return true;
  const unreachable = unreachableFrom(reachability.peers.get(nodeId));
  const remainingMembers = without(core.members, core.gather.failed);
  return remainingMembers.some((member) => {
    if (unreachable.includes(member)) return true;
    return unreachableFrom(reachability.peers.get(member)).includes(nodeId);
  });
}

/**
 * Whether this node can leave it to the C members to propose a node. A C member does not report the nodes that it
 * cannot hear, but it proposes every node that it does hear.
 */
function isLeftToOthers(core: RingCore, nodeId: number): boolean {
  const others = core.members.filter((id) => core.reachability.peers.get(id)?.unlisted === null);
  if (others.length === 0) return false;
  const peer = peerOf(core, nodeId);
  if (peer.leftToOthersMs === NOT_YET) peer.leftToOthersMs = core.nowMs;
  else if (core.nowMs - peer.leftToOthersMs > core.config.consensusMs) {
    peer.leftToOthersMs = WARNED;
    core.log(
      "warning",
      `Node ${nodeId} reaches this node but not node ${others.join(" ")}. Check that it is in the nodelist there.`,
    );
  }
  return true;
}

/** Whether a node outside the ring does not hear this node, which must then announce itself. */
export function isMissed({ reachability: { peers }, members, nodeId }: RingCore): boolean {
  for (const [id, peer] of peers)
    if (!members.includes(id) && unreachableFrom(peer).includes(nodeId)) return true;
  return false;
}

/** Whether another node runs this implementation, as its joins show; null if none of them has arrived. */
export function isOurNode({ reachability: { peers } }: RingCore, nodeId: number): boolean | null {
  const peer = peers.get(nodeId);
  return peer?.hasSentJoin ? peer.unlisted !== null : null;
}

/** Whether no member is known to be a C node. */
export function hasNoCMember(core: RingCore): boolean {
  return core.members.every((id) => isOurNode(core, id) !== false);
}

/** The nodes that a join names as unreachable. One-way links are omitted, because each node can detect its own. */
export function reportUnreachable(core: RingCore): Pick<Join, "unlisted" | "unheard"> {
  if (!core.behaviour.handlePartialPartitions) return { unlisted: null, unheard: [] };
  const { unreachable } = core.reachability;
  const withCause = (cause: Unreachable["cause"]) =>
    [...unreachable.keys()].filter((id) => unreachable.get(id)?.cause === cause);
  const unlisted = withCause("unlisted").filter((id) => !isListed(core, id));
  const { failed, leavers } = core.gather;
  const sinceMs = listeningSinceMs(core);
  // A node that has adopted a failed list says whether it hears those nodes, for `forgetAbsent`.
  const unheard = withCause("unheard");
  const adopted = without(failed, [core.nodeId, ...leavers, ...unlisted]);
  const silent = adopted.filter((id) => peerOf(core, id).heardMs <= sinceMs);
  addAll(unheard, silent);
  core.reachability.reported = [...unlisted, ...unheard];
  return { unlisted, unheard };
}

/** After a ring has formed, logs one warning for each node that is heard but does not hear this one. */
export function logOneWayLinks(core: RingCore): void {
  const { members, environment } = core;
  const { peers, unreachable, loggedOneWay } = core.reachability;
  for (const id of members) peerOf(core, id).leftToOthersMs = NOT_YET;
  for (const [id, { unheard }] of peers) {
    const isReported = unheard.includes(core.nodeId);
    const isOneWay = isReported || unreachable.get(id)?.cause === "oneWay";
    if (!isOneWay || members.includes(id) || loggedOneWay.has(id)) continue;
    loggedOneWay.add(id);
    const number = environment.portOf?.(id);
    const port = number === undefined ? "its UDP port" : `UDP port ${number}`;
    // A node that is alone cannot distinguish a one-way link from a ring that keeps it out.
    const problem =
      isReported || members.length > 1
        ? `does not receive our packets. Check that ${port} is open there.`
        : `does not answer. Check that ${port} is open there, and that all members of its ring list this node.`;
    core.log("warning", `Node ${id} reaches this node but ${problem}`);
  }
}

/**
 * Whether a node is to be excluded because it is not in the member list. A member that a reload has removed sees only
 * silence, and keeps its quorum until its timeouts expire, so by default the others wait as long.
 */
export function isRemoved(core: RingCore, id: number): boolean {
  return !isListed(core, id) && (core.config.trustPortUnreachable || !core.members.includes(id));
}

/** Whether a node is in the member list. C does not look, and waits for an unlisted node as for any other. */
export function isListed({ behaviour, environment, nodeId }: RingCore, id: number): boolean {
  return !behaviour.handlePartialPartitions || id === nodeId || environment.isListed(id);
}
