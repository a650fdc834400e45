import { type Decision, decide, type Plan, type PlanRules } from "../plan/plan.ts";
import { absentOf, type RoundFacts } from "../plan/round-facts.ts";
import type { Forecast } from "../protocol/admin-requests.ts";

/** Returns what a waiting round would decide if an administrator forced it. */
export function decideForced(facts: RoundFacts, rules: PlanRules): Decision {
  return decide({ ...facts, members: facts.members.map((member) => ({ ...member, isForced: true })) }, rules);
}

export function forecastOf(facts: RoundFacts, plan: Plan): Forecast {
  const [{ copy, sender }] = plan.parts;
  const { loss, epoch } = plan.copy;
  return {
    id: facts.epoch.id,
    absentNodeIds: absentOf(facts, [plan.voters, ...plan.formerVoters].flat()),
    remainder: copy && { nodeId: sender, timeMs: copy.timeMs },
    loss: loss?.epoch.id === epoch.id ? loss.text : null,
  };
}
