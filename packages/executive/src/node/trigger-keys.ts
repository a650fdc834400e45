import type { Icmap } from "@corosync/icmap";

/** The actions that writes to the trigger keys set off. */
export interface MapTriggers {
  dumpFlightData(): void;
  /** Forces a new ring to form. */
  forceGather(): void;
  log(level: "error", text: string): void;
}

export const DUMP_FLIGHT_DATA = "runtime.blackbox.dump_flight_data";
/** No service of C has a state to dump, so there is nothing to do (spec config 9.7). */
const DUMP_STATE = "runtime.blackbox.dump_state";
const FORCE_GATHER = "runtime.force_gather";

/** Creates the keys that trigger an action when they are written (spec config 7.2). */
export function watchTriggers(map: Icmap, triggers: MapTriggers): void {
  for (const key of [DUMP_FLIGHT_DATA, DUMP_STATE, FORCE_GATHER]) map.setString(key, "no");
  const all = { add: true, modify: true, delete: true };
  map.track(DUMP_FLIGHT_DATA, all, () => triggers.dumpFlightData());
  map.track(FORCE_GATHER, all, ({ event, key }) => {
    // A key that is being deleted is still in the map, and resetting it would keep it there.
    if (event === "delete" || map.string(key) === "no") return;
    map.setString(key, "no");
    triggers.log("error", "Forming a new ring on request, because runtime.force_gather was set");
    triggers.forceGather();
  });
}
