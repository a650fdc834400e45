// The arithmetic of quorum (spec services-quorum-cmap-cfg 3.5). Numbers are unsigned 32-bit integers, as in C, so that
// an overflow wraps the same way on every node.

/** A node's part in the calculation. */
export interface Voter {
  readonly votes: number;
  readonly expectedVotes: number;
}

/** The numbers from which quorum is calculated. */
export interface VoteCount {
  /** Nodes that are members. */
  readonly members: readonly Voter[];
  /** Votes of the quorum device. */
  readonly deviceVotes: number;
  /** Whether this node's device casts its votes; other nodes' devices do not count. */
  readonly deviceCasts: boolean;
  readonly twoNode: boolean;
  readonly allowDownscale: boolean;
  /** Expected votes below which a downscale does not go. */
  readonly expectedVotesBarrier: number;
  /** The quorum before this calculation. */
  readonly quorum: number;
}

/** The options of a calculation. */
export interface CalculationOptions {
  /** Whether quorum may decrease. */
  readonly allowDecrease: boolean;
  /** Expected votes to calculate with; 0 for the highest that a member has. */
  readonly maxExpected: number;
}

/** The votes needed and the votes present. */
export interface Quorum {
  readonly quorum: number;
  readonly totalVotes: number;
}

/** Calculates the votes needed and present. Unlike the stored quorum, the result is not truncated to 8 bits. */
export function calculateQuorum(count: VoteCount, options: CalculationOptions): Quorum {
  const { allowDecrease } = options;
  let { maxExpected } = options;
  if (count.allowDownscale && allowDecrease && maxExpected > 0)
    maxExpected = Math.max(count.expectedVotesBarrier, maxExpected);
  let highestExpected = 0;
  let totalVotes = 0;
  let voters = count.members.length;
  for (const { votes, expectedVotes } of count.members) {
    highestExpected = Math.max(highestExpected, expectedVotes);
    totalVotes = (totalVotes + votes) >>> 0;
  }
  if (count.deviceCasts) {
    totalVotes = (totalVotes + count.deviceVotes) >>> 0;
    voters++;
  }
  if (maxExpected > 0) highestExpected = maxExpected;
  let quorum = Math.max(majority(highestExpected), majority(totalVotes));
  if (!allowDecrease) quorum = Math.max(count.quorum, quorum);
  if (count.twoNode && voters <= 2) quorum = 1;
  return { quorum, totalVotes };
}

function majority(votes: number): number {
  return ((votes + 2) >>> 0) >>> 1;
}

/** Returns the votes of the members and the device, cast or not, and the number of voters. */
export function possibleVotes({ members, deviceVotes }: VoteCount): { votes: number; voters: number } {
  const votes = members.reduce((sum, member) => (sum + member.votes) >>> 0, deviceVotes);
  return { votes, voters: members.length + (deviceVotes > 0 ? 1 : 0) };
}
