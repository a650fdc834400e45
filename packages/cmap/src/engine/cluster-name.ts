import type { ServiceHost } from "@corosync/engine";
import type { IcmapValue } from "@corosync/icmap";
import { stringBytes, stringValue, textOf } from "@corosync/icmap/internal";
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
  const [theirs, ours] = [nameOf(item?.value), nameOf(host.map.get(KEY))];
  // Names that are not UTF-8 can differ although they decode to the same text.
  if (item === undefined || stringBytes(theirs).join() === stringBytes(ours).join()) {
    host.map.delete(key);
    return;
  }
  const shown = textOf(theirs).slice(0, SHOWN_MAX_CHARACTERS).toWellFormed();
  host.map.setString(key, shown);
  const text = `Node ${nodeId} has the cluster name ${JSON.stringify(shown)}, and this node has ${JSON.stringify(textOf(ours))}: do they belong to the same cluster?`;
  host.logRarely("warning", `cluster name ${nodeId}`, text);
}

function nameOf(value: IcmapValue | null | undefined): IcmapValue {
  return value?.type === "str" ? value : stringValue("");
}
