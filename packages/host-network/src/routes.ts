import { findLocalAddress, findRunningAddress } from "./addresses.ts";
import { readInterface } from "./interfaces.ts";
import { type Kernel, readTable, SYSTEM_KERNEL } from "./kernel.ts";
import { routesTo } from "./route-table.ts";

/** The flag of a complete ARP entry. */
const ATF_COM = 0x2;

/**
 * Returns true for an IPv6 link-local address (fe80::/10, RFC 4291). Such an address is valid only on the one interface
 * that its zone names.
 */
export function isLinkLocal(address: string): boolean {
  return /^fe[89ab][0-9a-f]:/i.test(address);
}

/**
 * Returns the MTU of the route between two numeric addresses, in bytes and including the IP header, or null if the MTU
 * is unknown. The addresses must not have IPv6 zones.
 *
 * The routing table does not show policy routing rules, which usually choose the interface that has the source address.
 * The result is therefore the smaller of two MTUs: the MTU of the interface that the routing table names, and the MTU
 * of the interface that has the source address. Loopback and dummy interfaces are left out of that comparison. For a
 * link-local or local destination, only the interface that has the source address counts.
 */
export function routeMtuBytes(from: string, to: string, kernel: Kernel = SYSTEM_KERNEL): number | null {
  const read = (name?: string | null) => (name ? readInterface(name, kernel) : null);
  const own = read(findLocalAddress(from, kernel)?.interfaceName);
  if (isLinkLocal(to) || findRunningAddress(to, kernel) !== null) return own?.mtuBytes ?? null;
  const outgoing = read(routesTo(to, kernel)[0]?.interfaceName);
  const mtus = [own, outgoing].flatMap((one) => (one?.isAddressHolder ? [] : (one?.mtuBytes ?? [])));
  return mtus.length === 0 ? null : Math.min(...mtus);
}

/**
 * Returns true if the kernel has sent an ARP request for an IPv4 address on the given interface, and has received no
 * reply.
 */
export function isArpUnanswered(
  address: string,
  interfaceName: string,
  kernel: Kernel = SYSTEM_KERNEL,
): boolean {
  return readTable(kernel, "arp").some(
    ([neighbor, , flags, , , name]) =>
      neighbor === address && name === interfaceName && (Number(flags) & ATF_COM) === 0,
  );
}
