/** What the members of a round have announced, and the questions about it that plan.ts and the rules share. */

import { isMajority, type Voters } from "@corosync/engine/internal";
import { invariantViolated } from "@corosync/support";
import type { ServiceOutline } from "../definition/definition.ts";
import { formatTime } from "../node-library.ts";
import { type Announcement, type Copy, compareEpochs, type Epoch } from "../protocol/messages.ts";

/** The first words of every report of a state loss, so that administrators can search their logs for one text. */
export const LOSS_NOTICE = "The newest state may be lost";

export const NO_QUORUM = "The cluster is not quorate on this node.";

const DURATION_UNITS = [
  ["days", 86_400_000],
  ["hours", 3_600_000],
  ["minutes", 60_000],
] as const;

/** A member's announcement, together with the id of the node that sent it. */
export interface Announced extends Announcement {
  readonly nodeId: number;
}

/** A member that has a copy of the state. */
export interface Holder extends Announced {
  readonly copy: Copy;
}

/** The input of `decide`. It is the same on all members of a round. */
export interface RoundFacts {
  readonly outline: Pick<ServiceOutline, "name">;
  /** The announcements of all members of the round, in ascending order of node id. */
  readonly members: readonly Announced[];
  /**
   * The ids of the ring members that do not run the service, such as nodes that run C Corosync. Such nodes cannot hold
   * a state.
   */
  readonly withoutService: readonly number[];
  /** The ids of the ring members that run the service in another format. Such nodes count as absent. */
  readonly withOtherFormat: readonly number[];
  /**
   * The proposed epoch, derived only from the ring sequence number and the round number. `decide` raises it if a member
   * knows an equal or higher epoch.
   */
  readonly epoch: Epoch;
}

/** Says where the copies of one epoch differ; see versions.ts. */
export interface Difference {
  readonly epochId: string;
  /** The first position at which the copies are known to differ. */
  readonly position: number;
  /** False if the copies may differ earlier too, because some checksums are no longer known. */
  readonly isFirst: boolean;
  /** The ids of the nodes whose version has been chosen, and the ids of the nodes with other versions. */
  readonly kept: readonly number[];
  readonly replaced: readonly number[];
}

/** The copies that a round starts from, before they are turned into a plan. */
export interface Selection {
  /** The members, without any files that the round must ignore. */
  readonly members: readonly Announced[];
  readonly chosen: readonly Holder[];
  /** The members whose copies have served callers. The agreed time must not go backwards for those callers. */
  readonly served: readonly Holder[];
  readonly loss: string | null;
  readonly passedOver: readonly number[];
  /** The state's cluster id. It is only proposed unless `isIdRecorded` is true. */
  readonly clusterId?: string | undefined;
  readonly isIdRecorded?: boolean;
  /** The value of the new copy's `isOutdated`. */
  readonly isOutdated?: boolean;
  readonly difference: Difference | null;
  /** See `Plan`. It is absent if no commit needs a majority. */
  readonly isKeptByMajority?: boolean;
}

/** The decision to wait. The reason is a message for the administrator. */
export interface Wait {
  readonly reason: string;
  /** The ids of the absent nodes that may have a newer state, if the round is waiting for such nodes. */
  readonly absent?: readonly number[];
  /** Set if the round waits because the copies differ. */
  readonly difference?: Difference | null;
}

export function isHolder(member: Announced): member is Holder {
  return member.copy !== null;
}

/**
 * Returns the round's nodelist, and the other nodelists under which the service may have served last.
 *
 * @param chosen the member whose copy the round continues from. Its nodelist is preferred, because a node that has just
 *   started may have an outdated nodelist.
 */
export function votersFor(
  members: readonly Announced[],
  chosen: Announced | undefined,
): { voters: Voters; formerVoters: Voters[] } {
  const { voters } = chosen ?? members[0] ?? invariantViolated("a round has no members");
  const formerVoters = recordedVoters(members).filter(
    (list) => JSON.stringify(list) !== JSON.stringify(voters),
  );
  return { voters, formerVoters };
}

/**
 * Returns true if these members of a round can commit an entry.
 *
 * @param voterLists the round's nodelists
 */
export function isCommitMajority(
  nodeIds: readonly number[],
  memberCount: number,
  voterLists: readonly Voters[],
): boolean {
  // After a forced start, the members may be fewer than a majority.
  return nodeIds.length === memberCount || voterLists.every((list) => isMajority(list, nodeIds));
}

/**
 * Returns the nodelists stored in the newest of the members' records. Among records of the same epoch, the record with
 * the fewest lists is the newest, because a member drops the former lists once a majority has recorded the new list.
 */
export function recordedVoters(members: readonly Announced[]): Voters[] {
  const records = members.flatMap(({ record }) => record ?? []);
  const [newest] = records.sort(
    (a, b) => compareEpochs(b.epoch, a.epoch) || a.voterLists.length - b.voterLists.length,
  );
  return newest?.voterLists ?? [];
}

/**
 * Returns the ids of the `nodes` that are absent, and so may hold a state. A ring member that does not run the service
 * is not absent.
 */
export function absentOf({ members, withoutService }: RoundFacts, nodes: Voters): number[] {
  const present = [...idsOf(members), ...withoutService];
  return [...new Set(idsOf(nodes))].filter((nodeId) => !present.includes(nodeId));
}

/**
 * Compares two copies of the same epoch for sorting. The copy that has applied the most entries comes first. In a tie, a
 * copy that has diverged comes last.
 */
export function compareProgress(a: Copy, b: Copy): number {
  return b.applied - a.applied || (a.divergedOn ?? 0) - (b.divergedOn ?? 0);
}

export function idsOf(nodes: readonly { readonly nodeId: number }[]): number[] {
  return nodes.map(({ nodeId }) => nodeId);
}

/**
 * Returns true if any command has run on the holder's copy. Timers and `callerLeft` count as commands too; see
 * history.ts.
 */
export function hasCommands({ copy }: Holder): boolean {
  return copy.history.length > 0;
}

/** Describes the copy that is left after a loss, and says how old that copy is. */
export function describeRemainder(holder: Holder | undefined): string {
  if (holder === undefined) return "its initial state";
  const { nodeId, copy, timeOfDayMs } = holder;
  const age = describeDuration(Math.max(0, timeOfDayMs - copy.timeMs));
  return `the copy on node ${nodeId}, which is from ${formatTime(copy.timeMs)} (${age} old)`;
}

export function describeDuration(durationMs: number): string {
  const [unit, unitMs] = DURATION_UNITS.find(([, ms]) => durationMs >= 2 * ms) ?? ["seconds", 1000];
  return `${Math.floor(durationMs / unitMs)} ${unit}`;
}
