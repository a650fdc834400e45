/**
 * Chooses among the differing copies of a service with `requireQuorum`, so that no acknowledged result changes.
 *
 * A version of an entry has been acknowledged only if a majority has stored that version. So a version *may have been
 * acknowledged* if its holders, together with the round's members whose copies are absent or not intact, are a majority.
 * If one version may have been, the round takes that version. If none may have been, any version will do. If several may
 * have been, only the missing copies could decide. Fast Paxos recovers from a collision in the same way.
 *
 * Example: nodes 1, 2 and 3 are in a round, node 3 differs, and node 1 dies. Nodes 2 and 3 wait, because node 1 may have
 * agreed with either. If node 1 had not been in that round, they would continue at once.
 */
import { type Holder, idsOf, isCommitMajority } from "../plan/round-facts.ts";
import { type Comparison, compareCopies, preferredOf } from "../plan/versions.ts";
import { START_POSITION } from "../serving/commit.ts";

export interface VersionChoice extends Comparison {
  /** If the choice may lack an acknowledged command, the ids of the nodes whose copies would show that. Otherwise null. */
  readonly undecidedWithout: readonly number[] | null;
}

/**
 * @param holders the holders of the copies of the newest epoch
 * @param known the ids of the members whose files are intact, or that are known to have reported no entry of that epoch
 */
export function chooseAcknowledged(holders: readonly Holder[], known: readonly number[]): VersionChoice {
  const { copy, voters } = holders[0]!;
  // The copies of earlier formats do not name their nodelists.
  const { members, voterLists = [voters] } = copy;
  const unknown = members.filter((nodeId) => !known.includes(nodeId));
  let isUndecided = false;
  const comparison = compareCopies(holders, (versions, position) => {
    const hasCommitted = (holder: Holder) =>
      (holder.copy.committed ?? 0) >= Math.max(position, START_POSITION);
    const committed = versions.find((version) => version.some(hasCommitted));
    if (committed !== undefined) return committed;
    const possible = versions.filter((version) => {
      const nodeIds = members.filter((nodeId) => unknown.includes(nodeId) || idsOf(version).includes(nodeId));
      return isCommitMajority(nodeIds, members.length, voterLists);
    });
    isUndecided ||= possible.length > 1;
    return preferredOf(possible.length > 0 ? possible : versions);
  });
  return { ...comparison, undecidedWithout: isUndecided ? unknown : null };
}
