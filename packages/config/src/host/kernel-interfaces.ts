import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { ipAddress, parseIpAddress } from "../evaluation/addresses/ip-address.ts";
import type { InterfaceAddress } from "../evaluation/environment.ts";

const BITS_PER_BYTE = 8;
const ALL_ONES = 0xff;
const LIMIT_MS = 2_000;

/**
 * The addresses of all interfaces, those that are down included, as `ip` lists them: in the kernel's order, IPv4 first.
 * Node itself shows only interfaces that are up.
 * @returns null where there is no such program
 */
export async function kernelInterfaces(program = "ip"): Promise<readonly InterfaceAddress[] | null> {
  try {
    const { stdout } = await promisify(execFile)(program, ["-j", "addr"], { timeout: LIMIT_MS });
    return parseInterfaces(JSON.parse(stdout));
  } catch {
    // `ip` is missing, too old for JSON, or not permitted. The caller falls back to the interfaces that are up.
    return null;
  }
}

/** Parses the output of `ip -j addr`, and skips entries that it does not understand. */
export function parseInterfaces(listing: unknown): readonly InterfaceAddress[] {
  const found = list(listing).flatMap((link) => {
    const interfaceName = String(link["ifname"] ?? "");
    const loopback = Array.isArray(link["flags"]) && link["flags"].includes("LOOPBACK");
    return list(link["addr_info"]).flatMap((entry): InterfaceAddress[] => {
      const address = typeof entry["local"] === "string" ? parseIpAddress(entry["local"]) : null;
      const prefix = entry["prefixlen"];
      if (address === null || typeof prefix !== "number") return [];
      const netmask = ipAddress(prefixMask(address.bytes.length, prefix));
      return [{ interfaceName, address, netmask, loopback, hostName: null }];
    });
  });
  const ipv4 = found.filter(({ address }) => address.family === "ipv4");
  return [...ipv4, ...found.filter(({ address }) => address.family === "ipv6")];
}

function list(value: unknown): Record<string, unknown>[] {
  return Array.isArray(value) ? value.filter((one) => typeof one === "object" && one !== null) : [];
}

function prefixMask(lengthBytes: number, prefix: number): Uint8Array {
  return Uint8Array.from({ length: lengthBytes }, (_, index) => {
    const remainingBits = Math.max(0, prefix - index * BITS_PER_BYTE);
    const hostBits = Math.max(0, BITS_PER_BYTE - remainingBits);
    return (ALL_ONES << hostBits) & ALL_ONES;
  });
}
