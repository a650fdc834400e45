import { invariantViolated } from "@corosync/support";
import { isPathFault } from "../../wire/merge-detect.ts";
import { addAll, proposedMembers, without } from "../node-set.ts";
import { isClearlyWorse } from "./instability.ts";
import type { Observation } from "./peer.ts";
import { isMajority, type Situation } from "./situation.ts";

/**
 * Chooses the candidates that cannot be in the next ring (spec totem 6.7). A *candidate* is a node that GATHER proposes
 * for the next ring and has not put on its failed list.
 *
 * Totem finds an unreachable candidate only through a consensus timeout, during which no messages flow. Totem also
 * combines the failed lists of all nodes. If the two ends of a broken path exclude each other, the remaining nodes may
 * therefore exclude both. A node that loses packets can even get a healthy node excluded.
 *
 * The four rules in this file exclude candidates without waiting for a timeout, and let nodes with the same evidence
 * make the same choice. A wrong choice costs one more ring, but is never unsafe: failed lists only grow, and a ring is
 * formed only by nodes whose lists are equal.
 *
 * For example, node 5 of five reports that it hears neither node 2 nor node 3, and puts both on its failed list. All
 * five nodes are members, and are equally stable. Plain Totem at node 1 would adopt that list and lose two nodes. Rule
 * 3 excludes only node 5, because node 5 is involved in the most conflicts.
 */

/**
 * The input of the rules that exclude candidates: the state of the ring, this node's id, and what is known about each
 * peer.
 */
export interface Evidence extends Situation {
  readonly nodeId: number;
  observe(nodeId: number): Observation;
}

/** The ids of two candidates that cannot be in the same ring, because the network path between them is broken. */
type Conflict = readonly [reporter: number, reported: number];

/**
 * Returns the candidates for the next ring that must be added to the failed list. Each of the four rules is applied to
 * the candidates that the earlier rules have left.
 */
export function chooseExclusions(evidence: Evidence): readonly number[] {
  const candidates = proposedMembers(evidence.gather);
  const excluded: number[] = [];
  for (const rule of [separatedFromThisNode, falseAccusers, inConflict, disputed])
    addAll(excluded, rule(without(candidates, excluded), evidence));
  if (excluded.includes(evidence.nodeId))
    invariantViolated(`node ${evidence.nodeId} excludes itself, among nodes ${excluded.join(", ")}`);
  return excluded;
}

/**
 * Exclusion rule 1: returns the candidates that cannot share a ring with this node. Either this node has found its path
 * to the candidate broken, or the candidate is forming a ring without this node.
 */
function separatedFromThisNode(candidates: readonly number[], { observe }: Evidence): readonly number[] {
  return candidates.filter(
    (id) => observe(id).state.name !== "reachable" || observe(id).attempt.excludesThisNode,
  );
}

function falseAccusers(candidates: readonly number[], evidence: Evidence): readonly number[] {
  return candidates.filter((id) => isFalseAccuser(id, evidence));
}

/**
 * Exclusion rule 2: returns true if `author` has put a live node on its failed list, although `author` is the less
 * stable of the two nodes. Totem would adopt that list, and so exclude the wrong node.
 *
 * If neither node is clearly less stable, the failed list is normally believed. In two cases it is not: if `author` has
 * been in another ring since the current ring was formed, or if `author` has excluded so many nodes that no majority
 * remains.
 */
function isFalseAccuser(author: number, evidence: Evidence): boolean {
  const { observe, instabilityOf, isAnswering, gather, joinsSinceMs } = evidence;
  const { join, hasLeftRing } = observe(author).attempt;
  if (join === null || join.leave || join.failed.every((id) => gather.failed.includes(id))) return false;
  const others = without(gather.processors, [...gather.failed, author]);
  const hasGivenUp = !isMajority(1 + without(others, join.failed).length, evidence);
  // A node that answered until just now may have left cleanly: the join that lists it as failed can arrive before its
  // own leave message.
  const mayHaveLeft = (id: number) =>
    evidence.state === "operational" && !hasGivenUp && !join.unheard.includes(id);
  const isAlive = (id: number) => observe(id).heardMs > joinsSinceMs || (isAnswering(id) && !mayHaveLeft(id));
  // If the author is a member of a majority ring, do not exclude it in favour of a node from outside that ring. The
  // author's host would be fenced, whereas the outside node is only delayed.
  const wronged = join.failed.filter(
    (id) =>
      others.includes(id) && isAlive(id) && (isInMajority(id, evidence) || !isInMajority(author, evidence)),
  );
  const isPreferred = (id: number) =>
    hasGivenUp || hasLeftRing
      ? !isClearlyWorse(instabilityOf(id), instabilityOf(author))
      : isClearlyWorse(instabilityOf(author), instabilityOf(id));
  return isMajority(others.length, evidence) && wronged.some(isPreferred);
}

/**
 * Exclusion rule 3: returns one end of each *conflict*, which is a broken path between two candidates that one of them
 * has reported.
 *
 * Nothing is excluded until some reporter has put the other end on its failed list, because until then the path may
 * have been repaired. From then on, all known conflicts are considered together, so that the choice does not depend on
 * the order in which the joins arrive.
 */
function inConflict(candidates: readonly number[], evidence: Evidence): readonly number[] {
  const { observe } = evidence;
  // C Corosync adopts the first failed list that arrives. If this node chose the other end of the path, both ends would
  // be excluded.
  if (candidates.some((id) => observe(id).kind === "c")) return [];
  const conflicts = candidates.flatMap((reporter) =>
    [...observe(reporter).report]
      .filter(
        ([id, status]) => isPathFault(status) && candidates.includes(id) && !isSilentMember(id, evidence),
      )
      .map(([id]): Conflict => [reporter, id]),
  );
  const isDue = conflicts.some(([reporter, id]) => observe(reporter).attempt.join?.failed.includes(id));
  return isDue ? resolve(conflicts, candidates, evidence) : [];
}

/**
 * Returns the candidates to exclude so that no broken path remains between the other candidates, while trying to
 * preserve a majority whose nodes all reach each other.
 *
 * Reports of broken paths arrive one by one, and an exclusion cannot be undone. The search for that majority therefore
 * also treats a path with many missed probes as broken, because that path may be reported next.
 *
 * All nodes that have the same evidence make the same choice, except that a node never excludes itself.
 */
function resolve(
  conflicts: readonly Conflict[],
  candidates: readonly number[],
  evidence: Evidence,
): readonly number[] {
  const { nodeId, isBadPath } = evidence;
  const expected = candidates.flatMap((one) =>
    candidates.filter((other) => one < other && isBadPath(one, other)).map((other): Conflict => [one, other]),
  );
  const responsive = candidates.filter((id) => id === nodeId || isResponsive(id, evidence));
  const majority = connectedMajority([...conflicts, ...expected], responsive, evidence);
  return excludeByRank(conflicts, candidates, majority.includes(nodeId) ? majority : [nodeId], evidence);
}

/**
 * Returns a majority of the cluster that has no broken path among its nodes, or an empty list if none is found.
 *
 * If `excludeByRank` leaves no majority, the search repeats it with each of the excluded nodes spared in turn. With up
 * to five nodes, this finds a majority whenever one exists. With more nodes the search can miss a majority, but an
 * exact search would take exponential time.
 */
function connectedMajority(
  conflicts: readonly Conflict[],
  candidates: readonly number[],
  evidence: Evidence,
): readonly number[] {
  const losers = excludeByRank(conflicts, candidates, [], evidence);
  for (const spared of [[], ...losers.toReversed().map((id) => [id])]) {
    const kept = without(candidates, excludeByRank(conflicts, candidates, spared, evidence));
    if (isMajority(kept.length, evidence)) return kept;
  }
  return [];
}

/**
 * Returns the candidates to exclude so that no conflict (a broken path between two candidates) is left. Nodes that have
 * a conflict are chosen one at a time. Each criterion breaks the ties of the one before:
 *
 * 1. The node has stopped sending joins.
 * 2. The node is not a member of this node's ring, if that ring holds a majority.
 * 3. The node is less stable.
 * 4. The node has more conflicts.
 * 5. The node comes from the smaller ring.
 * 6. The node has the higher id.
 *
 * Finally, a chosen node is kept after all if it still sends joins, and all its `rivals` (the nodes with which it
 * conflicts) were excluded later.
 *
 * @param spared candidates that must not be excluded. They must have no conflict with each other.
 */
function excludeByRank(
  conflicts: readonly Conflict[],
  candidates: readonly number[],
  spared: readonly number[],
  evidence: Evidence,
): readonly number[] {
  const { nodeId, observe, members, ringSequence } = evidence;
  const rankOf = (id: number) => ({
    id,
    rivals: new Set<number>(),
    // The sequence number of the ring that the candidate comes from. A member counts as coming from this node's ring,
    // unless the member has restarted and was heard in a later ring.
    ring: Math.max(observe(id).ringSequence, members.includes(id) ? ringSequence : 0),
    isResponsive: id === nodeId || isResponsive(id, evidence),
    isInMajority: isInMajority(id, evidence),
    instability: evidence.instabilityOf(id),
  });
  const kept = new Map(candidates.map((id) => [id, rankOf(id)]));
  for (const [one, other] of conflicts) {
    const ofOne = kept.get(one);
    const ofOther = kept.get(other);
    if (ofOne === undefined || ofOther === undefined) continue;
    ofOne.rivals.add(other);
    ofOther.rivals.add(one);
  }
  const losers: ReturnType<typeof rankOf>[] = [];
  for (;;) {
    const ringSizes = new Map<number, number>();
    for (const { ring } of kept.values()) ringSizes.set(ring, (ringSizes.get(ring) ?? 0) + 1);
    const [first] = [...kept.values()]
      .filter(({ id, rivals }) => rivals.size > 0 && !spared.includes(id))
      .sort(
        (a, b) =>
          Number(a.isResponsive) - Number(b.isResponsive) ||
          Number(a.isInMajority) - Number(b.isInMajority) ||
          b.instability - a.instability ||
          b.rivals.size - a.rivals.size ||
          ringSizes.get(a.ring)! - ringSizes.get(b.ring)! ||
          b.id - a.id,
      );
    if (first === undefined) break;
    losers.push(first);
    kept.delete(first.id);
    for (const { rivals } of kept.values()) rivals.delete(first.id);
  }
  for (const loser of losers.toReversed())
    if (loser.isResponsive && ![...loser.rivals].some((id) => kept.has(id))) kept.set(loser.id, loser);
  return losers.map(({ id }) => id).filter((id) => !kept.has(id));
}

/**
 * Exclusion rule 4: returns the candidates to exclude because of a failed list from another ring, if the list's author
 * runs this implementation.
 *
 * Totem does not adopt such a list, and the author cannot shorten it, so the nodes would disagree until the consensus
 * timeout. This node therefore adopts the list. If the list contains a member of this node's ring, this node excludes
 * the author instead.
 */
function disputed(candidates: readonly number[], evidence: Evidence): readonly number[] {
  const { nodeId, observe, members, gather } = evidence;
  const excluded: number[] = [];
  for (const author of without(candidates, members)) {
    const { kind, attempt } = observe(author);
    const failed = attempt.join?.failed ?? [];
    if (kind !== "ours" || excluded.includes(author) || failed.includes(nodeId)) continue;
    if (failed.every((id) => gather.failed.includes(id))) continue;
    if (!isResponsive(author, evidence)) continue;
    const named = without(candidates, excluded).filter(
      (id) => failed.includes(id) && !isSilentMember(id, evidence),
    );
    addAll(excluded, named.some((id) => members.includes(id)) ? [author] : named);
  }
  return excluded;
}

/**
 * Returns true if a node is a member of this node's ring, and that ring holds a majority of the cluster. Excluding such
 * a node gets its host fenced, whereas excluding a node from another ring only delays its return.
 */
function isInMajority(id: number, evidence: Evidence): boolean {
  return evidence.members.includes(id) && isMajority(evidence.members.length, evidence);
}

/**
 * Returns true if `id` is another member of this node's ring, and has sent no join recently. Such a member may be cut
 * off and still consider itself quorate. Only a timeout may exclude it; another node's report is not enough.
 */
function isSilentMember(id: number, { nodeId, members, observe, joinsSinceMs }: Evidence): boolean {
  return id !== nodeId && members.includes(id) && observe(id).heardMs <= joinsSinceMs;
}

/**
 * Returns true if a candidate for the next ring is still sending joins. A current member also counts as responsive just
 * after GATHER has begun, because members send no joins before they enter GATHER.
 */
export function isResponsive(id: number, { members, observe, joinsSinceMs, isGatherNew }: Evidence): boolean {
  return observe(id).heardMs > joinsSinceMs || (isGatherNew && members.includes(id));
}
