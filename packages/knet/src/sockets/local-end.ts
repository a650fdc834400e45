import { readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";

const USUAL_MTU_BYTES = 1500;

/** The local address that a socket is bound to, in the forms that sockets need. */
export interface LocalEnd {
  /** The numeric address. A link-local IPv6 address includes its zone. */
  readonly address: string;
  /** Selects the interface for multicast: by address for IPv4, by zone for IPv6. */
  readonly multicastInterface: string;
  /** Adds this end's zone to a link-local IPv6 destination. Other addresses are returned unchanged. */
  zoned(address: string): string;
}

/** @param interfaces the machine's interfaces, as `networkInterfaces` of node:os returns them */
export function localEnd(address: string, interfaces?: NodeJS.Dict<NetworkInterfaceInfo[]>): LocalEnd {
  if (!isIPv6(address)) {
    return { address, multicastInterface: address, zoned: (other) => other };
  }
  const name = interfaceName(withoutZone(address), interfaces ?? networkInterfaces());
  const zone = name === null ? "" : `%${name}`;
  const zoned = (other: string): string =>
    hasLinkScope(other) && !other.includes("%") ? other + zone : other;
  return { address: zoned(address), multicastInterface: `::${zone}`, zoned };
}

/** Returns the MTU of the interface that has this address, including the IP header. */
export function interfaceMtuBytes(address: string): number {
  try {
    const name = interfaceName(address, networkInterfaces());
    if (name === null) return USUAL_MTU_BYTES;
    // An alias such as eth0:1 has the MTU of its device.
    const [device] = name.split(":");
    return Number(readFileSync(`/sys/class/net/${device}/mtu`, "latin1")) || USUAL_MTU_BYTES;
  } catch {
    return USUAL_MTU_BYTES;
  }
}

function interfaceName(address: string, interfaces: NodeJS.Dict<NetworkInterfaceInfo[]>): string | null {
  for (const [name, addresses] of Object.entries(interfaces)) {
    if (addresses?.some((candidate) => candidate.address === address)) return name;
  }
  // All of 127.0.0.0/8 belongs to the loopback interface, although it lists only one address.
  return address.startsWith("127.") ? "lo" : null;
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
