import { invariantViolated } from "@corosync/support";
import { isPathFault } from "../../wire/merge-detect.ts";
import { addAll, proposedMembers, without } from "../node-set.ts";
import { isClearlyWorse } from "./instability.ts";
import type { Observation } from "./peer.ts";
import { isMajority, type Situation } from "./situation.ts";

/**
 * Chooses the candidates that cannot be in the next ring (spec totem 6.7). Totem would find each of them too, but only
 * after a consensus timeout, during which no messages flow. A wrong choice costs one more ring, and is never unsafe:
 * failed lists only grow, and a ring is formed only by nodes whose lists are equal.
 */

/** What the choice is based on. */
export interface Evidence extends Situation {
  readonly nodeId: number;
  observe(nodeId: number): Observation;
}

/** Two candidates that cannot be in one ring. */
type Conflict = readonly [reporter: number, reported: number];

/** Returns the candidates that are not on the failed list yet, but belong there. */
export function chooseExclusions(evidence: Evidence): readonly number[] {
  const candidates = proposedMembers(evidence.gather);
  const excluded: number[] = [];
  for (const rule of [separatedFromThisNode, falseAccusers, inConflict, disputed])
    addAll(excluded, rule(without(candidates, excluded), evidence));
  if (excluded.includes(evidence.nodeId))
    invariantViolated(`node ${evidence.nodeId} excludes itself, among nodes ${excluded.join(", ")}`);
  return excluded;
}

/** Rule 1: the candidates on which this node has a verdict, and those that are forming a ring without this node. */
function separatedFromThisNode(candidates: readonly number[], { observe }: Evidence): readonly number[] {
  return candidates.filter(
    (id) => observe(id).state.name !== "reachable" || observe(id).attempt.excludesThisNode,
  );
}

function falseAccusers(candidates: readonly number[], evidence: Evidence): readonly number[] {
  return candidates.filter((id) => isFalseAccuser(id, evidence));
}

/**
 * Rule 2: whether `author` has put a living node on its failed list although it is itself the less stable of the two.
 * Totem would adopt that list, and so exclude the wrong node.
 *
 * If neither node is clearly less stable, the failed list is normally believed. It is not believed if its author has
 * since been in another ring, or has excluded so many nodes that no majority remains.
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
  // A node from outside the majority is not defended against a majority member, whose host would be fenced in its place.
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
 * Rule 3: one side of each conflict, which is a broken path that a candidate has reported. Nothing is chosen until a
 * reporter has put the other side on its failed list, because until then the path may have been repaired. Then all
 * known conflicts are considered together, so that the choice does not depend on the order in which the joins arrive.
 */
function inConflict(candidates: readonly number[], evidence: Evidence): readonly number[] {
  const { observe } = evidence;
  // C adopts the first failed list that arrives. If this node chose the other side, both would be excluded.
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
 * Chooses the candidates to exclude so that no conflict is left, while preserving a majority whose nodes all reach each
 * other. Reports arrive one by one, and an exclusion cannot be undone. The search for that majority therefore also
 * treats a path with many missed probes as a conflict, because it may be reported next.
 *
 * All nodes that have the same evidence make the same choice, except that none excludes itself.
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
 * Finds a majority that has no conflict among its nodes, or returns an empty list. If `excludeByRank` leaves no
 * majority, it is repeated with each of the excluded nodes spared in turn. With up to five nodes this finds a majority
 * whenever there is one. With more it may not, but an exact search would take exponential time.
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
 * Excludes one candidate at a time until no conflict is left. In order of precedence, it chooses a node that has
 * stopped sending joins, is not a majority member, is less stable, has more conflicts, comes from the smaller ring, or
 * has the higher id. A chosen node that still sends joins stays after all, if every node with which it conflicts was
 * excluded later.
 *
 * A node's `rivals` are the nodes with which it conflicts.
 * @param spared candidates that stay, and have no conflict with each other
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
    // A member counts as in this node's ring, unless it has restarted and was heard in a later one.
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
 * Rule 4: handles the failed lists that our nodes send from other rings. Totem does not adopt such a list, and its
 * author cannot shorten it, so the nodes would disagree until the consensus timeout. This node therefore adopts the
 * list. If the list contains a member of this node's ring, it excludes the author instead.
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
 * Whether a node is a majority member: it is in this node's ring, and that ring holds a majority. Excluding such a node
 * gets its host fenced, whereas excluding a node from another ring only delays its return.
 */
function isInMajority(id: number, evidence: Evidence): boolean {
  return evidence.members.includes(id) && isMajority(evidence.members.length, evidence);
}

/**
 * Whether a member sends no joins. It may be cut off and still quorate, so only a timeout may exclude it, and not another
 * node's report.
 */
function isSilentMember(id: number, { nodeId, members, observe, joinsSinceMs }: Evidence): boolean {
  return id !== nodeId && members.includes(id) && observe(id).heardMs <= joinsSinceMs;
}

/** Whether a candidate still sends joins. Members get a grace period, because they send none outside GATHER. */
export function isResponsive(id: number, { members, observe, joinsSinceMs, isGatherNew }: Evidence): boolean {
  return observe(id).heardMs > joinsSinceMs || (isGatherNew && members.includes(id));
}
