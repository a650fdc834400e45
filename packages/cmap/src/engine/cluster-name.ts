import { textOf } from "@corosync/icmap/internal";
import type { ServiceHost } from "@corosync/service";
import type { MapItem } from "../protocol/ring-messages.ts";

const KEY = "totem.cluster_name";
/** Longer names are cut off in the map and in the log. */
const SHOWN_MAX_CHARACTERS = 255;

/** Returns the item that announces this node's cluster name. C Corosync ignores the item, and sends none. */
export function clusterNameItem({ map }: ServiceHost): MapItem {
  return { key: KEY, value: map.get(KEY) ?? null };
}

/**
 * Warns if a node reports a different cluster name, and stores that name in the map. The key exists only while the
 * names differ, so that a healthy node has the same keys as a C node.
 */
export function compareClusterName(host: ServiceHost, nodeId: number, items: readonly MapItem[]): void {
  const key = `runtime.members.${nodeId}.other_cluster_name`;
  const item = items.find((one) => one.key === KEY);
  const theirs = item?.value?.type === "str" ? textOf(item.value) : "";
  const ours = host.map.string(KEY) ?? "";
  if (item === undefined || theirs === ours) {
    host.map.delete(key);
    return;
  }
  const shown = theirs.slice(0, SHOWN_MAX_CHARACTERS);
  host.map.setString(key, shown);
  const text = `Node ${nodeId} has the cluster name ${JSON.stringify(shown)}, and this node has ${JSON.stringify(ours)}: do they belong to the same cluster?`;
  host.logRarely("warning", `cluster name ${nodeId}`, text);
}
