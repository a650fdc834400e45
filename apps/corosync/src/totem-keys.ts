import { storeConfiguration, volatileTotem } from "@corosync/config";
import type { Icmap } from "@corosync/icmap";
import type { TotemConfig } from "@corosync/totem";
import { sectionKeys } from "./node-map.ts";

const SECTION = "totem.";
const RELOADING = "config.reload_in_progress";

/** The parts of a ring that change with the keys of `totem`. */
export interface ChangingRing {
  /** The number of members to assume when there is no nodelist. */
  readonly memberCount: number;
  /** Whether the transport is knet, which allows longer packets. */
  readonly knet: boolean;
  reconfigure(config: TotemConfig): void;
  log(level: "error", text: string): void;
}

/**
 * Applies run-time changes of `totem.*` to the ring (spec config 7.2), except during a reload, which applies them
 * itself. Values that are out of range are logged and ignored, whereas C uses them anyway.
 */
export function followTotemKeys(map: Icmap, ring: ChangingRing): void {
  const all = { add: true, modify: true, delete: true, prefix: true };
  map.track(SECTION, all, (change) => {
    if (map.number(RELOADING, "u8") === 1) return;
    const { totem, published, fault } = volatileTotem(
      sectionKeys(map, SECTION, change),
      memberCount(map, ring),
      ring.knet,
    );
    if (fault !== null) {
      ring.log("error", fault);
      return;
    }
    storeConfiguration(map, published);
    ring.reconfigure(totem);
  });
}

function memberCount(map: Icmap, ring: ChangingRing): number {
  let count = 0;
  for (const key of map.keys("nodelist.node.")) if (key.endsWith(".ring0_addr")) count++;
  return count === 0 ? ring.memberCount : count;
}
