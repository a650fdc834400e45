import { joinSpacingMs } from "./join-pacing.ts";
import { PROBES_KEPT } from "./policy/probe-history.ts";
import { isMajority, type Situation } from "./policy/situation.ts";
import type { RingCore } from "./ring-core.ts";

/** Describes the ring to the modules in policy/, which know nothing of `RingCore` (spec totem 6.7, 6.8). */

/** The number of a candidate's joins that may be lost before it counts as gone. */
const JOINS_LOST_MAX = 4;
/** What each member adds to the interval of hellos. A node then receives at most 50 a second from its ring. */
const HELLO_SPACING_PER_NODE_MS = 20;
/** The least number of hellos within a lifetime, so that random loss does not end a verdict. */
const HELLOS_PER_LIFETIME = 6;
/** Stability probes need this time to tell a bad path from chance, however short Totem's timeouts are. */
const FAILOVER_MIN_MS = 4000;

/** The interval at which a hello is repeated if it has no news. */
export function helloIntervalMs({ config, members }: RingCore): number {
  return Math.max(config.mergeMs, HELLO_SPACING_PER_NODE_MS * members.length);
}

/** Describes the present state of the ring. Call it again after a change of state, of members or of the time. */
export function situation(core: RingCore): Situation {
  const { nowMs, config, gather, environment, detector } = core;
  const { blame } = core.quarantine;
  const peers = environment.peers();
  const lostJoinsMs = (spacingMs: number) => JOINS_LOST_MAX * (config.joinMs + spacingMs) + config.sendJoinMs;
  // An idle C ring is heard only once in this time.
  const mergeDetectIntervalMs = config.holdMs + config.mergeMs;
  return {
    nowMs,
    state: core.state,
    members: core.members,
    ringSequence: core.ringId.sequence,
    gather,
    lifetimeMs: Math.max(
      config.consensusMs,
      2 * mergeDetectIntervalMs,
      HELLOS_PER_LIFETIME * helloIntervalMs(core),
    ),
    joinsSinceMs: nowMs - lostJoinsMs(joinSpacingMs(core)),
    // The first join of a GATHER goes to all without spacing.
    isGatherNew: nowMs - gather.enteredMs < lostJoinsMs(0),
    defersJudgement: core.health.defersJudgement(nowMs),
    isOverloaded: core.health.isOverloaded(nowMs),
    isListed: (nodeId) => isListed(core, nodeId),
    peers,
    wouldBeQuorate: (nodeIds) =>
      environment.wouldBeQuorate?.(nodeIds) ?? isMajority(nodeIds.length, { peers }),
    // With a failure timeout, the first exclusion may be due before many probes have been sent.
    instabilityOf: (nodeId) =>
      detector.isSilent(nodeId, nowMs) ? PROBES_KEPT : core.quarantine.instabilityOf(nodeId, peers),
    isBadPath: (one, other) => core.quarantine.isBadPath(one, other),
    // The failure detector has no answers from a C member, which also sends no joins while it waits in COMMIT.
    isAnswering: (nodeId) =>
      core.members.includes(nodeId) && core.stall.measuredBy.get(nodeId) !== "pings"
        ? detector.isAnswering(nodeId, nowMs) && !blame.probesOf(nodeId).hasMissedLast
        : blame.probesOf(nodeId).hasRecovered,
    failoverMs: Math.max(FAILOVER_MIN_MS, config.tokenTimeoutMs + config.consensusMs),
    allowedPauseMs: core.silenceLimitMs,
    quarantineMs: config.quarantineMs,
  };
}

/** Whether evidence about a node is recorded. Without any, every node is admitted and none is excluded, as in C. */
export function isRecorded({ behaviour, nodeId }: RingCore, id: number): boolean {
  return behaviour.handlePartialPartitions && id !== nodeId;
}

/** Whether a node is in the member list. C does not look, and waits for an unlisted node as for any other. */
export function isListed(core: RingCore, id: number): boolean {
  return !isRecorded(core, id) || core.environment.isListed(id);
}
