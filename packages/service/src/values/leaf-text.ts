/**
 * Serializes a service's values that hold no others. Unlike a replicated map, a service accepts the values of `Temporal`.
 * A map shares its store with members of earlier releases, which could not read them.
 */
import { WriteLog } from "./guards/write-log.ts";
import { VALUES } from "./serializer.ts";
import { isTemporal, parseTemporal, stringifyTemporal, TEMPORAL_PREFIX } from "./temporal.ts";

/** @throws TypeError for an object that `parseLeaf` would not give back as it is */
export function stringifyLeaf(leaf: object): string {
  // A command of an old journal that was refused for such a value must be refused again.
  return isTemporal(leaf) && !WriteLog.current?.hasOldGuards
    ? stringifyTemporal(leaf)
    : VALUES.stringify(leaf);
}

/** Reads the output of `stringifyLeaf`, or of `VALUES.stringify`. */
export function parseLeaf(text: string): unknown {
  return text.startsWith(TEMPORAL_PREFIX) ? parseTemporal(text) : VALUES.parse(text);
}
