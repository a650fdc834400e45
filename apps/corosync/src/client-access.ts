import type { IdSet } from "@corosync/executive";
import type { Icmap } from "@corosync/icmap";

/**
 * Returns the users or groups that may connect: those from the configuration, and those added to the map at run time,
 * which survive a reload (spec config 7.2).
 */
export function admittedIds(map: Icmap, kind: "uid" | "gid"): IdSet {
  const prefixes = [`uidgid.config.${kind}.`, `uidgid.${kind}.`];
  return { has: (id) => prefixes.some((prefix) => map.number(prefix + id, "u8") === 1) };
}
