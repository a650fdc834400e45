import { nodeKey } from "@corosync/icmap";
import type { ReadonlyConfigMap } from "../../config-map.ts";
import type { ConfigEnvironment } from "../environment.ts";
import { isRingAddress, nodeKeys } from "../node-keys.ts";
import { type IpAddress, mappedIpv4, parseIpAddress } from "./ip-address.ts";

/**
 * The values of `totem.ip_version`: the IP versions to which host names are resolved, in order of preference. For
 * example, `ipv6-4` prefers an IPv6 address and falls back to IPv4.
 */
export type IpVersion = "ipv4" | "ipv6" | "ipv4-6" | "ipv6-4";

/** Returns the addresses for a configured name or numeric address, in the resolver's order. */
export function allAddresses(text: string, environment: ConfigEnvironment): readonly IpAddress[] {
  const numeric = parseIpAddress(text);
  return numeric === null ? environment.resolve(text) : [numeric];
}

/** Whether a text is a host name, rather than a numeric address in any spelling or a mistyped one. */
export function isHostName(text: string): boolean {
  return /^[\w.-]+$/.test(text) && !/^[0-9.]+$/.test(text);
}

/** Returns the address that totem uses for a name or numeric address (spec config 3.3), or null. */
export function resolveAddress(
  text: string,
  version: IpVersion,
  environment: ConfigEnvironment,
): IpAddress | null {
  const answers = allAddresses(text, environment);
  // When asked only for IPv4, the resolver treats an IPv4-mapped IPv6 address as IPv4.
  if (version === "ipv4" && answers[0] !== undefined) {
    const inner = mappedIpv4(answers[0]);
    if (inner !== null) return inner;
  }
  const first = version.startsWith("ipv4") ? "ipv4" : "ipv6";
  const preferred = answers.find(({ family }) => family === first);
  if (preferred !== undefined) return preferred;
  const onlyFirst = version === "ipv4" || version === "ipv6";
  return onlyFirst ? null : (answers[0] ?? null);
}

/** Returns the names that evaluation will look up, so that they can be resolved in advance. */
export function namesToResolve(map: ReadonlyConfigMap): Set<string> {
  const names = new Set<string>();
  const add = (key: string): void => {
    const text = map.string(key);
    if (text !== undefined && parseIpAddress(text) === null) names.add(text);
  };
  for (const { key, position, name } of nodeKeys(map)) {
    if (isRingAddress(name)) add(key);
    // The name of a node is resolved if the node has no address.
    if (name === "name" && map.string(nodeKey(position, "ring0_addr")) === undefined) add(key);
  }
  for (const key of map.keysUnder("totem.interface.")) {
    if (/\.(bindnetaddr|mcastaddr|member\.[0-9]+)$/.test(key)) add(key);
  }
  return names;
}
