import { MEMBERS_CHANGED, type ServiceDefinition, type ServiceOutline } from "./definition.ts";
import { chainOf, FIRST_VERSION, oldestVersionOf } from "./releases.ts";

/** The lists of names cover the previous definitions too. Each definition refuses the operations that it lacks. */
export function outlineOf(definition: ServiceDefinition): ServiceOutline {
  const { name, id, version = FIRST_VERSION, requireQuorum = false } = definition;
  const waitsAfterLoss = requireQuorum && definition.onLoss !== "continue";
  const chain = chainOf(definition);
  const oldestVersion = oldestVersionOf(definition);
  const namesIn = (...options: ("commands" | "timerCommands" | "queries" | "schemas")[]) => [
    ...new Set(chain.flatMap((each) => options.flatMap((option) => Object.keys(each[option] ?? {})))),
  ];
  const operations = namesIn("commands", "timerCommands", "queries");
  if (chain.some(({ membersChanged }) => membersChanged !== undefined)) operations.push(MEMBERS_CHANGED);
  return {
    name,
    id,
    version,
    ...(oldestVersion > FIRST_VERSION && { oldestVersion }),
    requireQuorum,
    waitsAfterLoss,
    hasCallerLeft: chain.some(({ callerLeft }) => callerLeft !== undefined),
    ...(definition.timeZone !== undefined && { timeZone: definition.timeZone }),
    ...(definition.keyLifetimeMs !== undefined && { keyLifetimeMs: definition.keyLifetimeMs }),
    operations,
    commands: namesIn("commands"),
    queries: namesIn("queries"),
    validated: namesIn("schemas"),
  };
}
