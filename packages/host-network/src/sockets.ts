import { endianness } from "node:os";
import { type Kernel, readTable, SYSTEM_KERNEL } from "./kernel.ts";
import { addressOfHex } from "./prefix.ts";

/** The local end of a socket. */
export interface BoundSocket {
  /** A numeric address without a zone. */
  readonly address: string;
  readonly port: number;
  /** The memory of the datagrams that it has sent, but that have not left the machine yet. */
  readonly unsentBytes: number;
}

/** The UDP sockets of all processes in this network namespace. A family whose table cannot be read has none. */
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

/** The number of UDP datagrams, over IPv4 and IPv6, that the kernel has dropped for a wrong checksum; 0 if it is not shown. */
export function udpChecksumErrors(kernel: Kernel = SYSTEM_KERNEL): number {
  // The table of IPv4 has a line of names and a line of values for each protocol. That of IPv6 has a line for each counter.
  const [names = [], values = []] = readTable(kernel, "snmp").filter(([protocol]) => protocol === "Udp:");
  const ipv6 = readTable(kernel, "snmp6").find(([name]) => name === "Udp6InCsumErrors");
  return Number(values[names.indexOf("InCsumErrors")] ?? 0) + Number(ipv6?.[1] ?? 0);
}
