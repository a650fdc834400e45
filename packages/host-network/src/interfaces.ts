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
  /** The kernel's name, such as `eth0`. */
  readonly name: string;
  /** The kernel's number, which changes when the device is created again. Null where it is not shown. */
  readonly index: number | null;
  /** `disabled` is the administrator's choice. With `no-carrier` it is enabled, but its cable or peer is missing. */
  readonly state: "up" | "no-carrier" | "disabled";
  /** Includes the IP header. Null where it is not shown. */
  readonly mtuBytes: number | null;
  /** Whether it is a loopback or dummy device: it holds addresses, whose packets leave by other interfaces. */
  readonly isAddressHolder: boolean;
}

/**
 * Reads the current state of a device, or returns null if there is none of that name. Without `/sys`, as outside Linux,
 * only running devices are found.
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

/** All devices, with or without addresses. */
export function listInterfaces(kernel = SYSTEM_KERNEL): readonly NetworkInterface[] {
  const listed = readTable(kernel, "dev").flatMap(([first]) => (first?.includes(":") ? first : []));
  const names = [...listed, ...Object.keys(kernel.runningInterfaces())].map((name) =>
    name.replace(/:.*/, ""),
  );
  return [...new Set(names)].flatMap((name) => readInterface(name, kernel) ?? []);
}

/** Whether a device drops the IPv4 packets whose answers would leave by another device (`rp_filter`, RFC 3704). */
export function hasStrictReversePath(name: string, kernel: Kernel = SYSTEM_KERNEL): boolean {
  const setting = (scope: string) => Number(kernel.read(`/proc/sys/net/ipv4/conf/${scope}/rp_filter`));
  return Math.max(setting("all"), setting(name)) === STRICT;
}

/** What a device has counted since it was created; 0 where it is not shown. */
export function readFaultCounts(
  name: string,
  kernel: Kernel = SYSTEM_KERNEL,
): {
  /** The packets that were damaged, that it had no room for, or that it failed to send. */
  readonly packetErrors: number;
  /** How often the carrier has returned after a loss. */
  readonly carrierLosses: number;
  /** The packets that it has sent. A device that hangs counts no errors, but this stands still. */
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

/** Resolves with how often a device has lost its carrier, or with null if there is no such device or no `/sys`. */
export async function readCarrierDownCount(name: string): Promise<number | null> {
  return readFile(`/sys/class/net/${name}/carrier_down_count`, "latin1").then(Number, () => null);
}
