import type { ReadonlyConfigMap } from "./config-map.ts";

const SERVICE_WITHOUT_FILES = "@corosync/lock";

/**
 * Returns `totem.cluster_uuid` and then `totem.cluster_name`, as far as the map has them. The first value is the
 * cluster identity, which is part of the names of a service's files. At startup, a node renames the files that carry
 * the second value.
 */
export function clusterIdentitiesOf(map: { string(key: string): string | undefined }): string[] {
  return ["totem.cluster_uuid", "totem.cluster_name"].flatMap((key) => map.string(key) || []);
}

/** Returns true if the configuration loads a service that may keep files in the state directory. */
export function mayKeepServiceFiles(map: ReadonlyConfigMap): boolean {
  return map.services.some(({ name }) => name !== SERVICE_WITHOUT_FILES);
}
