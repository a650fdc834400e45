import { QUARANTINES_KEY, type StatisticsMap } from "@corosync/cmap/internal";
import { stringValue } from "@corosync/icmap/internal";
import type { TotemConfig } from "@corosync/totem";
import type { TotemDriver } from "@corosync/totem/internal";
import { quarantineReports } from "@corosync/virtual-synchrony/internal";

/** Shows a node's current quarantines in the stats map, unless they are shown already. */
export function showQuarantines(
  statistics: StatisticsMap,
  node: { readonly ring: TotemDriver; readonly ringConfig: TotemConfig },
): void {
  if (statistics.shape(QUARANTINES_KEY) !== undefined) return;
  const reports = () => quarantineReports(node.ring.totem.separations, node.ringConfig.quarantineMs);
  statistics.add(QUARANTINES_KEY, { type: "str", read: () => stringValue(JSON.stringify(reports())) });
}
