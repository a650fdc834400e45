/**
 * Finds a loss without `requireQuorum`. Epochs do not show it there, because every ring serves, and so has a new one.
 *
 * A node that has a record but no copy has lost its copy of that round. If all members of a round have, its state is
 * gone. They may serve apart before they meet, which replaces their records, so their new copies keep the evidence.
 */
import type { Announcement, LostCopies } from "./messages.ts";

type ReportingMember = Pick<Announcement, "copy" | "record"> & { readonly nodeId: number };

/** Returns whether the state of a round is gone, and the rounds for which only absent nodes can tell. */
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
  // A member that does not report the round has kept its state, or has taken it into a later round.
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
