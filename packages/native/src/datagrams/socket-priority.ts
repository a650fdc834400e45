import { readdirSync } from "node:fs";
import { koffi } from "../loaded-koffi.ts";
import { systemError } from "../system-error.ts";
import { ADDRESS_BYTES, type AddressCalls, writeAddress } from "./socket-addresses.ts";

const SOL_SOCKET = 1;
const SO_TYPE = 3;
const SOCK_DGRAM = 2;
const SO_PRIORITY = 12;
/** The first band of the queues pfifo_fast and prio, and the highest priority that needs no privilege. */
const TC_PRIO_INTERACTIVE = 6;
const SOL_IP = 0;
const IP_TOS = 1;
const SOL_IPV6 = 41;
const IPV6_TCLASS = 67;

/**
 * Identifies a bound UDP socket of this process by its address and port, and gives the traffic class for its datagrams.
 */
export interface SocketPriority {
  /** The numeric address to which the socket is bound. An IPv6 address includes a zone if its scope needs one. */
  readonly address: string;
  readonly port: number;
  /** The IPv4 type of service or IPv6 traffic class of outgoing datagrams, from 0 to 255. */
  readonly trafficClass: number;
}

/** The calls that give a socket priority over other traffic. Both throw the system's error. */
export interface PriorityCalls {
  prioritize(descriptor: number, socket: SocketPriority): void;
  /** Finds the socket by its address, because Node does not reveal the descriptors of its UDP sockets. */
  prioritizeBound(socket: SocketPriority): void;
}

/** @throws what koffi throws when the C library lacks a call */
export function priorityCalls(
  library: ReturnType<typeof koffi.load>,
  addresses: AddressCalls,
): PriorityCalls {
  const setOption = library.func("setsockopt", "int", ["int", "int", "int", "void *", "uint32_t"]);
  const getOption = library.func("getsockopt", "int", ["int", "int", "int", "void *", "void *"]);
  const getName = library.func("getsockname", "int", ["int", "void *", "void *"]);

  function prioritize(descriptor: number, { address, trafficClass }: SocketPriority): void {
    const set = (level: number, option: number, value: number): void => {
      if (setOption(descriptor, level, option, Int32Array.of(value), 4) === -1)
        throw systemError("setsockopt", koffi.errno());
    };
    if (trafficClass !== 0) {
      if (address.includes(":")) set(SOL_IPV6, IPV6_TCLASS, trafficClass);
      else set(SOL_IP, IP_TOS, trafficClass);
    }
    // This comes last, because IP_TOS overwrites the priority.
    set(SOL_SOCKET, SO_PRIORITY, TC_PRIO_INTERACTIVE);
  }

  function isUdpSocketAt(descriptor: number, wanted: Buffer): boolean {
    const name = Buffer.alloc(ADDRESS_BYTES);
    if (getName(descriptor, name, Uint32Array.of(name.length)) === -1 || !name.equals(wanted)) return false;
    const type = new Int32Array(1);
    getOption(descriptor, SOL_SOCKET, SO_TYPE, type, Uint32Array.of(type.byteLength));
    return type[0] === SOCK_DGRAM;
  }

  function prioritizeBound(socket: SocketPriority): void {
    const { address, port } = socket;
    const wanted = Buffer.alloc(ADDRESS_BYTES);
    writeAddress(new DataView(wanted.buffer), address, port, addresses);
    const descriptors = readdirSync("/proc/self/fd").map(Number);
    const descriptor = descriptors.find((one) => isUdpSocketAt(one, wanted));
    if (descriptor === undefined)
      throw new Error(`this process has no UDP socket at ${address} port ${port}`);
    prioritize(descriptor, socket);
  }

  return { prioritize, prioritizeBound };
}
