import { proposedMembers } from "./node-set.ts";
import type { RingCore } from "./ring-core.ts";

/**
 * Decides when a join is repeated, and which nodes get it (spec totem 6.2). In C every join goes to all nodes, at each
 * change of its lists and every `join` ms, so the work of a node grows with the size of the cluster until it falls
 * behind.
 *
 * Only the representative of the next ring needs the joins at once, because it creates the commit token. The others
 * learn of new candidates from its joins, and need each other's only before their consensus timeout. So joins to all
 * are spaced in proportion to the number of nodes, as RTCP's reports are (RFC 3550, section 6.2), and those in between
 * go to the representative. To any other node, C's included, this is the same as the loss of those joins.
 */

/** Among this many nodes, every join goes to all. */
const UNPACED_NODES_MAX = 6;
/** What each further node adds to the spacing. A node then receives about 50 joins a second in any cluster. */
const SPACING_PER_NODE_MS = 20;
/** A node counts as failed if none of its joins arrives within a timeout, so this many spacings must fit into one. */
const SPACINGS_PER_TIMEOUT = 12;
/** The smaller number that applies while this node is short of processor time (spec totem 6.9). */
const SPARSE_SPACINGS_PER_TIMEOUT = 4;
/** How many joins in a row tell all nodes of an exclusion. */
const EXCLUSION_JOINS = 4;

/** For how long after a join to all the next ones go only to the representative. */
export function joinSpacingMs(core: RingCore): number {
  if (!core.behaviour.paceJoins) return 0;
  const { gather, config, health, nowMs } = core;
  const furtherNodes = Math.max(0, gather.processors.length - UNPACED_NODES_MAX);
  const timeoutMs = Math.min(core.consensusMs, config.tokenTimeoutMs);
  if (furtherNodes > 0 && health.defersJudgement(nowMs)) {
    const sparseMs = timeoutMs / SPARSE_SPACINGS_PER_TIMEOUT;
    // Until all agree, the timeout may expire. Its second half then has the usual spacing, because otherwise a few lost
    // joins would get this node excluded.
    const isEarly = gather.joinToAllMs + sparseMs <= gather.changedMs + timeoutMs / 2;
    if (isEarly || gather.isAgreed) return sparseMs;
  }
  return Math.min(SPACING_PER_NODE_MS * furtherNodes, timeoutMs / SPACINGS_PER_TIMEOUT);
}

/** The members on the failed list that have not left of their own accord, and so may still be quorate. */
function excludedNodes({ gather, members }: RingCore): readonly number[] {
  return gather.failed.filter((id) => members.includes(id) && !gather.leavers.has(id));
}

/** When to repeat a join. While the lists stay the same, the interval doubles from `join` to the spacing (RFC 6206). */
export function nextJoinMs(core: RingCore): number {
  const { gather, config, nowMs } = core;
  const earliestMs = nowMs + config.joinMs;
  // Do not back off during an exclusion: the representative may reach the same failed list at any later time, and then
  // needs another join from this node.
  if (excludedNodes(core).length > 0) return earliestMs;
  const backedOffMs = nowMs + (nowMs - gather.changedMs);
  const dueToAllMs = gather.joinToAllMs + joinSpacingMs(core);
  const wantedMs = Math.min(backedOffMs, dueToAllMs);
  return Math.max(earliestMs, wantedMs);
}

/** Sends a join with this node's present lists, to all nodes or only to those that cannot wait for it. */
export function sendPacedJoin(core: RingCore, join: Uint8Array): void {
  const { gather, config, environment, nowMs } = core;
  const representative = Math.min(core.nodeId, ...proposedMembers(gather));
  const excluded = excludedNodes(core);
  // Each node decides from the reports in all others' joins whom to exclude, and whom to keep out afterwards.
  const isNewExclusion = excluded.length > 0 && nowMs - gather.changedMs < EXCLUSION_JOINS * config.joinMs;
  const isDue = nowMs >= gather.joinToAllMs + joinSpacingMs(core);
  if (isDue || isNewExclusion || representative === core.nodeId) {
    gather.joinToAllMs = nowMs;
    core.counters.memb_join_tx++;
    environment.multicastControl(join);
    return;
  }
  // When many nodes start, the lists change once for each. The join timer sends the result.
  if (gather.changedMs === nowMs) return;
  core.counters.memb_join_tx++;
  // An excluded node keeps its quorum until each node that it hears has told it.
  for (const nodeId of [representative, ...excluded]) environment.sendToken(nodeId, join, join.length);
}
