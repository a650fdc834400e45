import { endianness } from "node:os";

/** A range of IP addresses, as in `192.0.2.0/24`. */
export interface Prefix {
  /** A numeric IP address, without an IPv6 zone such as `%eth0`. */
  readonly address: string;
  /** The number of leading bits that all addresses of the range share. */
  readonly prefixBits: number;
}

export function familyOf(address: string): "ipv4" | "ipv6" {
  return address.includes(":") ? "ipv6" : "ipv4";
}

/** The length of the prefix that a netmask such as `255.255.0.0` or `ffff:ff00::` selects. */
export function prefixBitsOf(netmask: string): number {
  const radix = familyOf(netmask) === "ipv6" ? 16 : 10;
  const bits = netmask.split(/[.:]/).map((part) => Number.parseInt(part, radix).toString(2));
  return bits.join("").split("1").length - 1;
}

/** Reads an address as `/proc/net` prints it: IPv4 as a number in the machine's byte order, IPv6 as 32 digits. */
export function addressOfHex(hex: string): string {
  const bytes = Buffer.from(hex, "hex");
  if (bytes.length === 4) return (endianness() === "LE" ? bytes.reverse() : bytes).join(".");
  // A URL shortens the address as inet_ntop does.
  return new URL(`http://[${hex.match(/.{4}/g)!.join(":")}]`).hostname.slice(1, -1);
}

/** The 4 or 16 bytes of a numeric address without a zone. */
export function bytesOf(address: string): Uint8Array {
  if (familyOf(address) === "ipv4") return Uint8Array.from(address.split("."), Number);
  // A URL writes an embedded IPv4 address in hexadecimal.
  const halves = new URL(`http://[${address}]`).hostname.slice(1, -1).split("::");
  const [head = "", tail = ""] = halves.map((half) =>
    half
      .split(":")
      .map((group) => group.padStart(4, "0"))
      .join(""),
  );
  return Buffer.from(head + tail.padStart(32 - head.length, "0"), "hex");
}
