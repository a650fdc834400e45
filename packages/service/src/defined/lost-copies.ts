/**
 * Detects the loss of a state in a service without `requireQuorum`.
 *
 * The problem: epochs cannot reveal a loss in such a service. Every ring serves, even a single restarted node with an
 * empty state, so every ring soon has a new epoch.
 *
 * The approach: a node that has a record but no copy has lost its copy of the recorded round. If all members of that
 * round have lost their copies, the round's state is gone. Those nodes may serve separately before they meet, which
 * overwrites their records. So each new copy carries the evidence in `lostCopies`, as long as every member of the old
 * round that may still have the state is absent.
 *
 * Example: nodes 1 and 2 serve round A, and both crash. Node 1 restarts alone, and notes in its new copy that only node
 * 2 may still have the state of A. Node 2 restarts alone, and notes the same about node 1. When the two nodes meet, no
 * node is left that may have the state of A, so they report a loss.
 */
import type { Announcement, LostCopies } from "./messages.ts";

type ReportingMember = Pick<Announcement, "copy" | "record"> & { readonly nodeId: number };

/**
 * Combines the members' evidence about lost copies. `isLoss` is true if all members of some earlier round have lost
 * their copies. `undecided` lists the earlier rounds whose state may survive, but only on absent nodes.
 */
export function judgeLostCopies(members: readonly ReportingMember[]): {
  isLoss: boolean;
  undecided: LostCopies;
} {
  const byEpoch = new Map<string, number[]>();
  for (const { epochId, otherNodeIds } of members.flatMap(lostCopiesOf)) {
    const known = byEpoch.get(epochId) ?? otherNodeIds;
    byEpoch.set(
      epochId,
      known.filter((nodeId) => otherNodeIds.includes(nodeId)),
    );
  }
  const rounds = [...byEpoch].map(([epochId, otherNodeIds]) => ({ epochId, otherNodeIds }));
  // A present member that does not report a round as lost has kept that round's state, or has carried the state into a
  // later round.
  const isAbsent = (nodeId: number) => !members.some((member) => member.nodeId === nodeId);
  return {
    isLoss: rounds.some(({ otherNodeIds }) => otherNodeIds.length === 0),
    undecided: rounds.filter(({ otherNodeIds }) => otherNodeIds.length > 0 && otherNodeIds.every(isAbsent)),
  };
}

function lostCopiesOf({ nodeId, copy, record }: ReportingMember): LostCopies {
  if (copy !== null) return copy.lostCopies;
  if (record === null) return [];
  return [{ epochId: record.epoch.id, otherNodeIds: record.members.filter((other) => other !== nodeId) }];
}
