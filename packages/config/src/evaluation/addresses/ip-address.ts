import { isIPv4, isIPv6 } from "node:net";

const IPV4_BYTES = 4;
const IPV4_LOOPBACK_NETWORK = 127;
const IPV6_GROUPS = 8;
const GROUP_BYTES = 2;
/** The first bytes of an IPv4-mapped IPv6 address. */
const MAPPED_PREFIX = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff];

/** Version of the internet protocol. */
export type IpFamily = "ipv4" | "ipv6";

/** A numeric IP address. Compare addresses by `bytes`; `text` is formatted as by inet_ntop(3). */
export interface IpAddress {
  readonly family: IpFamily;
  readonly text: string;
  /** The address in network byte order: 4 bytes for IPv4, or 16 bytes for IPv6. */
  readonly bytes: Uint8Array;
}

/**
 * Reads a numeric address: four decimal octets, or IPv6 without a zone. Other forms that the system's resolver takes
 * ("10.1", "fe80::1%eth0") are left to it.
 */
export function parseIpAddress(text: string): IpAddress | null {
  if (isIPv4(text)) return ipAddress(Uint8Array.from(text.split("."), Number));
  return isIPv6(text) && !text.includes("%") ? ipAddress(ipv6Bytes(text)) : null;
}

/** An address from its bytes. @param bytes 4 or 16 of them */
export function ipAddress(bytes: Uint8Array): IpAddress {
  if (bytes.length === IPV4_BYTES) return { family: "ipv4", text: bytes.join("."), bytes };
  return { family: "ipv6", text: ipv6Text(bytes), bytes };
}

export function sameAddress(a: IpAddress, b: IpAddress): boolean {
  return a.family === b.family && a.bytes.every((byte, index) => byte === b.bytes[index]);
}

/** Extracts the IPv4 address from an IPv4-mapped IPv6 address (`::ffff:192.0.2.1`), or returns null. */
export function mappedIpv4({ family, bytes }: IpAddress): IpAddress | null {
  const mapped = family === "ipv6" && hasMappedPrefix(bytes);
  return mapped ? ipAddress(bytes.subarray(MAPPED_PREFIX.length)) : null;
}

/** Whether two addresses are in the network that a mask defines, all of one family. */
export function sameNetwork(a: IpAddress, b: IpAddress, mask: IpAddress): boolean {
  if (a.family !== b.family || a.family !== mask.family) return false;
  const networkByte = ({ bytes }: IpAddress, index: number) => bytes[index]! & mask.bytes[index]!;
  return mask.bytes.every((_, index) => networkByte(a, index) === networkByte(b, index));
}

/** Whether the address is in 127.0.0.0/8. */
export function isIpv4Loopback(address: IpAddress): boolean {
  return address.family === "ipv4" && address.bytes[0] === IPV4_LOOPBACK_NETWORK;
}

/** Whether an address, written as the system writes it, is a loopback address of either family. */
export function isLoopback(address: string | null): boolean {
  return address?.startsWith("127.") || address === "::1";
}

function hasMappedPrefix(bytes: Uint8Array): boolean {
  return MAPPED_PREFIX.every((byte, at) => bytes[at] === byte);
}

function ipv6Bytes(text: string): Uint8Array {
  const groupsIn = (part: string) => (part === "" ? [] : part.split(":"));
  const [head = [], tail = []] = shortened(text).split("::").map(groupsIn);
  const zeros = new Array<string>(IPV6_GROUPS - head.length - tail.length).fill("0");
  const groups = [...head, ...zeros, ...tail].map((group) => Number.parseInt(group, 16));
  return ipv6BytesOfGroups(groups);
}

/** Returns the bytes of an IPv6 address, given its eight 16-bit groups. */
export function ipv6BytesOfGroups(groups: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(IPV6_GROUPS * GROUP_BYTES);
  const view = new DataView(bytes.buffer);
  for (const [index, group] of groups.entries()) view.setUint16(GROUP_BYTES * index, group);
  return bytes;
}

function ipv6Text(bytes: Uint8Array): string {
  if (hasMappedPrefix(bytes)) return `::ffff:${bytes.subarray(MAPPED_PREFIX.length).join(".")}`;
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  const groups = Array.from({ length: IPV6_GROUPS }, (_, index) => view.getUint16(GROUP_BYTES * index));
  return shortened(groups.map((group) => group.toString(16)).join(":"));
}

/** Uses the URL parser to get the canonical form: hexadecimal groups without the longest run of zeros (RFC 5952). */
function shortened(ipv6: string): string {
  const bracketed = new URL(`http://[${ipv6}]`).hostname;
  return bracketed.slice(1, -1);
}
