/**
 * Decides whether a service with `requireQuorum` may serve, and from which copy.
 *
 * Why an acknowledged command is never rolled back, unless a loss is reported. The argument is that of Viewstamped
 * Replication:
 *
 * 1. A command is acknowledged only when a majority has it on disk with the same checksum, and so with the same
 *    effects of all entries of its round.
 * 2. A round serves only if a majority of the nodes are members with *intact* files. Such files are the node's own, and
 *    hold everything that the node has ever reported as stored. One of these members has the command, in a copy of the
 *    command's epoch or of a later epoch.
 * 3. The round takes the copy with the highest epoch, and of those the longest. That copy contains the command, because
 *    each later epoch has started from a copy that was chosen in the same way. If the copies of that epoch differ,
 *    acknowledged-version.ts first chooses among them.
 * 4. Majorities of two different nodelists need not share a node. So, as in Raft's joint consensus, rounds need a
 *    majority of both lists until such a majority has recorded the new list.
 *
 * Epochs grow with the ring sequence number, which a node saves before it joins a ring. So an abandoned round cannot
 * outrank a later round.
 *
 * Example: nodes 1 and 2 store a command while node 3 is down. Then node 1 is cut off, and node 2 restarts with an empty
 * disk. Nodes 2 and 3 are quorate, but only node 3 has intact files, so the round waits for node 1.
 *
 * The epochs of two clusters cannot be compared, so each state has a random *cluster id*. A round proposes an id if its
 * state has none, and a member writes the id to its record once the round's start is committed. Every later round
 * continues from that start, so one cluster never has two recorded ids. A round that ends earlier leaves only a proposed
 * id, which binds nobody.
 */

import type { Voters } from "@corosync/engine/internal";
import { describeNodes, isMajority } from "@corosync/engine/internal";
import { shellOperand } from "@corosync/support";
import { hasFormat3 } from "../journal/format-3.ts";
import {
  type Announced,
  absentOf,
  compareProgress,
  type Difference,
  describeRemainder,
  type Holder,
  idsOf,
  isHolder,
  LOSS_NOTICE,
  NO_QUORUM,
  type RoundFacts,
  recordedVoters,
  votersFor,
  type Wait,
} from "../plan/round-facts.ts";
import { type Copy, compareEpochs, coversRecord } from "../protocol/messages.ts";
import { START_POSITION } from "../serving/commit.ts";
import { chooseAcknowledged } from "./acknowledged-version.ts";

/** The decision to serve from the newest copy. */
export interface Choice {
  /** The members, without the files that do not belong to the cluster id. */
  readonly members: readonly Announced[];
  /** The holder of the newest copy, or undefined if no member has a copy. */
  readonly newest: Holder | undefined;
  /** The cluster id that a member has recorded, if any member has. */
  readonly recordedId: string | undefined;
  /** The ids of the members whose files are intact. */
  readonly intact: readonly number[];
  /** The text of a loss report, or null if the newest copy contains all acknowledged commands. */
  readonly loss: string | null;
  readonly difference: Difference | null;
}

export function chooseNewest(announced: RoundFacts): Choice | Wait {
  if (!announced.members.some(({ isQuorate }) => isQuorate)) return { reason: NO_QUORUM };
  const recordedIds = [...new Set(announced.members.flatMap(({ record }) => record?.clusterId ?? []))];
  if (recordedIds.length > 1) {
    const sides = recordedIds.map((id) => announced.members.filter(({ record }) => record?.clusterId === id));
    return { reason: describeClusters(announced, sides) };
  }
  const [recordedId] = recordedIds;
  const members = announced.members.map((member) => withoutStrangeFiles(member, recordedId));
  const facts = { ...announced, members };
  const byAge = (a: Holder, b: Holder) =>
    compareEpochs(b.copy.epoch, a.copy.epoch) || compareProgress(a.copy, b.copy);
  const holders = members.filter(isHolder);
  const [longest] = holders.toSorted(byAge);
  const intact = idsOf(members.filter((member) => hasIntactFiles(member, members, longest?.copy)));
  const ofEpoch = holders.filter(({ copy }) => copy.epoch.id === longest?.copy.epoch.id);
  const silent = members.filter((member) =>
    member.unrecordedEpochIds.some((id) => id === longest?.copy.epoch.id),
  );
  const chosen = longest && chooseAcknowledged(ofEpoch, [...intact, ...idsOf(silent)]);
  const { newest, difference = null, undecidedWithout = null } = chosen ?? {};
  const choice = requireMajority(facts, announced, {
    members,
    newest,
    recordedId,
    intact,
    loss: null,
    difference,
  });
  if ("reason" in choice || choice.loss !== null || undecidedWithout === null) return choice;
  return { ...afterUndecided(facts, choice, undecidedWithout), difference };
}

/** Decides what follows if several versions of an entry may have been acknowledged. */
function afterUndecided(facts: RoundFacts, choice: Choice, unknown: readonly number[]): Choice | Wait {
  const absent = absentOf(
    facts,
    unknown.map((nodeId) => ({ nodeId, votes: 1 })),
  );
  const nodes = describeNodes(absent.length > 0 ? absent : unknown);
  if (absent.length === 0 || facts.members.some(({ isForced }) => isForced))
    return afterLoss(
      facts,
      choice,
      `the nodes' copies differ, and only ${nodes} could show which one is right`,
    );
  return {
    reason: `Service ${facts.outline.name} is waiting for ${nodes}, because the other nodes' copies differ, and either may have been acknowledged. Start or reconnect ${nodes}. If that is impossible, accept the loss of one copy with: ${forceCommand(facts)}`,
    absent,
  };
}

/**
 * Returns the choice if a majority has intact files, and otherwise decides to wait or to report a loss.
 *
 * @param announced the facts with all the files that the members have announced
 */
function requireMajority(facts: RoundFacts, announced: RoundFacts, choice: Choice): Choice | Wait {
  const { outline, members } = facts;
  const { newest, intact } = choice;
  const { voters, formerVoters } = votersFor(members, newest);
  if (voters.length === 0)
    return {
      reason: `Service ${outline.name} cannot start, because the nodes of the cluster are not known. Configure a nodelist or quorum.expected_votes.`,
    };
  const listsInDoubt = [voters, ...formerVoters].filter((list) => !isMajority(list, intact));
  if (listsInDoubt.length === 0) return choice;

  const absent = absentOf(facts, listsInDoubt.flat());
  if (absent.length > 0) {
    const nodes = describeNodes(absent);
    if (members.some(({ isForced }) => isForced))
      return afterLoss(facts, choice, `an administrator told the service not to wait for ${nodes}`);
    // Such nodes may be serving, so this message must not advise a forced start.
    const toUpgrade = absent.filter((nodeId) => facts.withOtherFormat.includes(nodeId));
    if (toUpgrade.length > 0)
      return {
        reason: `Service ${outline.name} is waiting for ${nodes}, which may have a newer state. The service has another format on ${describeNodes(toUpgrade)}. Continue the upgrade, and stop each node cleanly.`,
        absent,
      };
    return {
      reason: `Service ${outline.name} is waiting for ${nodes}, which may have a newer state. Start or reconnect ${nodes}, or follow the advice in the log there. If that is impossible, make sure that the service is not running there, and accept the loss of that state with: ${forceCommand(facts)}`,
      absent,
    };
  }
  if (!isMajority(voters, idsOf(members)))
    return {
      reason: `Service ${outline.name} is not running on a majority of the cluster's nodes. Load the service on more nodes.`,
    };
  // Without a majority of intact members, nothing shows that the data with the cluster id is this cluster's data.
  const strangers = announced.members.filter(({ copy }, at) => copy?.history.length && !members[at]!.copy);
  if (strangers.length > 0)
    return {
      reason: describeClusters(facts, [members.filter(({ record }) => record?.clusterId), strangers]),
    };
  const cause = causeOfLoss(choice, formerVoters);
  return cause === null ? choice : afterLoss(facts, choice, cause);
}

/** Returns the member as if it did not have the files that lack the cluster id. Such files must replace nothing. */
function withoutStrangeFiles(member: Announced, clusterId: string | undefined): Announced {
  if (clusterId === undefined || member.copy?.clusterId === clusterId) return member;
  return { ...member, copy: null, record: member.record?.clusterId === clusterId ? member.record : null };
}

function hasIntactFiles({ copy, record }: Announced, members: readonly Announced[], newest?: Copy): boolean {
  if (!hasFormat3(record)) return copy !== null && coversRecord(copy, record);
  // In format 3, any node's copy of the recorded epoch is enough. An interrupted copy counts only if the copies of all
  // members of its round have been compared.
  if (newest === undefined || !coversRecord(newest, record)) return false;
  const compared = idsOf(members.filter((member) => member.copy?.epoch.id === newest.epoch.id));
  return newest.divergedOn === undefined || newest.members.every((nodeId) => compared.includes(nodeId));
}

/**
 * Returns true if nothing shows that the service has ever served. Its first round can end before a majority has stored the
 * initial state. The entry that starts that round counts as a command if it runs `membersChanged`, but no client has sent it.
 */
function hasNeverServed({ members, recordedId }: Choice): boolean {
  const isUnused = ({ history, lastCommands, applied, loss }: Copy) =>
    history.length === 0 || (lastCommands.length === 0 && applied <= START_POSITION && loss === null);
  return (
    recordedId === undefined &&
    members.every(({ copy, record }) => (copy === null || isUnused(copy)) && !hasFormat3(record))
  );
}

/**
 * Called if no node is absent, but the members with intact files are no majority. Returns why acknowledged commands may
 * be missing, or null if the other members cannot have had any.
 */
function causeOfLoss(choice: Choice, formerVoters: readonly Voters[]): string | null {
  const { members, newest, intact } = choice;
  if (newest === undefined && withUnusedFiles(members).length > 0)
    return "the service's only files belong to another cluster or node id";
  if (hasNeverServed(choice)) return null;
  const copied = idsOf(members.filter(({ record }) => record?.isCopied));
  if (copied.length > 0) return `the state directory of ${describeNodes(copied)} is a copy, such as a backup`;
  if (formerVoters.some((list) => !isMajority(list, idsOf(members))))
    return "the service no longer runs on a majority of the former nodelist";
  const others = members.filter(({ nodeId }) => !intact.includes(nodeId));
  // Nodes that have just been added to the cluster have no files, and have lost nothing.
  const lists = recordedVoters(members);
  const areNew =
    lists.length > 0
      ? lists.some((list) => isMajority(list, intact))
      : newest?.copy.members.every((nodeId) => intact.includes(nodeId));
  if (areNew && others.every(({ record }) => record === null)) return null;
  return `the service's files on ${describeNodes(idsOf(others))} are missing, damaged or outdated`;
}

/** Decides what follows if acknowledged commands may be missing: a wait for an administrator, or a loss report. */
function afterLoss(facts: RoundFacts, choice: Choice, cause: string): Choice | Wait {
  const { outline, members } = facts;
  const remainder = describeRemainder(choice.newest);
  const isForced = members.some((member) => member.isForced);
  const unused = withUnusedFiles(members);
  if (!isForced && unused.length > 0)
    return {
      reason: `Service ${outline.name} is waiting for an administrator, because the state directory of ${describeNodes(unused)} has files service_${outline.name}_* of another cluster or node id. Only if the files hold this cluster's data, restore them as the log there says. Otherwise, to continue with ${remainder}, run: ${forceCommand(facts)}`,
    };
  if (isForced || !members.some(({ waitsAfterLoss }) => waitsAfterLoss))
    return { ...choice, loss: `${LOSS_NOTICE}: ${cause}. The service is continuing with ${remainder}.` };
  return {
    reason: `Service ${outline.name} is waiting for an administrator, because acknowledged commands may be missing: ${cause}. To continue with ${remainder}, run: ${forceCommand(facts)}`,
  };
}

/**
 * Returns the ids of the members whose unused files may hold missing data. Files with the id of another member that has
 * its own record do not count: the two nodes share a state directory, or one node is a clone of the other.
 */
function withUnusedFiles(members: readonly Announced[]): number[] {
  const recorded = idsOf(members.filter(({ record }) => record !== null));
  return idsOf(
    members.filter(({ nodeId, unusedFileNodeIds }) =>
      unusedFileNodeIds.some((id) => id === nodeId || !recorded.includes(id)),
    ),
  );
}

function describeClusters({ outline }: RoundFacts, sides: readonly (readonly Announced[])[]): string {
  const names = sides.map((side) => describeNodes(idsOf(side))).join("; ");
  return `Service ${outline.name} is waiting for an administrator, because these nodes have data from different clusters: ${names}. Stop the nodes whose data does not belong to this cluster, move the files service_${outline.name}_* out of their state directories, and start those nodes again.`;
}

function forceCommand({ outline }: RoundFacts): string {
  return `corosync-service force ${shellOperand(outline.name)}`;
}
