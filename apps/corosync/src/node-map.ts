import { type CmapValue, ConfigMap, type ReadonlyConfigMap } from "@corosync/config";
import { Icmap, type IcmapChange, numberOf, textOf } from "@corosync/icmap";

/** The map that a node starts with: every key of its configuration, as C would have it (spec config 1.5). */
export function nodeMap(configuration: ReadonlyConfigMap): Icmap {
  const map = new Icmap();
  storeKeys(map, configuration);
  return map;
}

/** Stores keys of a configuration in the map of a node. */
export function storeKeys(map: Icmap, keys: Iterable<readonly [key: string, value: CmapValue]>): void {
  for (const [key, value] of keys) {
    if (value.type === "str") map.setString(key, value.value);
    else if (value.type === "u64") map.setU64(key, value.value);
    else map.setNumber(key, value.type, value.value);
  }
}

/**
 * Collects the numbers and strings under a prefix such as `totem.`, for use in a change listener. A key that is being
 * deleted is still in the map at that point, so it is skipped.
 */
export function sectionKeys(map: Icmap, prefix: string, change: IcmapChange): ConfigMap {
  const keys = new ConfigMap();
  for (const key of map.keys(prefix)) {
    const value = map.get(key)!;
    if (change.event === "delete" && change.key === key) continue;
    if (value.type === "u32" || value.type === "i32") keys.setNumber(key, value.type, numberOf(value));
    else if (value.type === "str") keys.setString(key, textOf(value));
  }
  return keys;
}
