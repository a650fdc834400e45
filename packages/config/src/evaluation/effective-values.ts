import { nodeKey } from "@corosync/icmap";
import { stringBytes } from "@corosync/icmap/internal";
import { LINK_DEFAULTS, QUORUM_DEFAULTS } from "@corosync/support/defaults";
import { catalogueKey, filePath, keyName } from "../catalogue/key-catalogue.ts";
import { SWITCH } from "../catalogue/other-keys.ts";
import { differingKeys, type ReadonlyConfigMap, valueText } from "../config-map.ts";
import { ineffectiveSettings } from "../warnings/ineffective-settings.ts";
import { unusedKeys } from "../warnings/unused-keys.ts";
import { nodePositions, ringKeys } from "./node-keys.ts";
import { cipherSuite } from "./totem/crypto-settings.ts";
import { automaticMulticastAddress } from "./totem/interface-links.ts";
import { ipVersion, UNSET } from "./totem/totem-draft.ts";
import { pingTimers, readTotemTimers } from "./totem/totem-timers.ts";
import { isWithoutNodelist, transportOf } from "./totem/without-nodelist.ts";

/** `--explain` can call these ineffective although they differ from their absence, as rrp_mode does for DLM. */
const ALWAYS_COMPARED = /^nodelist\.|\.logger_subsys\.|\.(auto_tie_breaker_node|expected_votes|rrp_mode)$/;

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
  const map = file.copy();
  // With every transport, broadcast doubles the distance between the default ports of the links.
  const movesPorts = (key: string) =>
    keyName(key) === "broadcast" && ringKeys(file).length > ringKeys(file, 0).length;
  for (const { key, position } of [...unusedKeys(file), ...ineffectiveSettings(file)])
    if (position === file.position(key) && !ALWAYS_COMPARED.test(key) && !movesPorts(key)) map.delete(key);
  const transport = transportOf(map);
  const timers = readTotemTimers(map, ringKeys(map, 0).length, transport === "knet");
  const family = ipVersion(map, transport, isWithoutNodelist(map));
  const { secauth, cipher, hash } = cipherSuite(map);
  const votes = nodePositions(map).reduce(
    (sum, at) => sum + (map.number(nodeKey(at, "quorum_votes")) ?? QUORUM_DEFAULTS.votes),
    0,
  );
  const name = map.get("totem.cluster_name");

  return (key) => {
    const written = valueText(map, `runtime.config.${key}`) ?? valueText(map, key);
    const link = Number(key.split(".")[2]);
    const ofLink = (setting: string) => map.number(`totem.interface.${link}.knet_${setting}`) ?? UNSET;
    const isBroadcast = (one: string) => one.endsWith(".broadcast") && one < key && map.string(one) === "yes";
    const pings = pingTimers(
      {
        pongCount: ofLink("pong_count"),
        pingTimeoutMs: ofLink("ping_timeout"),
        pingIntervalMs: ofLink("ping_interval"),
      },
      timers.tokenTimeoutMs,
    );
    const derived: Record<string, () => unknown> = {
      "totem.transport": () => transport,
      "totem.ip_version": () => family,
      "totem.netmtu": () => timers.netMtuBytes,
      "totem.secauth": () => secauth,
      "totem.crypto_cipher": () => cipher,
      "totem.crypto_hash": () => hash,
      "totem.keyfile": () => (map.get("totem.key") ? "none, because the key is inline" : written),
      "totem.nodeid": () => isWithoutNodelist(map) && written,
      "totem.interface.bindnetaddr": () => ringKeys(map, link).length > 0 || written,
      "totem.interface.mcastport": () =>
        written ?? LINK_DEFAULTS.mcastport + link * (map.keys().some(isBroadcast) ? 2 : 1),
      "totem.interface.mcastaddr": () =>
        written ??
        (name &&
          automaticMulticastAddress(stringBytes(name), link, family === "ipv6" ? family : "ipv4").text),
      "totem.interface.knet_ping_interval": () => pings.pingIntervalMs,
      "totem.interface.knet_ping_timeout": () => pings.pingTimeoutMs,
      "quorum.wait_for_all": () => written ?? map.number("quorum.two_node") ?? 0,
      "quorum.expected_votes": () => written ?? (map.get("quorum.device.model") ? undefined : votes),
      "quorum.auto_tie_breaker_node": () =>
        map.number("quorum.auto_tie_breaker") ? written : QUORUM_DEFAULTS.auto_tie_breaker_node,
      "resources.watchdog_device": () => written ?? "off",
      "system.qb_ipc_type": () => "shm",
    };
    const entry = catalogueKey(filePath(key));
    if (entry === undefined) return written;
    const isInherited = key.startsWith("logging.logger_subsys.") && keyName(key) !== "debug";
    const inherited = isInherited ? map.string(`logging.${keyName(key)}`) : undefined;
    const value = derived[entry.path]?.() ?? written ?? inherited ?? entry.fallback;
    return entry.choices === SWITCH ? String(value === "yes" || value === "on") : value?.toString();
  };
}
