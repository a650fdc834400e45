import { ConfigMap, type ReadonlyConfigMap } from "../config-map.ts";
import { readTotemTimers, type TotemConfig } from "./totem-timers.ts";
import { timerError } from "./totem-validation.ts";

const SECTION = "totem.";

/** The settings of a ring after a key of `totem` has changed while it runs. */
export interface VolatileTotem {
  readonly totem: TotemConfig;
  /** The effective values as keys under `runtime.config.totem.`. */
  readonly published: ReadonlyConfigMap;
  /** The C daemon's error message if the settings are invalid, or null. */
  readonly fault: string | null;
}

/**
 * Recomputes the values that may change at run time (spec config 7.2). Ping times of knet stay as they are.
 * @param map the keys of `totem` as they are now; others are ignored
 * @param memberCount nodes that have an address on link 0
 */
export function volatileTotem(map: ReadonlyConfigMap, memberCount: number, knet: boolean): VolatileTotem {
  const published = new ConfigMap();
  for (const key of map.keysUnder(SECTION)) published.set(key, map.get(key)!);
  const totem = readTotemTimers(published, memberCount, knet);
  const error = timerError(published, totem);
  for (const key of published.keysUnder(SECTION)) published.delete(key);
  return { totem, published, fault: error?.message ?? null };
}
