import type { RestoreRules } from "../admin/restoration.ts";
import type { FileRules } from "../journal/local-files.ts";
import type { PlanRules } from "../plan/plan.ts";
import type { QuorumStatusRules } from "../rounds/rounds.ts";
import type { ExchangeRules } from "../rounds/state-exchange.ts";
import type { ServingRules } from "../serving/serving.ts";

/**
 * Everything in which the two kinds of service differ on a node. quorum-rules.ts has the rules of a service with
 * `requireQuorum`, and merge-rules.ts those of a service that serves in every partition. The engine chooses between them
 * once, and each part of the member declares the rules that it needs.
 */
export interface ServiceRules
  extends PlanRules,
    QuorumStatusRules,
    ExchangeRules,
    ServingRules,
    FileRules,
    RestoreRules {
  /** True if the order of the epochs must not change when a node loses its ring id file. */
  readonly needsGrowingRingSequence: boolean;
  /** True if the service promises that an acknowledged command survives a restart of all nodes. */
  readonly needsStorage: boolean;
}
