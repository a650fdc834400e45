import { stringBytes } from "@corosync/icmap/internal";
import { QUORUM_DEFAULTS } from "@corosync/support/defaults";
import { catalogueKey, filePath, keyName } from "../catalogue/key-catalogue.ts";
import { SWITCH } from "../catalogue/other-keys.ts";
import { type ConfigMap, differingKeys, type ReadonlyConfigMap, valueText } from "../config-map.ts";
import { ineffectiveKeys } from "../warnings/ineffective-settings.ts";
import { unusedKeys } from "../warnings/unused-keys.ts";
import type { IpVersion } from "./addresses/name-resolution.ts";
import { ringKeys, votesOfAllNodes } from "./node-keys.ts";
import { cipherSuite } from "./totem/crypto-settings.ts";
import { automaticMulticastAddress, defaultPort } from "./totem/interface-links.ts";
import { ipVersion, UNSET } from "./totem/totem-draft.ts";
import { type PingTimers, pingTimers, readTotemTimers } from "./totem/totem-timers.ts";
import { isWithoutNodelist, transportOf } from "./totem/without-nodelist.ts";

/**
 * Keys that can matter even where a warning says that they have no effect. For example, the ring ignores `rrp_mode`, but
 * DLM reads it.
 */
const ALWAYS_COMPARED = /^nodelist\.|\.logger_subsys\.|\.(auto_tie_breaker_node|expected_votes|rrp_mode)$/;
/** The value of a key that the nodelist overrides, whatever the file says. */
const FROM_NODELIST = "from the nodelist";

/**
 * Computes the value of a key from other keys. If it returns undefined, the written value or the catalogue's default
 * applies.
 * @param key the name in cmap, which for a key of a link includes the link's number
 */
type Derivation = (written: string | undefined, key: string) => string | number | boolean | undefined;

/** Returns the keys whose lines differ between two files in a way that has an effect. */
export function changedKeys(before: ReadonlyConfigMap, after: ReadonlyConfigMap): readonly string[] {
  const [old, next] = [effectiveValues(before), effectiveValues(after)];
  const isWritten = (key: string) => before.position(key) !== undefined || after.position(key) !== undefined;
  return differingKeys(before, after).filter((key) => isWritten(key) && old(key) !== next(key));
}

/**
 * Returns a function that tells what a file means for a key: its value, or its default if it is absent or has no
 * effect. A default that only the host knows is given by its description.
 */
export function effectiveValues(file: ReadonlyConfigMap): (key: string) => string | undefined {
  const map = withoutIneffectiveKeys(file);
  const derived = derivations(map);
  return (key) => {
    // `derivations` has published the timers under `runtime.config`, with their defaults applied.
    const written = valueText(map, `runtime.config.${key}`) ?? valueText(map, key);
    const entry = catalogueKey(filePath(key));
    if (entry === undefined) return written;
    // A subsystem inherits the top-level log settings, except for debug.
    const isInherited = key.startsWith("logging.logger_subsys.") && keyName(key) !== "debug";
    const inherited = isInherited ? map.string(`logging.${keyName(key)}`) : undefined;
    const value = derived[entry.path]?.(written, key) ?? written ?? inherited ?? entry.fallback;
    // A switch has two spellings of each value, which must compare as equal.
    return entry.choices === SWITCH ? String(value === "yes" || value === "on") : value?.toString();
  };
}

function withoutIneffectiveKeys(file: ReadonlyConfigMap): ConfigMap {
  const map = file.copy();
  // With every transport, broadcast doubles the distance between the default ports of the links.
  const movesPorts = (key: string) =>
    keyName(key) === "broadcast" && ringKeys(file).length > ringKeys(file, 0).length;
  for (const key of [...unusedKeys(file).map((unused) => unused.key), ...ineffectiveKeys(file)])
    if (!ALWAYS_COMPARED.test(key) && !movesPorts(key)) map.delete(key);
  return map;
}

/**
 * Returns the derivations by the paths of their keys in the catalogue.
 * @param map receives the timers of the ring, under `runtime.config`
 */
function derivations(map: ConfigMap): Readonly<Record<string, Derivation>> {
  const transport = transportOf(map);
  const timers = readTotemTimers(map, ringKeys(map, 0).length, transport === "knet");
  const version = ipVersion(map, transport, isWithoutNodelist(map));
  const { secauth, cipher, hash } = cipherSuite(map);
  const pings = (key: string) => linkPingTimers(map, linkOf(key), timers.tokenTimeoutMs);
  return {
    "totem.transport": () => transport,
    "totem.ip_version": () => version,
    "totem.netmtu": () => timers.netMtuBytes,
    "totem.secauth": () => secauth,
    "totem.crypto_cipher": () => cipher,
    "totem.crypto_hash": () => hash,
    "totem.keyfile": (written) => (map.get("totem.key") ? "none, because the key is inline" : written),
    "totem.nodeid": (written) => (isWithoutNodelist(map) ? written : FROM_NODELIST),
    "totem.interface.bindnetaddr": (written, key) =>
      ringKeys(map, linkOf(key)).length > 0 ? FROM_NODELIST : written,
    "totem.interface.mcastport": (written, key) =>
      written ?? defaultPort(linkOf(key), hasBroadcastBefore(map, key)),
    "totem.interface.mcastaddr": (written, key) => written ?? multicastAddress(map, linkOf(key), version),
    "totem.interface.knet_ping_interval": (_, key) => pings(key).pingIntervalMs,
    "totem.interface.knet_ping_timeout": (_, key) => pings(key).pingTimeoutMs,
    "quorum.wait_for_all": (written) => written ?? map.number("quorum.two_node") ?? 0,
    "quorum.expected_votes": (written) =>
      written ?? (map.get("quorum.device.model") ? undefined : votesOfAllNodes(map)),
    "quorum.auto_tie_breaker_node": (written) =>
      map.number("quorum.auto_tie_breaker") ? written : QUORUM_DEFAULTS.auto_tie_breaker_node,
    "resources.watchdog_device": (written) => written ?? "off",
    // Clients are served over shared memory, whatever the file says.
    "system.qb_ipc_type": () => "shm",
  };
}

/** Returns the N of `totem.interface.N.NAME`. */
function linkOf(key: string): number {
  return Number(key.split(".")[2]);
}

/** Links are read in the order of their keys, and `broadcast` applies to all that follow. */
function hasBroadcastBefore(map: ReadonlyConfigMap, key: string): boolean {
  return map
    .keys()
    .some((other) => other.endsWith(".broadcast") && other < key && map.string(other) === "yes");
}

function multicastAddress(map: ReadonlyConfigMap, link: number, version: IpVersion): string | undefined {
  const clusterName = map.get("totem.cluster_name");
  if (clusterName === undefined) return undefined;
  return automaticMulticastAddress(stringBytes(clusterName), link, version === "ipv6" ? "ipv6" : "ipv4").text;
}

function linkPingTimers(map: ReadonlyConfigMap, link: number, tokenTimeoutMs: number): PingTimers {
  const setting = (name: string) => map.number(`totem.interface.${link}.${name}`) ?? UNSET;
  const configured = {
    pongCount: setting("knet_pong_count"),
    pingTimeoutMs: setting("knet_ping_timeout"),
    pingIntervalMs: setting("knet_ping_interval"),
  };
  return pingTimers(configured, tokenTimeoutMs);
}
