import { describeNodes, isMajority, type Voters } from "@corosync/engine/internal";
import { TOLERANCE_MS } from "../plan/agreed-time.ts";
import { contains } from "../plan/history.ts";
import type { Waiting } from "../plan/plan.ts";
import {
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
import type { Copy } from "../protocol/messages.ts";
import { MajorityCommit } from "./majority-commit.ts";
import { chooseNewest } from "./newest-copy.ts";
import type { ServiceRules } from "./service-rules.ts";

/**
 * The rules of a service with `requireQuorum`. The service has one history: it serves only in a quorate ring that has
 * the newest copy, and acknowledges a command only when a majority has stored the command.
 */
export const QUORUM_RULES: ServiceRules = {
  needsGrowingRingSequence: true,
  needsStorage: true,
  announcedQuorum: ({ quorate }) => quorate,
  mayServe: ({ quorate }) => quorate,
  select: selectNewest,
  // The round's state descends from this node's copy, or else a loss is reported.
  describePassedOver: () => null,

  createCommit: (round, plan, parts) => new MajorityCommit(round, plan, parts),
  repeatsCommands: true,
  confirmsQueries: true,
  // The caller is waiting for this node's disk too.
  mayDelayForeignCommands: false,
  mayBeApplied: ({ number }, lastAppliedNumber) => lastAppliedNumber !== null && number <= lastAppliedNumber,

  servesAlone: false,

  nodesMissingForRestore: () => [],
  // A later round may continue from the backup, and its state then has the backup's loss report.
  isRestored: (serving, chosen) => serving.copy.loss?.epoch.id === chosen.lossId,
};

function selectNewest(facts: RoundFacts): Selection | Waiting {
  const choice = chooseNewest(facts);
  if ("reason" in choice) return { type: "wait", ...choice, isInactive: isInactive(facts) };
  const { members, newest, intact, recordedId, difference } = choice;
  const forked = members
    .filter(isHolder)
    .filter(({ copy }) => copy.loss?.epoch.id !== newest?.copy.loss?.epoch.id);
  const { voters, formerVoters } = votersFor(members, newest);
  const loss = choice.loss ?? (newest === undefined ? null : describeForkLoss(newest, forked, voters));
  const chosen = newest === undefined ? [] : [newest];
  const doubtful = facts.members.filter(
    ({ nodeId }) => loss !== null || !intact.includes(nodeId) || idsOf(forked).includes(nodeId),
  );
  const hasMajority = isMajority(voters, idsOf(members));
  const proposedId = hasMajority ? members[0]?.randomId : undefined;
  return {
    members,
    chosen,
    served: chosen,
    loss,
    passedOver: idsOf(doubtful.filter(isHolder).filter(hasCommands)),
    clusterId: recordedId ?? newest?.copy.clusterId ?? proposedId,
    isIdRecorded: recordedId !== undefined,
    difference,
    isKeptByMajority:
      loss === null && [voters, ...formerVoters].every((list) => isMajority(list, difference?.kept ?? [])),
  };
}

/**
 * Returns a loss report if another copy has commands that the newest copy lacks, and that may have been acknowledged.
 *
 * Majorities keep a service to one history. Only a round that accepts a loss can begin a second history, so two copies
 * with the same last loss belong to one history. For example, node 1 is forced to serve alone and is then stopped. Nodes 2
 * and 3 start, are a majority, and know nothing of that loss. When all three meet, one side's commands are lost.
 *
 * @param forked the holders whose last loss differs from that of the newest copy
 */
function describeForkLoss(newest: Holder, forked: readonly Holder[], voters: Voters): string | null {
  const { history, loss } = newest.copy;
  // The newest copy's own report covers a copy that has not served since that loss. Their clocks may differ slightly, which
  // does not matter if a majority has discarded the state on purpose.
  const skewMs = loss?.isRestore && !loss.isForced ? 0 : TOLERANCE_MS;
  const isReported = ({ timeMs, offsetMs = 0 }: Copy) =>
    loss !== null && timeMs - offsetMs <= (loss.atMs ?? 0) - skewMs;
  // A majority has begun a restore, and a later majority has found no trace of it. So that restore was never confirmed.
  const isAbandonedRestore = (copy: Copy) =>
    copy.loss?.isRestore === true && !copy.loss.isForced && isMajority(voters, newest.copy.members);
  const lost = forked.filter(
    ({ copy }) => !contains(history, copy.history) && !isReported(copy) && !isAbandonedRestore(copy),
  );
  if (lost.length === 0) return null;
  return `${LOSS_NOTICE}: since a forced start or an earlier loss, the service has had two histories, and it lacks the commands of ${describeNodes(idsOf(lost))}. The former journal is kept there. The service is continuing with ${describeRemainder(newest)}.`;
}

/**
 * Returns true if the ring is quorate, but the service lacks a majority while some voting nodes run without the service
 * or in another format. This is normal during a rolling upgrade, which must be able to continue.
 */
function isInactive({ members, withoutService, withOtherFormat }: RoundFacts): boolean {
  const { voters } = votersFor(members, undefined);
  const leftOut = [...withoutService, ...withOtherFormat];
  const isLeftOut = voters.some(({ nodeId, votes }) => votes > 0 && leftOut.includes(nodeId));
  return isLeftOut && members.some(({ isQuorate }) => isQuorate) && !isMajority(voters, idsOf(members));
}
