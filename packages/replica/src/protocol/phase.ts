/** The phases of a member, each with the data that exists only during it. */
import type { Progress } from "./commit.ts";
import type { Blocked, Plan } from "./election.ts";
import type { GroupMember } from "./host.ts";
import type { TermStart } from "./log.ts";
import type { Status } from "./messages.ts";
import type { Voters } from "./voters.ts";

/** The members exchange statuses, derive a plan from them, and vote for it. */
export interface Election {
  readonly name: "election";
  readonly sinceMs: number;
  readonly requestedVoters: Voters | null;
  /** Whether the wait for missing statuses is over, and whether a program has called `recover`. */
  proceeds: boolean;
  isForced: boolean;
  result: Plan | Blocked | null;
  readonly votes: Set<string>;
  /** The things that this member does only once in a view. */
  readonly done: Set<"proceed" | "recover" | "vote" | "reportLoss">;
}

/** The term has begun, but this member lacks its log. */
export interface Recovery {
  readonly name: "recovery";
  readonly term: TermStart;
  readonly base: Status;
  /** The members that were asked for a transfer in vain. */
  readonly failedSources: Set<GroupMember>;
}

/** This member is in sync: it appends each message of the term. */
export interface Normal {
  readonly name: "normal";
  readonly term: TermStart;
  readonly progress: Progress;
  /** Whether the term's first entry has been applied, so that proposals may be sent. */
  isOpen: boolean;
  /** What the others have been told about this member's disk in this term. */
  saidDiskFull: boolean;
  /** The last read of each session that this member has yet to confirm. */
  readonly unconfirmed: Map<number, number>;
}

export type Phase = { readonly name: "disconnected" | "stopped" } | Election | Recovery | Normal;

export function planOf({ result }: Election): Plan | null {
  return result === null || "reason" in result ? null : result;
}
