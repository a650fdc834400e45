import type { Icmap } from "@corosync/icmap";
import { defaultDeviceVotes, defaultExpectedVotes, impliesVoteTracking } from "@corosync/support/defaults";
import { catalogueKey, KEY_CATALOGUE, keyName, sectionOf } from "../catalogue/key-catalogue.ts";
import { ConfigMap, type ReadonlyConfigMap, valueText } from "../config-map.ts";
import { shownValue } from "../findings/secret-lines.ts";
import { ineffectiveKeys } from "../warnings/ineffective-settings.ts";
import type { Configuration, LinkSettings } from "./configuration.ts";
import { effectiveValues } from "./effective-values.ts";
import { votesOfAllNodes } from "./node-keys.ts";
import type { TotemTimers } from "./totem/totem-timers.ts";

/** The sections that describe one host, and the nodelist, which the doctor compares node by node. */
const EXEMPT_SECTIONS = /^(logging|system|resources|uidgid|nodelist)\./;
const LINK_SECTION = "totem.interface";

/** A running node. */
interface RunningNode {
  /** Its map, with the values that programs have written. */
  readonly map: Icmap;
  readonly totem: TotemTimers;
  /** Null for a node that is configured in code. */
  readonly file: Configuration | null;
  /** The file that it started with, and the keys that have changed since then, but wait for a restart. */
  readonly pending?: { readonly started: ReadonlyConfigMap; readonly keys: readonly string[] } | undefined;
}

/**
 * Returns the effective values of the settings that should be the same on all nodes, by cmap key. These are all keys of
 * the catalogue that have an effect and are not exempt. The result contains no secret.
 */
export function sharedSettings(node: RunningNode): Record<string, string> {
  const inForce = keysInForce(node);
  const effective = effectiveValues(inForce);
  const ineffective = ineffectiveKeys(inForce);
  const running = { ...ringValues(node), ...impliedQuorumValues(inForce) };
  return Object.fromEntries(
    comparedKeys(node.file).map((key) => {
      const current = running[key] ?? valueText(node.map, `runtime.config.${key}`);
      const value = current === undefined || ineffective.has(key) ? effective(key) : current;
      return [key, shownValue(key, `${value ?? "not set"}`)];
    }),
  );
}

function comparedKeys(file: Configuration | null): readonly string[] {
  return KEY_CATALOGUE.flatMap(({ path, use, notCompared }) => {
    if (notCompared || EXEMPT_SECTIONS.test(path) || (use !== "used" && use !== "own")) return [];
    // An embedded node sends shorter packets than a daemon on knet by default, and the two work together.
    if (path === "totem.netmtu" && file === null) return [];
    // The default address follows the cluster's name, but only a node that multicasts uses it.
    if (path === `${LINK_SECTION}.mcastaddr` && (!file?.multicast || file.multicast.broadcast)) return [];
    if (sectionOf(path) !== LINK_SECTION) return path;
    return (file?.links ?? []).map((link) => linkKey(link, keyName(path)));
  });
}

function linkKey({ linkNumber }: LinkSettings, name: string): string {
  return `${LINK_SECTION}.${linkNumber}.${name}`;
}

/** Returns the keys of the file, but those of `quorum` from the map, because votequorum follows writes to them. */
function keysInForce({ map, file, pending }: RunningNode): ConfigMap {
  const keys = file?.cmap.copy() ?? new ConfigMap();
  for (const key of keys.keysUnder("quorum.")) keys.delete(key);
  // A node without a file has all its settings in the map.
  const fromMap = file === null ? ["quorum.", "totem.", "nodelist."] : ["quorum."];
  for (const prefix of fromMap) {
    for (const key of map.keys(prefix)) {
      const value = map.get(key);
      const type = catalogueKey(key)?.type;
      // A value of the wrong type has no effect.
      if (value === undefined || (type !== undefined && value.type !== type)) continue;
      keys.set(key, value, file?.cmap.position(key));
    }
  }
  if (pending === undefined) return keys;
  for (const key of pending.keys) {
    const value = pending.started.get(key);
    if (value === undefined) keys.delete(key);
    else keys.set(key, value, pending.started.position(key));
  }
  return keys;
}

/** The values that the ring and its links use, but that have no key under `runtime.config`. */
function ringValues({ totem, file }: RunningNode): Record<string, string | number> {
  const ofLinks = (file?.links ?? []).flatMap((link) => [
    [linkKey(link, "knet_link_priority"), link.knet.priority],
    [linkKey(link, "knet_ping_precision"), link.knet.pingPrecision],
    [linkKey(link, "knet_pong_count"), link.knet.pongCount],
  ]);
  return {
    "totem.failure_timeout": totem.failureTimeoutMs,
    "totem.quarantine_time": totem.quarantineMs,
    "totem.trust_port_unreachable": totem.trustPortUnreachable ? "yes" : "no",
    ...Object.fromEntries(ofLinks),
  };
}

/** The values that votequorum uses for keys whose defaults depend on other keys. */
function impliedQuorumValues(keys: ReadonlyConfigMap): Record<string, number> {
  const values: Record<string, number> = {};
  if (impliesVoteTracking((key) => Boolean(keys.number(key)))) values["quorum.expected_votes_tracking"] = 1;
  if (!keys.string("quorum.device.model")) return values;
  const nodeVotes = votesOfAllNodes(keys);
  const deviceVotes = keys.number("quorum.device.votes") ?? defaultDeviceVotes(nodeVotes);
  values["quorum.device.votes"] = deviceVotes;
  values["quorum.expected_votes"] =
    keys.number("quorum.expected_votes") ?? defaultExpectedVotes(nodeVotes, deviceVotes);
  return values;
}
