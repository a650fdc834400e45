import { bigValue, type Icmap, type IcmapValue, numberValue, stringValue } from "@corosync/icmap";
import type { CmapValue, ReadonlyConfigMap } from "../config-map.ts";

/** Converts a configuration value to the form that a node's map stores. */
export function icmapValue(value: CmapValue): IcmapValue {
  if (value.type === "str") return stringValue(value.value);
  return value.type === "u64" ? bigValue("u64", value.value) : numberValue(value.type, value.value);
}

/** Puts all keys of a configuration into the map of a node that starts. */
export function storeConfiguration(map: Icmap, keys: ReadonlyConfigMap): void {
  for (const [key, value] of keys) map.set(key, icmapValue(value));
}
