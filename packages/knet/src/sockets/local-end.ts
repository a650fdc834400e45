import { isIPv6 } from "node:net";
import { findLocalAddress } from "@corosync/host-network";

/** The local address that a socket is bound to, in the forms that sockets need. */
export interface LocalEnd {
  /** The numeric address. A link-local IPv6 address includes its zone. */
  readonly address: string;
  /** Selects the interface for multicast: by address for IPv4, by zone for IPv6. */
  readonly multicastInterface: string;
  /** Adds this end's zone to a link-local IPv6 destination. Other addresses are returned unchanged. */
  zoned(address: string): string;
}

/** @param find finds the interface of an address of this machine */
export function localEnd(
  address: string,
  find: (address: string) => { readonly interfaceName: string | null } | null = findLocalAddress,
): LocalEnd {
  if (!isIPv6(address)) {
    return { address, multicastInterface: address, zoned: (other) => other };
  }
  const name = find(withoutZone(address))?.interfaceName ?? null;
  const zone = name === null ? "" : `%${name}`;
  const zoned = (other: string): string =>
    hasLinkScope(other) && !other.includes("%") ? other + zone : other;
  return { address: zoned(address), multicastInterface: `::${zone}`, zoned };
}

/** Removes the zone that the kernel adds to link-local addresses, so that they match the configuration. */
export function withoutZone(address: string): string {
  const end = address.indexOf("%");
  return end < 0 ? address : address.slice(0, end);
}

/** fe80::/10, and groups of interface-local and link-local scope (RFC 4291). */
export function hasLinkScope(address: string): boolean {
  return /^(fe[89ab][0-9a-f]|ff[0-9a-f][12]):/i.test(address);
}
