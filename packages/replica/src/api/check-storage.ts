/** A temporary store is lost when its programs end, so a map is put into one only if the program has asked for that. */
import type { Cluster } from "@corosync/client";
import type { StoreOptions, StoreSettings } from "../store/store-settings.ts";

/**
 * This property is true on a cluster for development or for tests, which the program has opened without a state
 * directory. The key is the same in every copy of this package.
 */
export const IS_TEMPORARY = Symbol.for("@corosync/replica.temporary");

const ADVICE =
  "Name a directory that persists when this program restarts, or pass false for data that is lost when all programs end.";

/**
 * @param open the settings with which the store is open already
 * @throws TypeError if the map would be temporary, although the program has not chosen that
 */
export function checkStorage(cluster: Cluster, options: StoreOptions, open: StoreSettings | undefined): void {
  if (options.storage !== undefined || options.learner || open?.learner) return;
  if (open === undefined ? cluster.stateDirectory : open.storage) return;
  if (cluster.stateDirectory)
    throw new TypeError(
      "storage: an earlier map has opened the store with storage: false, so this map would not be kept in the stateDirectory. Remove that option from the earlier map, or pass it to all maps.",
    );
  if ("storage" in options)
    throw new TypeError(
      `storage: is undefined, perhaps because an environment variable is not set. ${ADVICE}`,
    );
  if (open === undefined && !(cluster as { readonly [IS_TEMPORARY]?: boolean })[IS_TEMPORARY])
    throw new TypeError(`storage: is missing. ${ADVICE}`);
}
