/** The phases of a member's state machine. Each phase holds the data that exists only during that phase. */
import type { Progress } from "./commit.ts";
import type { Blocked, Plan } from "./election.ts";
import type { GroupMember } from "./host.ts";
import type { TermStart } from "./log.ts";
import type { Status } from "./messages.ts";
import type { Voters } from "./voters.ts";

/**
 * The phase at the start of a view. The members exchange status messages, compute a plan for the next term from those
 * messages, and vote for the plan.
 */
export interface Election {
  readonly name: "election";
  readonly sinceMs: number;
  readonly requestedVoters: Voters | null;
  /**
   * `proceeds` is true once a `proceed` message has ended the wait for missing statuses. `isForced` is true once a
   * `recover` message has allowed a term without a quorum.
   */
  proceeds: boolean;
  isForced: boolean;
  result: Plan | Blocked | null;
  readonly votes: Set<string>;
  /** The actions that this member has already taken in this view. Each action is taken at most once per view. */
  readonly done: Set<"proceed" | "recover" | "vote" | "reportLoss">;
}

/** The phase in which a term has begun, but this member lacks the term's log and is fetching it from another member. */
export interface Recovery {
  readonly name: "recovery";
  readonly term: TermStart;
  readonly base: Status;
  /** The members whose state transfer to this member has timed out. These members are not asked again in this term. */
  readonly failedSources: Set<GroupMember>;
}

/**
 * The phase in which this member is in sync: the member has the term's log, and appends each `commands` message that
 * the ring delivers.
 */
export interface Normal {
  readonly name: "normal";
  readonly term: TermStart;
  readonly progress: Progress;
  /** True once this member has applied the term's first entry. Only then may the member send proposals. */
  isOpen: boolean;
  /** True if this member's latest report to the other members in this term said that its disk is full. */
  saidDiskFull: boolean;
  /**
   * The read requests that this member still has to confirm. Maps each reader's session to the sequence number of its
   * latest request.
   */
  readonly unconfirmed: Map<number, number>;
}

export type Phase = { readonly name: "disconnected" | "stopped" } | Election | Recovery | Normal;

export function planOf({ result }: Election): Plan | null {
  return result === null || "reason" in result ? null : result;
}
