import { endianness } from "node:os";
import { type Kernel, readTable, SYSTEM_KERNEL } from "./kernel.ts";
import { addressOfHex } from "./prefix.ts";

/** The local address and port of a UDP socket, and the size of its send queue. */
export interface BoundSocket {
  /** The numeric address to which the socket is bound, without an IPv6 zone. */
  readonly address: string;
  readonly port: number;
  /**
   * The kernel memory, in bytes, that is used by datagrams which were sent on this socket but have not left the machine
   * yet.
   */
  readonly unsentBytes: number;
}

/**
 * Returns the UDP sockets of all processes in this network namespace. If the kernel's table for IPv4 or IPv6 cannot be
 * read, the sockets of that IP version are omitted.
 */
export function boundUdpSockets(kernel: Kernel = SYSTEM_KERNEL): readonly BoundSocket[] {
  const rows = ["udp", "udp6"].flatMap((name) => readTable(kernel, name).slice(1));
  return rows.map(([, local = "", , , queues = ""]) => {
    const [hex = "", port = ""] = local.split(":");
    const bytes = Buffer.from(hex, "hex");
    // Unlike the other tables, this one prints an IPv6 address as four numbers in the machine's byte order.
    if (bytes.length > 4 && endianness() === "LE") bytes.swap32();
    return {
      address: addressOfHex(bytes.toString("hex")),
      port: Number.parseInt(port, 16),
      unsentBytes: Number.parseInt(queues, 16),
    };
  });
}

/**
 * Returns the number of UDP datagrams that the kernel has dropped because of a wrong checksum, for IPv4 and IPv6
 * together. Returns 0 if the system does not report the number.
 */
export function udpChecksumErrors(kernel: Kernel = SYSTEM_KERNEL): number {
  // The table of IPv4 has a line of names and a line of values for each protocol. That of IPv6 has a line for each counter.
  const [names = [], values = []] = readTable(kernel, "snmp").filter(([protocol]) => protocol === "Udp:");
  const ipv6 = readTable(kernel, "snmp6").find(([name]) => name === "Udp6InCsumErrors");
  return Number(values[names.indexOf("InCsumErrors")] ?? 0) + Number(ipv6?.[1] ?? 0);
}
