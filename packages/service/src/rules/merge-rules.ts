import { absentOf } from "../plan/round-facts.ts";
import { LocalCommit } from "./local-commit.ts";
import { selectParts } from "./partitions.ts";
import type { ServiceRules } from "./service-rules.ts";

/**
 * The rules of a service without `requireQuorum`. The service serves in every partition, acknowledges a command when
 * the caller's node has stored the command, and merges the states of partitions that reconnect.
 */
export const MERGE_RULES: ServiceRules = {
  needsGrowingRingSequence: false,
  needsStorage: false,
  // Without a quorum provider every ring counts as quorate, which must not influence the order of the parts in `merge`.
  announcedQuorum: ({ quorate, hasProvider }) => quorate && hasProvider,
  mayServe: () => true,
  select: selectParts,
  describePassedOver: (name) =>
    `Service ${name} is not using this node's files, which are outdated or restored from a backup, because other nodes have a current state. To return to a backup, use corosync-service restore.`,

  createCommit: (round, _plan, parts) => new LocalCommit(round, parts),
  // Another partition may have run the command, and this state would not know its key.
  repeatsCommands: false,
  confirmsQueries: false,
  mayDelayForeignCommands: true,
  // A command that is missing from this state may have been applied in another partition.
  mayBeApplied: ({ isOrdered }) => isOrdered,

  servesAlone: true,

  // The state of an absent node could later be merged with the backup.
  nodesMissingForRestore: absentOf,
  // A later round may have merged the backup with the old state of a member that had not stored the backup.
  isRestored: (serving, chosen) => serving.round === chosen.round,
};
