import { type Kernel, readTable, SYSTEM_KERNEL } from "./kernel.ts";
import { addressOfHex, familyOf, type Prefix, prefixBitsOf } from "./prefix.ts";
import { routesTo } from "./route-table.ts";

const IFA_F_OPTIMISTIC = 0x04;
const IFA_F_TENTATIVE = 0x40;
const IPV4_BITS = 32;

/** An IP address of this machine, with the prefix of its network. */
export interface LocalAddress extends Prefix {
  /**
   * The name of the network interface that has the address. For an alias such as `eth0:1`, this is `eth0`.
   *
   * Null for an IPv4 address whose interface is not running and has no route to the address's network, as when the
   * interface is disabled. The prefix length is then unknown too, and `prefixBits` is 32.
   */
  readonly interfaceName: string | null;
  /** True if the address belongs to a loopback interface. */
  readonly isOnLoopback: boolean;
}

/**
 * Returns all IP addresses of this machine. Unlike `os.networkInterfaces`, the result includes interfaces that are
 * disabled or have no carrier. The addresses of running interfaces come first.
 * @example
 * ```ts
 * import { localAddresses } from "@corosync/host-network";
 *
 * for (const { address, prefixBits, interfaceName } of localAddresses())
 *   console.log(`${address}/${prefixBits} on ${interfaceName}`);
 * ```
 */
export function localAddresses(kernel = SYSTEM_KERNEL): readonly LocalAddress[] {
  const running = runningAddresses(kernel);
  const idle = ipv6Addresses(kernel).filter(
    ({ address, interfaceName }) =>
      !running.some((one) => one.address === address && one.interfaceName === interfaceName),
  );
  const idleIpv4 = ipv4Addresses(kernel).filter((address) => !running.some((one) => one.address === address));
  return [
    ...running,
    ...idleIpv4.map((address) => idleIpv4Address(address, kernel)),
    ...idle.map(({ local }) => local),
  ];
}

/**
 * Returns the interface and prefix of one of this machine's IP addresses. This function reads only as many of the
 * kernel's tables as it needs.
 * @param address a numeric address in canonical form, without an IPv6 zone
 * @returns null if this machine does not have the address
 */
export function findLocalAddress(address: string, kernel = SYSTEM_KERNEL): LocalAddress | null {
  const isWanted = (one: { readonly address: string }) => one.address === address;
  if (familyOf(address) === "ipv6")
    return ipv6Addresses(kernel).find(isWanted)?.local ?? findRunningAddress(address, kernel);
  return (
    findRunningAddress(address, kernel) ??
    (ipv4Addresses(kernel).includes(address) ? idleIpv4Address(address, kernel) : null)
  );
}

/** Like `findLocalAddress`, but only on running interfaces, for which no routing table has to be read. */
export function findRunningAddress(address: string, kernel: Kernel): LocalAddress | null {
  const running = runningAddresses(kernel);
  // All of 127.0.0.0/8 belongs to the loopback interface, although it lists only one address.
  const loopback = address.startsWith("127.")
    ? running.find((one) => one.address === "127.0.0.1")
    : undefined;
  return running.find((one) => one.address === address) ?? (loopback && { ...loopback, address }) ?? null;
}

/**
 * Returns true if this machine has the given IPv6 address, but cannot bind to it yet because duplicate address
 * detection has not finished. The detection takes a second or two, and does not begin before the interface has a
 * carrier (RFC 4862 section 5.4).
 */
export function isTentative(address: string, kernel = SYSTEM_KERNEL): boolean {
  return ipv6Addresses(kernel).some(
    (one) =>
      one.address === address && (one.flags & (IFA_F_TENTATIVE | IFA_F_OPTIMISTIC)) === IFA_F_TENTATIVE,
  );
}

function runningAddresses(kernel: Kernel): readonly LocalAddress[] {
  return Object.entries(kernel.runningInterfaces()).flatMap(([label, addresses = []]) =>
    addresses.map(({ address, netmask, internal }) => ({
      address,
      prefixBits: prefixBitsOf(netmask),
      interfaceName: label.replace(/:.*/, ""),
      isOnLoopback: internal,
    })),
  );
}

/**
 * In the order of the interfaces' indexes, as from getifaddrs(3). A VLAN has the link-local address of its parent, and
 * the file lists the newest copy first, which would move the sockets of a running node to every new VLAN.
 */
function ipv6Addresses(kernel: Kernel) {
  const indexOf = (row: readonly string[]) => Number.parseInt(row[1]!, 16);
  const rows = readTable(kernel, "if_inet6").toSorted((a, b) => indexOf(a) - indexOf(b));
  return rows.map(([hex, , bits, , flags, interfaceName = ""]) => {
    const address = addressOfHex(hex!);
    const prefixBits = Number.parseInt(bits!, 16);
    const local: LocalAddress = { address, prefixBits, interfaceName, isOnLoopback: interfaceName === "lo" };
    return { address, interfaceName, flags: Number.parseInt(flags!, 16), local };
  });
}

/** No file lists the IPv4 addresses, but each has a local route. */
function ipv4Addresses(kernel: Kernel): readonly string[] {
  const leaves = kernel.read("/proc/net/fib_trie")?.split("|-- ") ?? [];
  const local = leaves.filter((leaf) => leaf.includes("/32 host LOCAL")).map((leaf) => leaf.split("\n")[0]!);
  return [...new Set(local)];
}

/** The route to an address's network names its interface, and stays when the carrier is lost. */
function idleIpv4Address(address: string, kernel: Kernel): LocalAddress {
  const running = runningAddresses(kernel);
  const network = routesTo(address, kernel).find(
    ({ hasGateway, interfaceName, prefixBits }) =>
      !hasGateway &&
      prefixBits > 0 &&
      interfaceName !== null &&
      !running.some((one) => one.interfaceName === interfaceName),
  );
  const { interfaceName = null, prefixBits = IPV4_BITS } = network ?? {};
  return { address, prefixBits, interfaceName, isOnLoopback: false };
}
