import { readFile } from "node:fs/promises";
import { type Kernel, readTable, SYSTEM_KERNEL } from "./kernel.ts";

const IFF_UP = 0x1;
const IFF_LOOPBACK = 0x8;
const IFF_POINTOPOINT = 0x10;
const IFF_NOARP = 0x80;
/** The value of `rp_filter` that RFC 3704 calls strict mode. */
const STRICT = 1;

/** A network device of this machine. */
export interface NetworkInterface {
  /** The name of the interface, such as `eth0`. */
  readonly name: string;
  /**
   * The kernel's index of the interface, which changes if the interface is deleted and created again. Null if the
   * system does not report it.
   */
  readonly index: number | null;
  /**
   * The state of the interface. `disabled` means that an administrator has set the interface down. `no-carrier` means
   * that the interface is enabled, but its cable or peer is missing.
   */
  readonly state: "up" | "no-carrier" | "disabled";
  /** The MTU of the interface in bytes, including the IP header. Null if the system does not report it. */
  readonly mtuBytes: number | null;
  /**
   * True for a loopback or dummy interface. Such an interface only holds addresses; packets from those addresses leave
   * the machine through other interfaces.
   */
  readonly isAddressHolder: boolean;
}

/**
 * Reads the current state of a network interface, or returns null if there is no interface of that name. On a system
 * without `/sys`, such as one that is not Linux, only running interfaces are found.
 */
export function readInterface(name: string, kernel = SYSTEM_KERNEL): NetworkInterface | null {
  const attribute = (file: string) => kernel.read(`/sys/class/net/${name}/${file}`)?.trim();
  const flags = Number(attribute("flags"));
  if (Number.isNaN(flags)) {
    const [first] = kernel.runningInterfaces()[name] ?? [];
    if (first === undefined) return null;
    return { name, index: null, state: "up", mtuBytes: null, isAddressHolder: first.internal };
  }
  // Drivers that do not report a carrier, such as that of the loopback device, stay in the state "unknown".
  const isRunning = ["up", "unknown"].includes(attribute("operstate") ?? "unknown");
  return {
    name,
    index: Number(attribute("ifindex")) || null,
    state: (flags & IFF_UP) === 0 ? "disabled" : isRunning ? "up" : "no-carrier",
    mtuBytes: Number(attribute("mtu")) || null,
    isAddressHolder: (flags & IFF_LOOPBACK) !== 0 || (flags & (IFF_NOARP | IFF_POINTOPOINT)) === IFF_NOARP,
  };
}

/** Returns all network interfaces of this machine, including interfaces that have no address. */
export function listInterfaces(kernel = SYSTEM_KERNEL): readonly NetworkInterface[] {
  const listed = readTable(kernel, "dev").flatMap(([first]) => (first?.includes(":") ? first : []));
  const names = [...listed, ...Object.keys(kernel.runningInterfaces())].map((name) =>
    name.replace(/:.*/, ""),
  );
  return [...new Set(names)].flatMap((name) => readInterface(name, kernel) ?? []);
}

/**
 * Returns true if an interface uses strict reverse path filtering (`rp_filter`, RFC 3704). The interface then drops an
 * incoming IPv4 packet if a reply would leave through a different interface.
 */
export function hasStrictReversePath(name: string, kernel: Kernel = SYSTEM_KERNEL): boolean {
  const setting = (scope: string) => Number(kernel.read(`/proc/sys/net/ipv4/conf/${scope}/rp_filter`));
  return Math.max(setting("all"), setting(name)) === STRICT;
}

/**
 * Returns the error and traffic counters of a network interface, which count from the creation of the interface. A
 * counter that the system does not report is 0.
 */
export function readFaultCounts(
  name: string,
  kernel: Kernel = SYSTEM_KERNEL,
): {
  /**
   * The number of packets that arrived damaged, that the interface had no room to receive, or that it failed to send.
   */
  readonly packetErrors: number;
  /** The number of times that the interface has regained its carrier after losing it. */
  readonly carrierLosses: number;
  /**
   * The number of packets that the interface has sent. If a device hangs, it reports no errors, but this counter stops
   * increasing.
   */
  readonly sentPackets: number;
} {
  const count = (file: string) => Number(kernel.read(`/sys/class/net/${name}/${file}`)) || 0;
  // `rx_dropped` is left out, because it counts the packets of unknown protocols too.
  return {
    packetErrors:
      count("statistics/rx_errors") + count("statistics/rx_missed_errors") + count("statistics/tx_errors"),
    carrierLosses: Math.max(0, count("carrier_up_count") - 1),
    sentPackets: count("statistics/tx_packets"),
  };
}

/**
 * Resolves with the number of times that a network interface has lost its carrier, or with null if there is no such
 * interface or no `/sys`.
 */
export async function readCarrierDownCount(name: string): Promise<number | null> {
  return readFile(`/sys/class/net/${name}/carrier_down_count`, "latin1").then(Number, () => null);
}
