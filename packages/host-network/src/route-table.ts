import { type Kernel, readTable } from "./kernel.ts";
import { addressOfHex, covers, type Prefix, prefixBitsOf } from "./prefix.ts";

const RTF_GATEWAY = 0x2;
const RTF_REJECT = 0x200;

/** A route as `/proc/net` lists it. Policy rules and the MTU of a route are not shown there. */
export interface TableRoute extends Prefix {
  /** Null for a route that discards packets. */
  readonly interfaceName: string | null;
  readonly hasGateway: boolean;
  readonly metric: number;
}

/** The main table for IPv4, and all tables for IPv6. */
export function readRoutes(kernel: Kernel, family: "ipv4" | "ipv6"): readonly TableRoute[] {
  if (family === "ipv6") {
    return readTable(kernel, "ipv6_route").map(([to, bits, , , , metric, , , flags, name]) => ({
      address: addressOfHex(to!),
      prefixBits: Number.parseInt(bits!, 16),
      metric: Number.parseInt(metric!, 16),
      ...nextHop(name, flags!),
    }));
  }
  const [_heading, ...rows] = readTable(kernel, "route");
  return rows.map(([name, to, , flags, , , metric, mask]) => ({
    address: addressOfHex(to!),
    prefixBits: prefixBitsOf(addressOfHex(mask!)),
    metric: Number(metric),
    ...nextHop(name, flags!),
  }));
}

function nextHop(name: string | undefined, hexFlags: string) {
  const flags = Number.parseInt(hexFlags, 16);
  const discards = name === undefined || name === "*" || (flags & RTF_REJECT) !== 0;
  return { interfaceName: discards ? null : name, hasGateway: (flags & RTF_GATEWAY) !== 0 };
}

/** The route with the longest prefix that covers an address, and among those with the lowest metric. */
export function bestRoute(routes: readonly TableRoute[], address: string): TableRoute | undefined {
  const ordered = routes.toSorted((a, b) => b.prefixBits - a.prefixBits || a.metric - b.metric);
  return ordered.find((route) => covers(route, address));
}
