import { endianness } from "node:os";
import type { Kernel } from "./kernel.ts";
import { bytesOf, familyOf } from "./prefix.ts";

const RTF_GATEWAY = 0x2;
const RTF_REJECT = 0x200;

/** A route as `/proc/net` lists it. Policy rules and the MTU of a route are not shown there. */
interface TableRoute {
  readonly prefixBits: number;
  /** Null for a route that discards packets. */
  readonly interfaceName: string | null;
  readonly hasGateway: boolean;
  readonly metric: number;
}

/**
 * The routes that cover an address, in the main table for IPv4 and in all tables for IPv6. The longest prefix comes
 * first, and then the lowest metric.
 *
 * The ring's thread calls this, and a table may have thousands of routes. An address is in only 33 or 129 networks, so
 * the text is searched for those, and no other line is parsed.
 */
export function routesTo(address: string, kernel: Kernel): readonly TableRoute[] {
  const bytes = bytesOf(address);
  const routes = familyOf(address) === "ipv6" ? ipv6Routes(bytes, kernel) : ipv4Routes(bytes, kernel);
  return routes.sort((a, b) => b.prefixBits - a.prefixBits || a.metric - b.metric);
}

function ipv4Routes(address: Uint8Array, kernel: Kernel): TableRoute[] {
  const hex = (bytes: Buffer) =>
    (endianness() === "LE" ? bytes.reverse() : bytes).toString("hex").toUpperCase();
  const networks = prefixesOf(address).map(hex);
  const masks = prefixesOf(address.map(() => 0xff)).map(hex);
  const rows = matchingRows(kernel, "route", `\\S+\\s+(?:${networks.join("|")})`);
  return rows.flatMap(([name, to, , flags, , , metric, mask]) => {
    const prefixBits = masks.indexOf(mask!);
    return networks[prefixBits] === to
      ? { prefixBits, metric: Number(metric), ...nextHop(name, flags!) }
      : [];
  });
}

function ipv6Routes(address: Uint8Array, kernel: Kernel): TableRoute[] {
  const networks = prefixesOf(address).map((bytes) => bytes.toString("hex"));
  const rows = matchingRows(kernel, "ipv6_route", [...new Set(networks)].join("|"));
  return rows.flatMap(([to, bits, , , , metric, , , flags, name]) => {
    const prefixBits = Number.parseInt(bits!, 16);
    if (networks[prefixBits] !== to) return [];
    return { prefixBits, metric: Number.parseInt(metric!, 16), ...nextHop(name, flags!) };
  });
}

/** The words of each line of a table that begins with a pattern. */
function matchingRows(kernel: Kernel, name: string, start: string): readonly (readonly string[])[] {
  const lines = kernel.read(`/proc/net/${name}`)?.match(new RegExp(`^(?:${start}).*`, "gm")) ?? [];
  return lines.map((line) => line.trim().split(/\s+/));
}

/** The networks that an address is in, indexed by the length of their prefix. */
function prefixesOf(address: Uint8Array): readonly Buffer[] {
  return Array.from({ length: 8 * address.length + 1 }, (_, bits) =>
    Buffer.from(address.map((byte, index) => byte & (0xff00 >> Math.min(8, Math.max(0, bits - 8 * index))))),
  );
}

function nextHop(name: string | undefined, hexFlags: string) {
  const flags = Number.parseInt(hexFlags, 16);
  const discards = name === undefined || name === "*" || (flags & RTF_REJECT) !== 0;
  return { interfaceName: discards ? null : name, hasGateway: (flags & RTF_GATEWAY) !== 0 };
}
