/**
 * One vote for each node, with the id of the member that holds it. The holder normally runs on that node. It is a
 * member of another node after the node's last member has closed, and "" if the node has never had a member.
 */
export type Votes = readonly (readonly [nodeId: number, memberId: string])[];

/** The votes that count in a term. While they change, both lists need a majority (Raft's joint consensus). */
export interface Voters {
  readonly current: Votes;
  readonly previous: Votes | null;
}

/** What an embedded node asks of the voters. It reads the nodes from the state, so they are known only for one term. */
export interface VoterRequest {
  readonly termId: number | null;
  /** The nodes that should vote, or null to keep those of the term. */
  readonly nodes: readonly number[] | null;
  /** Whether to go on without a quorum. */
  readonly isForced: boolean;
}

/** A member that may be given a vote. */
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

/** Whether these members hold a majority of the votes. Any two such sets have a member in common. */
export function isQuorum(voters: Voters, has: (memberId: string) => boolean): boolean {
  return isJointMajority(voters, (vote) => vote[1] !== "" && has(vote[1]));
}

/** Whether these nodes are a majority of the voting nodes, no matter who holds their votes. */
export function isMajorityOfNodes(voters: Voters, has: (nodeId: number) => boolean): boolean {
  return isJointMajority(voters, (vote) => has(vote[0]));
}

export function allVotes({ current, previous }: Voters): Votes {
  return previous === null ? current : [...current, ...previous];
}

export function holdsVote(voters: Voters, memberId: string): boolean {
  return allVotes(voters).some(([, id]) => id === memberId);
}

/** Gives the vote of each node to its first candidate. */
export function firstVoters(nodes: readonly number[], candidates: readonly Candidate[]): Voters {
  const holderOf = (node: number) => candidates.find(({ nodeId }) => nodeId === node)?.id ?? "";
  return { current: nodes.map((node) => [node, holderOf(node)]), previous: null };
}

/**
 * Returns the next step towards one vote for each of `nodes`, held by a member on that node. Returns null if there is
 * nothing to do, or if the members that are in sync would be no quorum afterwards.
 * @param candidates the members that are in sync, may vote and are not leaving
 * @param isPresent whether a member answers, though it may not be in sync yet
 * @param isLeaving whether a member is about to end and take its copy with it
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
    // Without a successor the vote would be lost with the holder's memory, and every clean restart would cost one.
    const successor = local ?? (isLeaving(holder) ? candidates[0] : undefined);
    return [node, successor?.id ?? holder];
  });
  if (JSON.stringify(next) === JSON.stringify(current)) return null;
  const isReady = isMajority(next, ([, holder]) => candidates.some(({ id }) => id === holder));
  return isReady ? { current: next, previous: current } : null;
}
