/**
 * The votes of a term: one vote for each voting node, with the id of the member that holds the vote.
 *
 * Votes belong to member ids rather than to nodes, because a member that has lost its log must not vote as if it still
 * had that log. Such a member returns with a new id, and receives its node's vote only after it has caught up.
 *
 * The holder normally runs on the vote's node. When the last in-memory member of a node closes, a member on another
 * node takes over the vote. The member id is "" if the node has never had a member.
 *
 * Example: in `[[1, "1.a"], [2, "2.b"], [3, "1.a"]]`, the member of node 3 has closed, and the member "1.a" on node 1
 * holds two of the three votes.
 */
export type Votes = readonly (readonly [nodeId: number, memberId: string])[];

/**
 * The votes that count in a term. `previous` is null except during a change of the voters. During a change, a quorum
 * needs a majority of both lists (Raft's joint consensus).
 */
export interface Voters {
  readonly current: Votes;
  readonly previous: Votes | null;
}

/**
 * An embedded node's request to change the voters. The node reads the requested list from the replicated state, so the
 * request is valid only in the term `termId`.
 */
export interface VoterRequest {
  readonly termId: number | null;
  /** The ids of the nodes that should vote, or null to keep the term's voting nodes. */
  readonly nodes: readonly number[] | null;
  /** True to request a forced recovery, which continues without a quorum. */
  readonly isForced: boolean;
}

/** A member that is eligible to hold a vote. */
export interface Candidate {
  readonly id: string;
  readonly nodeId: number;
}

function isMajority(votes: Votes, has: (vote: Votes[number]) => boolean): boolean {
  let count = 0;
  for (const vote of votes) if (has(vote)) count++;
  return count * 2 > votes.length;
}

function isJointMajority({ current, previous }: Voters, has: (vote: Votes[number]) => boolean): boolean {
  return isMajority(current, has) && (previous === null || isMajority(previous, has));
}

/**
 * Returns true if the members for which `has` is true hold a majority of the votes, in both lists during a change. Any
 * two such sets of members have a member in common.
 */
export function isQuorum(voters: Voters, has: (memberId: string) => boolean): boolean {
  return isJointMajority(voters, (vote) => vote[1] !== "" && has(vote[1]));
}

/**
 * Returns true if the nodes for which `has` is true are a majority of the voting nodes, regardless of which members
 * hold their votes.
 */
export function isMajorityOfNodes(voters: Voters, has: (nodeId: number) => boolean): boolean {
  return isJointMajority(voters, (vote) => has(vote[0]));
}

export function allVotes({ current, previous }: Voters): Votes {
  return previous === null ? current : [...current, ...previous];
}

export function holdsVote(voters: Voters, memberId: string): boolean {
  return allVotes(voters).some(([, id]) => id === memberId);
}

/**
 * Returns the voters of a new epoch. Each node's vote goes to the first candidate that runs on that node, and has no
 * holder if the node has no candidate.
 */
export function firstVoters(nodes: readonly number[], candidates: readonly Candidate[]): Voters {
  const holderOf = (node: number) => candidates.find(({ nodeId }) => nodeId === node)?.id ?? "";
  return { current: nodes.map((node) => [node, holderOf(node)]), previous: null };
}

/**
 * Returns the voters for the next term, as one step towards the goal that each of `nodes` has one vote, held by a
 * member on that node. A change takes two steps: the first enters a joint consensus, and the second leaves it. Returns
 * null if no change is needed, or if the candidates would not hold a majority of the new votes.
 * @param candidates the members that are in sync, are not learners, and are not leaving
 * @param isPresent returns true if the member is responding and runs on the given node, even if it is not in sync yet
 * @param isLeaving returns true if the member is about to exit, and its copy will then be lost
 */
export function nextVoters(
  { current, previous }: Voters,
  nodes: readonly number[],
  candidates: readonly Candidate[],
  isPresent: (memberId: string, nodeId: number) => boolean,
  isLeaving: (memberId: string) => boolean,
): Voters | null {
  if (previous !== null) return { current, previous: null };
  const next: Votes = nodes.map((node) => {
    const holder = current.find(([nodeId]) => nodeId === node)?.[1] ?? "";
    if (isPresent(holder, node) && !isLeaving(holder)) return [node, holder];
    const local = candidates.find(({ nodeId }) => nodeId === node);
    // If a leaving holder has no successor on its own node, a member on another node takes the vote. Otherwise the vote
    // would be lost with the holder's memory, and every clean restart would cost a vote.
    const successor = local ?? (isLeaving(holder) ? candidates[0] : undefined);
    return [node, successor?.id ?? holder];
  });
  if (JSON.stringify(next) === JSON.stringify(current)) return null;
  const isReady = isMajority(next, ([, holder]) => candidates.some(({ id }) => id === holder));
  return isReady ? { current: next, previous: current } : null;
}
