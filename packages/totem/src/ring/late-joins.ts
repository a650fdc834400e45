import { type Join, PROCESSOR_COUNT_MAX } from "../wire/join.ts";
import { GATHER_PART } from "./failure-detector.ts";
import { isSubset, proposedMembers, sameNodes } from "./node-set.ts";
import type { RingCore } from "./ring-core.ts";
import { NO_FAILURE_TIMEOUT } from "./totem-config.ts";

/** Tells a join that is merely late from one that is current, where C does not (spec totem 6.3, 10.7). */

/** Whether a join names no node that this node's lists lack. */
export function isOutdated({ gather }: RingCore, { processors, failed }: Join): boolean {
  return isSubset(processors, gather.processors) && isSubset(failed, gather.failed);
}

/** Records the ring in which a node was heard, which overtakes its joins from earlier rings. */
export function noteRingOf(
  { gather: { heardSequences } }: RingCore,
  nodeId: number,
  ringSequence: number,
): void {
  const known = heardSequences.get(nodeId);
  if (known === undefined && heardSequences.size >= PROCESSOR_COUNT_MAX) return;
  heardSequences.set(nodeId, Math.max(known ?? ringSequence, ringSequence));
}

/** Whether the sender of a join has since been heard in a ring that it installed after sending it. */
export function isOvertaken(core: RingCore, { systemFrom, ringSequence, leave }: Join): boolean {
  if (leave || !core.behaviour.dropOvertakenJoins) return false;
  return ringSequence < (core.gather.heardSequences.get(systemFrom) ?? ringSequence);
}

/**
 * Whether a join shows that a member of the new ring is gathering for another, and will not pass the commit token on.
 * In C only the token timeout ends such a COMMIT.
 *
 * The join might merely be delayed. A failure timeout bounds that delay. Without one, a join may wait for seconds on a
 * busy node, so it must also name a node that is new here, which no join from before the agreement does.
 */
export function ignoresCommitToken(core: RingCore, join: Join): boolean {
  if (sameNodes(proposedMembers(join), core.newMembers)) return false;
  const waitedMs = core.nowMs - core.savedToken.passedMs;
  if (core.detector.timeoutMs !== NO_FAILURE_TIMEOUT)
    return waitedMs >= GATHER_PART * core.detector.timeoutMs;
  return (
    core.behaviour.measureRotation && waitedMs >= core.config.tokenRetransmitMs && !isOutdated(core, join)
  );
}
