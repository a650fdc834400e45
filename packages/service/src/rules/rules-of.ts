import type { ServiceOutline } from "../definition/definition.ts";
import { MERGE_RULES } from "./merge-rules.ts";
import { QUORUM_RULES } from "./quorum-rules.ts";
import type { ServiceRules } from "./service-rules.ts";

export function rulesOf({ requireQuorum }: Pick<ServiceOutline, "requireQuorum">): ServiceRules {
  return requireQuorum ? QUORUM_RULES : MERGE_RULES;
}
