/**
 * Decides whether a round of a service may serve, and which state it starts from.
 *
 * After crashes and partitions, the nodes that meet in a ring hold different copies of the state, or none. So at the
 * start of each round, every member announces its copy and its record. All members receive the same announcements, and
 * `decide` is a pure function of them, so all members reach the same decision.
 *
 * The kind of service selects the copies. With `requireQuorum`, the round uses the newest copy or waits;
 * rules/newest-copy.ts explains why that is safe. Without `requireQuorum`, the round always serves, and merges the
 * copies that have diverged (rules/partitions.ts).
 */

import type { Voters } from "@corosync/engine/internal";
import { describeNodes } from "@corosync/engine/internal";
import { FIRST_VERSION } from "../definition/releases.ts";
import {
  type Copy,
  type Culprit,
  compareEpochs,
  type Epoch,
  type Loss,
  NEVER_QUORATE,
  type Piece,
  type Release,
  stateIdOf,
} from "../protocol/messages.ts";
import { type StartTime, startTimeOf } from "./agreed-time.ts";
import { heldCommandsOf } from "./held-timers.ts";
import { joinHistories } from "./history.ts";
import {
  type Announced,
  absentOf,
  type Difference,
  type Holder,
  idsOf,
  isHolder,
  type RoundFacts,
  type Selection,
  votersFor,
  type Wait,
} from "./round-facts.ts";

/** A state that a round starts from. A round has several parts only if it merges the states of former partitions. */
export interface Part {
  /** The description of the part's state, or null if the part is a new initial state. */
  readonly copy: Copy | null;
  /** The ids of the members that have this part. The list is empty for a new initial state. */
  readonly holders: readonly number[];
  /** The id of the member that multicasts this part if a state transfer is needed. */
  readonly sender: number;
  /** The pieces of a backup, if this node sends them instead of its journal; see admin/restoration.ts. */
  readonly backup?: Piece[];
}

/** The decision that a round serves: which states it starts from, and what the resulting state is. */
export interface Plan {
  readonly type: "serve";
  /** The states that the round starts from, in the order in which they are passed to `merge`. */
  readonly parts: readonly [Part, ...Part[]];
  /** The description of the state that every member will have after the state exchange. */
  readonly copy: Copy;
  /** The monotonic time at which the round starts. */
  readonly nowMs: number;
  /** For each part, what a merge adds to its monotonic times. */
  readonly shiftsMs: readonly number[];
  /** The values with which serving/clock-watch.ts begins, by node id. */
  readonly clockOffsetsMs: ReadonlyMap<number, number>;
  /** The seed for the random values of `upgrades`, `merge` and the entry that starts the round. */
  readonly seed: string;
  readonly voters: Voters;
  /**
   * The nodelists other than `voters` under which the service may have served last. The list is empty unless the
   * nodelist has changed.
   */
  readonly formerVoters: readonly Voters[];
  /** True if a member has already recorded the state's cluster id. Otherwise the id, if any, is only proposed. */
  readonly isIdRecorded: boolean;
  /** The timers and callbacks that the round's start entry drops; see culprits.ts. */
  readonly culprits: readonly Culprit[];
  /** The commands whose timers the round holds back at first; see held-timers.ts. */
  readonly heldCommands: readonly string[];
  /** The ids of the members whose copies may have commands that the round's state lacks. These members keep their files. */
  readonly passedOver: readonly number[];
  /** Set if copies of the same entries differ, so that the round replaces some of them. */
  readonly difference: Difference | null;
  /** True if the nodes that keep their copies after a difference can commit entries without the other members. */
  readonly isKeptByMajority: boolean;
}

/** The decision that a round waits. `isInactive` is true if that wait is a normal step of a rolling upgrade. */
export type Waiting = { readonly type: "wait"; readonly isInactive: boolean } & Wait;

export type Decision =
  Plan | Waiting | { readonly type: "exclude"; readonly nodeIds: readonly number[]; readonly reason: string };

export interface PlanRules {
  /** Selects the copies that a round starts from, or decides to wait. The result depends only on `facts`. */
  select(facts: RoundFacts): Selection | Waiting;
}

/**
 * Decides from the members' announcements whether the round serves, waits, or first excludes members because of a
 * version conflict.
 */
export function decide(facts: RoundFacts, rules: PlanRules): Decision {
  const selection = rules.select(facts);
  return "reason" in selection ? selection : planOf(facts, selection);
}

function planOf(facts: RoundFacts, selection: Selection): Decision {
  const { members, chosen, served, passedOver, difference, isKeptByMajority = false } = selection;
  const { clusterId, isIdRecorded = false, isOutdated = false } = selection;
  const { voters, formerVoters } = votersFor(members, chosen[0]);
  const isComplete = absentOf(facts, voters).length === 0;
  const [first = initialPart(members), ...others] = chosen.map((holder) => partOf(holder, members));
  const conflict = versionConflict(members, first, others);
  if (conflict !== null) return conflict;
  const oldestVersion = Math.max(...members.map((member) => member.oldestVersion ?? FIRST_VERSION));
  const declared = members.map(({ release }) => release).reduce(commonRelease);
  if (declared.version < oldestVersion) return withoutCommonVersion(members, declared.version);
  const release = isComplete ? declared : releaseWithAbsentNodes(members, chosen, declared);
  const time = startTimeOf(members, chosen, served, voters);
  const { nowMs, offsetMs, shiftsMs } = time;
  const isRestored = !isComplete && chosen.length > 0 && chosen.every(({ copy }) => copy.isRestored);
  const result = resultOf(
    facts,
    chosen,
    release.version < oldestVersion ? { ...declared, version: oldestVersion } : release,
  );
  return {
    type: "serve",
    parts: [first, ...others],
    copy: {
      ...result,
      clusterId,
      voterLists: [voters, ...formerVoters],
      timeMs: nowMs + offsetMs,
      ...(offsetMs !== 0 && { offsetMs }),
      loss: lossOf(selection, result.epoch, time),
      isRestored,
      isOutdated,
    },
    nowMs,
    shiftsMs,
    // A clock may only seem to be ahead, because its member has announced late. If it is ahead, the member reports that.
    clockOffsetsMs: new Map(
      members.map(({ nodeId, timeOfDayMs }) => [nodeId, Math.min(timeOfDayMs - nowMs, offsetMs)]),
    ),
    seed: members[0]!.seed,
    voters,
    formerVoters,
    isIdRecorded,
    culprits: culpritsOf(members, [first, ...others]),
    heldCommands: heldCommandsOf(selection),
    passedOver,
    difference,
    isKeptByMajority,
  };
}

/**
 * Returns the culprits that the holders of the parts have named. `membersChanged` is a culprit only if it is one for
 * every part, because the other parts have completed the call, and must be told of later changes.
 */
function culpritsOf(members: readonly Announced[], parts: readonly Part[]): Culprit[] {
  const byPart = parts.map(({ copy, holders }) =>
    members
      .filter(({ nodeId }) => copy === null || holders.includes(nodeId))
      .flatMap(({ culprits }) => culprits),
  );
  const isMembersChanged = ({ type }: Culprit) => type === "membersChanged";
  const hasHungInAll = byPart.every((culprits) => culprits.some(isMembersChanged));
  return byPart.flat().filter((culprit) => hasHungInAll || !isMembersChanged(culprit));
}

function partOf({ nodeId, copy }: Holder, members: readonly Announced[]): Part {
  const isSame = (other: Holder) =>
    stateIdOf(other.copy) === stateIdOf(copy) && other.copy.release.version === copy.release.version;
  const holders = idsOf(members.filter(isHolder).filter(isSame));
  // Only the sender of an interrupted transfer can continue it.
  const resuming = holders.find((id) => members.some(({ transfer }) => transfer?.nodeId === id));
  return { copy, holders, sender: resuming ?? nodeId };
}

/**
 * Returns a part for a new initial state. The member with the lowest id creates that state for all members, because
 * `initial` depends on settings that may differ between nodes.
 */
function initialPart(members: readonly Announced[]): Part {
  return { copy: null, holders: [], sender: Math.min(...idsOf(members)) };
}

/**
 * Returns a decision to exclude nodes if a part has a newer version than some member's code, because a state cannot be
 * downgraded. If the newer part is the first part, the members with outdated code are excluded. Otherwise the holders
 * of the newer part are excluded. Returns null if there is no conflict.
 */
function versionConflict(
  members: readonly Announced[],
  first: Part,
  others: readonly Part[],
): Decision | null {
  for (const part of [first, ...others]) {
    const version = part.copy?.release.version ?? FIRST_VERSION;
    const outdated = idsOf(members.filter(({ release }) => release.version < version));
    if (outdated.length === 0) continue;
    return {
      type: "exclude",
      nodeIds: part === first ? outdated : [...new Set([part.sender, ...part.holders])],
      reason: `The service's state has version ${version}, and cannot be downgraded. Reinstall that version of the service on ${describeNodes(outdated)}.`,
    };
  }
  return null;
}

/** Excludes the members whose code cannot run at the version of the oldest code. The state keeps its version. */
function withoutCommonVersion(members: readonly Announced[], version: number): Decision {
  const nodeIds = idsOf(members.filter(({ oldestVersion = FIRST_VERSION }) => oldestVersion > version));
  const outdated = idsOf(members.filter(({ release }) => release.version === version));
  return {
    type: "exclude",
    nodeIds,
    reason: `The service's code on ${describeNodes(nodeIds)} cannot run at version ${version}, which is installed on ${describeNodes(outdated)}. Upgrade all nodes, or install a release whose option previous includes that version.`,
  };
}

/**
 * Returns the release at which a round runs while a node of the cluster is absent. That node may come back with the old
 * code, so the version does not rise and no operation is added, unless a member cannot run at that version.
 *
 * @param declared the lowest version that the members declare, and the operations that all members have
 */
function releaseWithAbsentNodes(
  members: readonly Announced[],
  chosen: readonly Holder[],
  declared: Release,
): Release {
  const earlier =
    chosen.length > 0 ? chosen.map(({ copy }) => copy) : members.flatMap(({ record }) => record ?? []);
  const [current] = earlier.map(({ release }) => release).sort((a, b) => b.version - a.version);
  return current === undefined ? { ...declared, version: FIRST_VERSION } : commonRelease(declared, current);
}

export function commonRelease(a: Release, b: Release): Release {
  return {
    version: Math.min(a.version, b.version),
    operations: a.operations.filter((name) => b.operations.includes(name)),
  };
}

/** Returns the description of the state that results from the `chosen` copies. */
function resultOf(
  { members, epoch: ofRing }: RoundFacts,
  chosen: readonly Holder[],
  release: Release,
): Omit<Copy, "timeMs" | "loss"> {
  let epoch = ofRing;
  // The new epoch must be higher than every epoch that a member knows, even if the members have lost their ring id
  // files and the ring sequence number has gone back.
  const copiesAndRecords = members.flatMap(({ copy, record }) => [copy ?? [], record ?? []].flat());
  for (const { epoch: known } of copiesAndRecords)
    if (compareEpochs(known, epoch) >= 0)
      epoch = { ...epoch, sequence: known.sequence, round: known.round + 1 };
  const first = chosen[0]?.copy;
  const isRingQuorate = members.some(({ isQuorate }) => isQuorate);
  const earlierQuorateSequence = first?.quorateSequence ?? NEVER_QUORATE;
  const histories = chosen.map(({ copy }) => copy.history);
  return {
    epoch,
    applied: 0,
    baseId: first !== undefined && chosen.length === 1 ? stateIdOf(first) : epoch.id,
    release,
    members: idsOf(members),
    lastCommands: first?.lastCommands ?? [],
    quorateSequence: isRingQuorate ? ofRing.sequence : earlierQuorateSequence,
    history: joinHistories(histories, epoch.id, idsOf(members)),
    hasTimers: chosen.some(({ copy }) => copy.hasTimers),
  };
}

/** Returns the loss that the round accepts, or else the latest loss in the past of its parts. */
function lossOf({ chosen, loss }: Selection, epoch: Epoch, { nowMs, shiftsMs }: StartTime): Loss | null {
  const earlier = chosen.flatMap(({ copy }, at) =>
    copy.loss?.atMs === undefined
      ? (copy.loss ?? [])
      : { ...copy.loss, atMs: copy.loss.atMs + shiftsMs[at]! },
  );
  // A restore gets its epoch and its time from the first round that starts from the backup.
  const restore = earlier.find(({ isRestore, atMs }) => isRestore && atMs === undefined);
  if (restore !== undefined)
    return { ...restore, epoch, atMs: nowMs, ...(loss !== null && { isForced: true }) };
  if (loss !== null) return { epoch, text: loss, atMs: nowMs };
  return earlier.sort((a, b) => compareEpochs(b.epoch, a.epoch))[0] ?? null;
}
