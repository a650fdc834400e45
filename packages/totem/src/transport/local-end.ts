import { isIPv6 } from "node:net";
import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";

/** The local address that a transport is bound to, in the forms that sockets need. */
export interface LocalEnd {
  readonly type: "udp4" | "udp6";
  /** The numeric address. A link-local IPv6 address includes its zone. */
  readonly address: string;
  /** Selects the interface for multicast: by address for IPv4, by zone for IPv6. */
  readonly multicastInterface: string;
  /** Adds this end's zone to a link-local IPv6 destination. Other addresses are returned unchanged. */
  zoned(address: string): string;
}

/** @param interfaces the machine's interfaces, as `networkInterfaces` of node:os returns them */
export function localEnd(
  address: string,
  interfaces: NodeJS.Dict<NetworkInterfaceInfo[]> = networkInterfaces(),
): LocalEnd {
  if (!isIPv6(address)) {
    return { type: "udp4", address, multicastInterface: address, zoned: (other) => other };
  }
  const bare = withoutZone(address);
  const owner = Object.entries(interfaces).find(([, addresses]) =>
    addresses?.some((candidate) => candidate.address === bare),
  );
  const zone = owner === undefined ? "" : `%${owner[0]}`;
  const zoned = (other: string): string =>
    hasLinkScope(other) && !other.includes("%") ? other + zone : other;
  return { type: "udp6", address: zoned(address), multicastInterface: `::${zone}`, zoned };
}

/** Removes the zone that the kernel adds to link-local addresses, so that they match the configuration. */
export function withoutZone(address: string): string {
  const end = address.indexOf("%");
  return end < 0 ? address : address.slice(0, end);
}

/** fe80::/10, and groups of interface-local and link-local scope (RFC 4291). */
function hasLinkScope(address: string): boolean {
  return /^(fe[89ab][0-9a-f]|ff[0-9a-f][12]):/i.test(address);
}
