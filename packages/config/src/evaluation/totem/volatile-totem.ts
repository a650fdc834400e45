import { ConfigMap, type ReadonlyConfigMap } from "../../config-map.ts";
import { timerError } from "./timer-limits.ts";
import { readTotemTimers, type TotemTimers } from "./totem-timers.ts";

const SECTION = "totem.";

/** The settings of a ring after a key of `totem` has changed while it runs. */
export interface VolatileTotem {
  readonly totem: TotemTimers;
  /** The effective values as keys under `runtime.config.totem.`. */
  readonly published: ReadonlyConfigMap;
  /** The error message if the settings are invalid, or null. */
  readonly fault: string | null;
}

/**
 * Recomputes the values that may change at run time (spec config 7.2). Ping times of knet stay as they are.
 * @param map the keys of `totem` as they are now; others are ignored
 * @param memberCount nodes that have an address on link 0
 * @param isKnet whether the transport is knet, which has another default for `netmtu`
 */
export function volatileTotem(map: ReadonlyConfigMap, memberCount: number, isKnet: boolean): VolatileTotem {
  // The timers are published in the map that they are read from, so we use a copy, and then remove the inputs from it.
  const published = new ConfigMap();
  for (const [key, value] of map) if (key.startsWith(SECTION)) published.set(key, value);
  const totem = readTotemTimers(published, memberCount, isKnet);
  const error = timerError(published, totem);
  for (const key of published.keysUnder(SECTION)) published.delete(key);
  return { totem, published, fault: error?.message ?? null };
}
