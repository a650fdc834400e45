import type { ReadonlyConfigMap } from "../../config-map.ts";
import type { ConfigEnvironment } from "../environment.ts";
import type { IpAddress } from "./ip-address.ts";
import { resolveAddress } from "./name-resolution.ts";

const ALL_BUT_HIGH_BIT = 0x7fff_ffff;
const INVALID_NODE_ID = 0xffff_ffff;

/**
 * The node id that udp and udpu derive from a node's first address: its IPv4 address as a big-endian
 * number (spec config 3.5).
 * @returns null without an IPv4 address
 */
export function automaticNodeId(
  address: string | undefined,
  map: ReadonlyConfigMap,
  environment: ConfigEnvironment,
): number | null {
  const resolved = address === undefined ? null : resolveAddress(address, "ipv4", environment);
  if (resolved === null) return null;
  return nodeIdOfAddress(resolved, map);
}

/** The node id that comes from an IPv4 address; null for IPv6, and for 255.255.255.255, which is no valid id. */
export function nodeIdOfAddress({ family, bytes }: IpAddress, map: ReadonlyConfigMap): number | null {
  if (family !== "ipv4") return null;
  const number = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
  const clearHighBit = map.string("totem.clear_node_high_bit") === "yes";
  const nodeId = clearHighBit ? number & ALL_BUT_HIGH_BIT : number;
  return nodeId === INVALID_NODE_ID ? null : nodeId;
}
