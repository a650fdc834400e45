import { findLocalAddress, findRunningAddress } from "./addresses.ts";
import { readInterface } from "./interfaces.ts";
import { type Kernel, readTable, SYSTEM_KERNEL } from "./kernel.ts";
import { routesTo } from "./route-table.ts";

/** The flag of a complete ARP entry. */
const ATF_COM = 0x2;

/** Whether an address is valid only on one interface, which its zone names: fe80::/10 (RFC 4291). */
export function isLinkLocal(address: string): boolean {
  return /^fe[89ab][0-9a-f]:/i.test(address);
}

/**
 * The MTU of the route between two numeric addresses without zones, including the IP header; null if it is unknown.
 *
 * The routing table does not show policy rules, which usually choose the interface of the source address. So this is
 * the smaller of the two MTUs: that of the table's interface, and that of the source's.
 */
export function routeMtuBytes(from: string, to: string, kernel: Kernel = SYSTEM_KERNEL): number | null {
  const read = (name?: string | null) => (name ? readInterface(name, kernel) : null);
  const own = read(findLocalAddress(from, kernel)?.interfaceName);
  if (isLinkLocal(to) || findRunningAddress(to, kernel) !== null) return own?.mtuBytes ?? null;
  const outgoing = read(routesTo(to, kernel)[0]?.interfaceName);
  const mtus = [own, outgoing].flatMap((one) => (one?.isAddressHolder ? [] : (one?.mtuBytes ?? [])));
  return mtus.length === 0 ? null : Math.min(...mtus);
}

/** Whether the kernel has asked on an interface for the hardware address of an IPv4 neighbor, and has had no answer. */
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
