import { isMajority } from "@corosync/engine/internal";
import type { Waiting } from "../plan/plan.ts";
import {
  hasCommands,
  idsOf,
  isHolder,
  type RoundFacts,
  type Selection,
  votersFor,
} from "../plan/round-facts.ts";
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
  // One clock that is ahead must not move the agreed time, so the round catches up with the majority's clocks instead.
  restoredTimeMs: (storedMs) => storedMs,

  nodesMissingForRestore: () => [],
  // A later round may continue from the backup, and its state then has the backup's loss report.
  isRestored: (serving, chosen) => serving.copy.loss?.epoch.id === chosen.lossId,
};

function selectNewest(facts: RoundFacts): Selection | Waiting {
  const choice = chooseNewest(facts);
  if ("reason" in choice) return { type: "wait", ...choice, isInactive: isInactive(facts) };
  const { members, newest, intact, loss, recordedId, difference } = choice;
  const chosen = newest === undefined ? [] : [newest];
  const doubtful = facts.members.filter(({ nodeId }) => loss !== null || !intact.includes(nodeId));
  const { voters, formerVoters } = votersFor(members, newest);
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
 * Returns true if the ring is quorate, but the service lacks a majority while some voting nodes run without the service
 * or in another format. This is normal during a rolling upgrade, which must be able to continue.
 */
function isInactive({ members, withoutService, withOtherFormat }: RoundFacts): boolean {
  const { voters } = votersFor(members, undefined);
  const leftOut = [...withoutService, ...withOtherFormat];
  const isLeftOut = voters.some(({ nodeId, votes }) => votes > 0 && leftOut.includes(nodeId));
  return isLeftOut && members.some(({ isQuorate }) => isQuorate) && !isMajority(voters, idsOf(members));
}
