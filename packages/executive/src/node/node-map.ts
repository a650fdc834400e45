import { ConfigMap, type ReadonlyConfigMap } from "@corosync/config";
import { storeConfiguration } from "@corosync/config/internal";
import { Icmap, type IcmapChange } from "@corosync/icmap";

/** The map that a node starts with: every key of its configuration, as C would have it (spec config 1.5). */
export function nodeMap(configuration: ReadonlyConfigMap): Icmap {
  const map = new Icmap();
  storeConfiguration(map, configuration);
  return map;
}

/**
 * Collects the keys under a prefix such as `totem.`, for use in a change listener. A key that is being
 * deleted is still in the map at that point, so it is skipped.
 */
export function sectionKeys(map: Icmap, prefix: string, change: IcmapChange): ConfigMap {
  const keys = new ConfigMap();
  for (const key of map.keys(prefix)) {
    const value = map.get(key);
    const isBeingDeleted = change.event === "delete" && change.key === key;
    if (value !== undefined && !isBeingDeleted) keys.set(key, value);
  }
  return keys;
}
