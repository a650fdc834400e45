/**
 * Finds the code that runs at each version of a service.
 *
 * Without the option `previous`, one definition runs at all versions, and its `initial` returns a state of version 1. With
 * that option, a definition runs only at its own version, and `previous` runs at the older ones. If `previous` is null, the
 * code never runs at an older version, and only converts such a state.
 */
import type { ServiceDefinition } from "./definition.ts";

/** The version of a service that declares none. */
export const FIRST_VERSION = 1;

type Upgrade = NonNullable<ServiceDefinition["upgrades"]>[number];

/** Returns a definition and all that precede it, the newest first. */
export function chainOf(definition: ServiceDefinition): ServiceDefinition[] {
  return definition.previous ? [definition, ...chainOf(definition.previous.definition)] : [definition];
}

/** Returns the version of the state that `initial` returns. The definition's own functions run from this version on. */
export function firstVersionOf({ previous, version = FIRST_VERSION }: ServiceDefinition): number {
  return previous === undefined ? FIRST_VERSION : version;
}

/** Returns the lowest version at which the code can run. */
export function oldestVersionOf(definition: ServiceDefinition): number {
  return firstVersionOf(chainOf(definition).at(-1)!);
}

/** Returns the definition that runs at a version, or the oldest one if none does. */
export function definitionAt(definition: ServiceDefinition, version: number): ServiceDefinition {
  const { previous } = definition;
  return previous && version < firstVersionOf(definition)
    ? definitionAt(previous.definition, version)
    : definition;
}

/**
 * Returns the upgrades that lead from one version to another, in their order.
 *
 * @throws Error if one is missing, so that the functions would get a state of an older shape
 */
export function upgradesOf(
  definition: ServiceDefinition,
  from: number,
  to: number,
): [version: number, upgrade: Upgrade][] {
  const all: Record<number, Upgrade> = Object.assign(
    {},
    ...chainOf(definition)
      .toReversed()
      .map(({ upgrades }) => upgrades),
  );
  for (let version = Math.min(to, oldestVersionOf(definition)); version > from; version--)
    if (all[version] === undefined)
      throw new Error(`the state has version ${from}, but the service's code lacks upgrades.${version}`);
  return Object.entries(all)
    .map(([version, upgrade]): [number, Upgrade] => [Number(version), upgrade])
    .filter(([version]) => version > from && version <= to);
}
