/**
 * The things that only netlink reveals, and so only the program `ip` can tell. These functions are for tools: to
 * start a program would block the ring's thread.
 */
import { execFile } from "node:child_process";
import { findLocalAddress, type LocalAddress, localAddresses } from "./addresses.ts";
import { isLinkLocal } from "./routes.ts";

const LIMIT_MS = 3000;
/** How `ip route get` reports no route, and routes of the types unreachable, prohibit and blackhole. */
const NO_ROUTE = /answers: (Network is unreachable|No route to host|Permission denied|Invalid argument)/;

/** The route that the kernel chooses for a packet, after applying all policy routing rules. */
export type Route =
  | {
      readonly kind: "unicast";
      /** The name of the network interface through which the packet leaves. */
      readonly interfaceName: string;
      /** The address of the next router, or null if the destination is on the local network. */
      readonly gateway: string | null;
      /** The name or number of the routing table, such as `main`. */
      readonly table: string;
    }
  /** The destination is an address of this machine. */
  | { readonly kind: "local" }
  /** There is no route, or one that discards packets. */
  | { readonly kind: "unreachable" }
  /** The source address is in a VRF, so the route depends on whether the sending process runs in that VRF. */
  | { readonly kind: "vrf"; readonly name: string }
  | { readonly kind: "unknown"; readonly reason: string };

/**
 * Runs `ip route get` to find the route of UDP packets from one numeric address to another. The addresses must not have
 * IPv6 zones. `port` is used as both the source and the destination port.
 */
export async function lookUpRoute(from: string, to: string, port: number): Promise<Route> {
  const own = findLocalAddress(from);
  if (own === null) return { kind: "unknown", reason: `this machine does not have the address ${from}` };
  const zone = isLinkLocal(to) ? ["oif", `${own.interfaceName}`] : [];
  const flow = ["ipproto", "udp", "sport", `${port}`, "dport", `${port}`];
  try {
    const vrf = await vrfOf(from);
    if (vrf !== null) return { kind: "vrf", name: vrf };
    const [route] = await ip<{ type?: string; dev: string; gateway?: string; table?: string }>([
      ...["route", "get", to, "from", from, ...zone, ...flow],
    ]);
    const { type, dev, gateway = null, table = "main" } = route!;
    return type === "local" ? { kind: "local" } : { kind: "unicast", interfaceName: dev, gateway, table };
  } catch (error) {
    const { message } = error as Error;
    return NO_ROUTE.test(message) ? { kind: "unreachable" } : { kind: "unknown", reason: message };
  }
}

/** The fields of `ip -details address` that show a VRF device and its members. */
interface DeviceDetails {
  readonly ifname?: string;
  readonly master?: string;
  readonly linkinfo?: { readonly info_kind?: string; readonly info_slave_kind?: string };
}

/** The name of the VRF that an address of this machine is in, or null. */
async function vrfOf(address: string): Promise<string | null> {
  const devices = await ip<DeviceDetails>(["address", "show", "to", address]);
  for (const { ifname, master, linkinfo } of devices) {
    if (linkinfo?.info_slave_kind === "vrf") return master!;
    if (linkinfo?.info_kind === "vrf") return ifname!;
  }
  return null;
}

/**
 * Returns the same addresses as `localAddresses`. Where `interfaceName` would be null, the name is looked up with the
 * program `ip`, if that is installed.
 */
export async function localAddressesWithInterfaces(): Promise<readonly LocalAddress[]> {
  const complete = async (one: LocalAddress): Promise<LocalAddress> => {
    if (one.interfaceName !== null) return one;
    const devices = await ip<{ ifname?: string }>(["address", "show", "to", one.address]).catch(() => []);
    return { ...one, interfaceName: devices.find(({ ifname }) => ifname)?.ifname ?? null };
  };
  return Promise.all(localAddresses().map(complete));
}

/** The hardware addresses that are known on one interface. */
interface HardwareAddresses {
  /** The hardware (MAC) address of the interface itself, or null if it has none. */
  readonly own: string | null;
  /**
   * The hardware addresses in the kernel's IPv4 and IPv6 neighbor tables, keyed by each neighbor's numeric IP address.
   */
  readonly neighbors: Readonly<Record<string, string>>;
}

/**
 * Reads the hardware (MAC) addresses of an interface and of its known neighbors, with the program `ip`. If `ip` fails,
 * the result contains no addresses.
 */
export async function readHardwareAddresses(interfaceName: string): Promise<HardwareAddresses> {
  const show = <Entry>(object: string) => ip<Entry>([object, "show", "dev", interfaceName]).catch(() => []);
  const [device] = await show<{ address?: string }>("link");
  const entries = await show<{ dst: string; lladdr?: string }>("neighbor");
  return {
    own: device?.address ?? null,
    neighbors: Object.fromEntries(entries.flatMap(({ dst, lladdr }) => (lladdr ? [[dst, lladdr]] : []))),
  };
}

/**
 * Returns a value for PATH with which system programs such as `ip` are found: the absolute entries of the current PATH,
 * followed by `/usr/sbin` and `/sbin`. No entry depends on the working directory.
 */
export function systemSearchPath(): string {
  const entries = (process.env["PATH"] || "/usr/bin:/bin").split(":");
  return [...entries.filter((entry) => entry.startsWith("/")), "/usr/sbin", "/sbin"].join(":");
}

/** @throws Error with the first line of the program's complaint */
async function ip<Entry>(args: readonly string[]): Promise<readonly Entry[]> {
  const env = { ...process.env, LC_ALL: "C", PATH: systemSearchPath() };
  const json = await new Promise<string>((resolve, reject) => {
    execFile("ip", ["-j", "-d", ...args], { timeout: LIMIT_MS, env }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else if (error.code === "ENOENT") reject(new Error('the program "ip" of iproute2 is not installed'));
      else reject(new Error(`"ip ${args[0]}" failed: ${(stderr || error.message).split("\n")[0]}`));
    });
  });
  return JSON.parse(json) as readonly Entry[];
}
