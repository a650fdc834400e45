import { koffi } from "./loaded-koffi.ts";
import { systemError } from "./system-error.ts";

/** A packet that an interface of this machine received or sent. */
export interface TappedPacket {
  readonly outgoing: boolean;
  /** True if the packet's link-layer frame is addressed to an interface other than the one that received it. */
  readonly isForOtherHost: boolean;
  /** The kernel's index of the network interface that received or sent the packet. */
  readonly interfaceIndex: number;
  /**
   * The packet, starting at its IP or ARP header and truncated to 2048 bytes. The bytes are valid only until the next
   * packet is read.
   */
  readonly bytes: Uint8Array;
  /** The length of the whole packet in bytes, before any truncation. */
  readonly lengthBytes: number;
}

/** Captures UDP, ICMP and ARP on all interfaces: incoming packets before the firewall, outgoing ones after it. */
export interface PacketTap {
  /** Returns the next captured packet, or null if none is waiting. */
  read(): TappedPacket | null;
  /** Stops the capture. */
  close(): void;
}

const AF_PACKET = 17;
const SOCK_DGRAM = 2;
const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;
const SOL_SOCKET = 1;
const SO_RCVBUF = 8;
const SO_ATTACH_FILTER = 26;
const ETH_P_ALL = 3;
/** Makes the call return the real length even of a truncated packet. */
const MSG_TRUNC = 0x20;
const MSG_DONTWAIT = 0x40;
const PACKET_OTHERHOST = 3;
const PACKET_OUTGOING = 4;
const EAGAIN = 11;
const EINTR = 4;

const PACKET_BYTES = 2048;
const WAITING_BYTES = 1 << 20;
const ADDRESS_BYTES = 20;

/** Classic BPF: code, jumps if true and false, operand. Lets ARP through, and UDP and ICMP over IPv4 and IPv6. */
const FILTER: readonly (readonly [number, number, number, number])[] = [
  [0x20, 0, 0, 0], // the hardware and protocol types of ARP
  [0x15, 11, 0, 0x0001_0800],
  [0x30, 0, 0, 0], // the byte with the version of IP
  [0x74, 0, 0, 4],
  [0x15, 0, 3, 4],
  [0x30, 0, 0, 9], // protocol of IPv4
  [0x15, 6, 0, 17],
  [0x15, 5, 4, 1],
  [0x15, 0, 3, 6],
  [0x30, 0, 0, 6], // next header of IPv6
  [0x15, 2, 0, 17],
  [0x15, 1, 0, 58],
  [0x06, 0, 0, 0],
  [0x06, 0, 0, 0xffff],
];

/** @throws the system's error, which is EPERM without CAP_NET_RAW */
export function openPacketTap(library: ReturnType<typeof koffi.load>): PacketTap {
  const socket = library.func("socket", "int", ["int", "int", "int"]);
  const setOption = library.func("setsockopt", "int", ["int", "int", "int", "void *", "uint32_t"]);
  const receive = library.func("recvfrom", "intptr_t", [
    "int",
    "void *",
    "size_t",
    "int",
    "void *",
    "void *",
  ]);
  const close = library.func("close", "int", ["int"]);

  // With protocol 0, no packet arrives before the filter is attached.
  const descriptor = socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (descriptor === -1) throw systemError("socket", koffi.errno());
  const check = (call: string, result: number) => {
    if (result !== -1) return;
    const errno = koffi.errno();
    close(descriptor);
    throw systemError(call, errno);
  };
  const code = filterProgram();
  const program = new DataView(new ArrayBuffer(16));
  program.setUint16(0, FILTER.length, true);
  program.setBigUint64(8, BigInt(koffi.address(code)), true);
  const option = (name: number, value: Uint8Array) =>
    check("setsockopt", setOption(descriptor, SOL_SOCKET, name, value, value.length));
  option(SO_ATTACH_FILTER, new Uint8Array(program.buffer));
  option(SO_RCVBUF, new Uint8Array(Int32Array.of(WAITING_BYTES).buffer));
  const address = new Uint8Array(new ArrayBuffer(ADDRESS_BYTES));
  const fields = new DataView(address.buffer);
  fields.setUint16(0, AF_PACKET, true);
  fields.setUint16(2, ETH_P_ALL);
  const bind = library.func("bind", "int", ["int", "void *", "uint32_t"]);
  check("bind", bind(descriptor, address, ADDRESS_BYTES));

  const packet = new Uint8Array(new ArrayBuffer(PACKET_BYTES));
  const addressBytes = new Uint32Array(1);
  return {
    read() {
      for (;;) {
        addressBytes[0] = ADDRESS_BYTES;
        const flags = MSG_DONTWAIT | MSG_TRUNC;
        const lengthBytes = Number(receive(descriptor, packet, PACKET_BYTES, flags, address, addressBytes));
        if (lengthBytes === -1) {
          const errno = koffi.errno();
          if (errno === EINTR) continue;
          if (errno === EAGAIN) return null;
          throw systemError("recvfrom", errno);
        }
        return {
          outgoing: address[10] === PACKET_OUTGOING,
          isForOtherHost: address[10] === PACKET_OTHERHOST,
          interfaceIndex: fields.getInt32(4, true),
          bytes: packet.subarray(0, Math.min(lengthBytes, PACKET_BYTES)),
          lengthBytes,
        };
      }
    },
    close: () => void close(descriptor),
  };
}

function filterProgram(): Uint8Array {
  const program = new DataView(new ArrayBuffer(FILTER.length * 8));
  for (const [index, [code, jumpTrue, jumpFalse, operand]] of FILTER.entries()) {
    program.setUint16(index * 8, code, true);
    program.setUint8(index * 8 + 2, jumpTrue);
    program.setUint8(index * 8 + 3, jumpFalse);
    program.setUint32(index * 8 + 4, operand, true);
  }
  return new Uint8Array(program.buffer);
}
