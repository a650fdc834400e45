import { describeNodes } from "@corosync/engine/internal";
import { holdersAhead, withoutMinorityAhead } from "../plan/agreed-time.ts";
import { contains } from "../plan/history.ts";
import {
  type Announced,
  absentOf,
  compareProgress,
  describeRemainder,
  type Holder,
  hasCommands,
  idsOf,
  isHolder,
  LOSS_NOTICE,
  type RoundFacts,
  type Selection,
  votersFor,
} from "../plan/round-facts.ts";
import { compareCopies, preferredOf } from "../plan/versions.ts";
import { compareEpochs, coversRecord, type Epoch, stateIdOf } from "../protocol/messages.ts";

/**
 * Selects the parts of a service without `requireQuorum`. If copies of the same entries differ, one version
 * is kept. The other nodes have already answered their callers, so their commands are lost.
 */
export function selectParts(facts: RoundFacts): Selection {
  const holders = facts.members.filter(isHolder);
  const differences = [...Map.groupBy(holders, ({ copy }) => copy.epoch.id).values()].flatMap(
    (ofEpoch) => compareCopies(ofEpoch, preferredOf).difference ?? [],
  );
  const replaced = holders.filter(({ nodeId }) => differences.some((each) => each.replaced.includes(nodeId)));
  const selection = selectAmong(
    facts,
    holders.filter((holder) => !replaced.includes(holder)),
  );
  const loss = replaced.some(hasCommands)
    ? `${LOSS_NOTICE}: commands have had other effects on ${describeNodes(idsOf(replaced))} than on the other nodes, and those effects have been discarded.`
    : null;
  return { ...selection, loss: selection.loss ?? loss, difference: differences[0] ?? null };
}

/**
 * Selects the parts among the copies of these holders. An outdated copy, such as a backup, is only a last resort,
 * because merging that copy would bring back data that has been deleted since.
 */
function selectAmong(facts: RoundFacts, holders: readonly Holder[]): Omit<Selection, "difference"> {
  const { members } = facts;
  const current = holders.filter(({ copy }) => !copy.isOutdated);
  const hasLostFiles = members.some(({ copy, record }) =>
    copy === null ? record !== null : copy.isOutdated,
  );
  const isLastResort = hasLostFiles && !current.some(hasCommands);
  const ahead = holdersAhead(members, votersFor(members, undefined).voters);
  const chosen = partitionsOf(isLastResort ? holders : current, ahead);
  const { voters } = votersFor(members, chosen[0]);
  const leftOut = holders.filter(
    ({ copy }) => !chosen.some((part) => contains(part.copy.history, copy.history)),
  );
  // A state that is left out of the merge has served callers too.
  const served = withoutMinorityAhead(members, [...chosen, ...leftOut.filter(hasCommands)], voters);
  const passedOver = idsOf(leftOut.filter(({ copy }) => copy.isOutdated));
  const isComplete = absentOf(facts, voters).length === 0;
  // The other copies may be older than the lost one, even if they have commands.
  const lacksRound = members
    .flatMap((member) => lostEpochOf(member) ?? [])
    .some((epoch) => !current.some(({ copy }) => compareEpochs(copy.epoch, epoch) >= 0));
  if (!(isLastResort || lacksRound) || !isComplete)
    return { members, chosen, served, passedOver, loss: null, isOutdated: isLastResort };
  const cause = "the service's files are missing, damaged or restored from a backup";
  const loss = `${LOSS_NOTICE}: ${cause}. The service is continuing with ${describeRemainder(chosen.find(hasCommands))}.`;
  return { members, chosen, served, passedOver, loss };
}

/** Returns the latest round whose state a member has stored and then lost, or null if its files show no such loss. */
function lostEpochOf(member: Announced): Epoch | null {
  const { record } = member;
  if (record === null || record.isCopied) return null;
  if (!isHolder(member)) return record.epoch;
  // A backup that has served alone has the round of its record. It is reported as passed over instead.
  const hasRound = hasCommands(member) && coversRecord(member.copy, record);
  return member.copy.isOutdated && !hasRound ? record.epoch : null;
}

/**
 * Compares two states to order them for `merge`. The most recently quorate state comes first. Ties go to the state with
 * more members, then to a state that has been in use, then to a state whose time is not `ahead`, and then to the state
 * with more applied entries. A state that has only been read from disk may have run its timers by a wrong clock.
 */
function compareForMerge(first: Holder, second: Holder, ahead: readonly Holder[]): number {
  const [a, b] = [first.copy, second.copy];
  return (
    b.quorateSequence - a.quorateSequence ||
    b.members.length - a.members.length ||
    Number(a.isRestored ?? false) - Number(b.isRestored ?? false) ||
    Number(ahead.includes(first)) - Number(ahead.includes(second)) ||
    compareProgress(a, b)
  );
}

/**
 * Returns one holder for each distinct state that must be passed to `merge`. A state is left out if another state
 * contains all its commands, unless callers are still connected to its nodes.
 */
function partitionsOf(holders: readonly Holder[], ahead: readonly Holder[]): Holder[] {
  const ranked = holders.toSorted((a, b) => compareForMerge(a, b, ahead));
  // Skip states without commands. Merging the initial state of a restarted node would bring back initial data that
  // commands have deleted.
  const withCommands = ranked.filter(hasCommands);
  if (withCommands.length === 0) return ranked.filter(({ copy }) => copy.hasTimers).slice(0, 1);
  const parts: Holder[] = [];
  for (const holder of withCommands) {
    const at = parts.findIndex((part) => isSamePart(part, holder));
    if (at === -1) parts.push(holder);
    // Of the copies of one round, the longest counts, whatever its rank is.
    else if (!contains(parts[at]!.copy.history, holder.copy.history)) parts[at] = holder;
  }

  const covers = (a: Holder, b: Holder) => contains(a.copy.history, b.copy.history);
  // A part is idle if another part contains all its commands. If several parts have exactly the same commands, the
  // first is kept.
  const isIdle = (part: Holder, rank: number) =>
    parts.some((other, otherRank) => covers(other, part) && (otherRank < rank || !covers(part, other)));
  return parts.filter((part, rank) => !isIdle(part, rank) || hasCallers(part, holders));
}

function isSamePart({ copy: a }: Holder, { copy: b }: Holder): boolean {
  return a.epoch.id === b.epoch.id || stateIdOf(a) === stateIdOf(b);
}

/**
 * Returns true if callers are connected to a node that holds this part. The other parts have run `callerLeft` for those
 * callers, so only this part still has their data.
 */
function hasCallers(part: Holder, holders: readonly Holder[]): boolean {
  return holders.some((holder) => holder.hasCallers && isSamePart(part, holder));
}
