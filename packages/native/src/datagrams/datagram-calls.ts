import { koffi } from "../loaded-koffi.ts";
import { systemError } from "../system-error.ts";
import { descriptorWatch } from "./descriptor-watch.ts";
import type { DatagramCalls } from "./linux-datagram-socket.ts";
import type { AddressCalls } from "./socket-addresses.ts";
import { type PriorityCalls, priorityCalls } from "./socket-priority.ts";

const AF_INET6 = 10;
const SOCK_DGRAM = 2;
const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;
const SOL_SOCKET = 1;
const SO_SNDBUF = 7;
const SO_RCVBUF = 8;
/** These two options may exceed the system's limits, but require CAP_NET_ADMIN. */
const SO_SNDBUFFORCE = 32;
const SO_RCVBUFFORCE = 33;
const SOL_UDP = 17;
const UDP_GRO = 104;
const SOL_IP = 0;
const IP_RECVERR = 11;
const IPV6_RECVERR = 25;
const SOL_IPV6 = 41;
const IPV6_V6ONLY = 26;
const IP_MTU_DISCOVER = 10;
const IPV6_MTU_DISCOVER = 23;
const IPV6_DONTFRAG = 62;
/** Forbids fragmentation, and leaves it to the sender to find the MTU of the path. */
const PMTUDISC_PROBE = 3;
const IP_MTU = 14;
const IPV6_MTU = 24;
const TEXT_BYTES = 46;

/** The calls as glibc and musl declare them. @throws what koffi throws when one is missing */
export function datagramCalls(library: ReturnType<typeof koffi.load>): DatagramCalls & PriorityCalls {
  const socket = library.func("socket", "int", ["int", "int", "int"]);
  const bind = library.func("bind", "int", ["int", "void *", "uint32_t"]);
  const connect = library.func("connect", "int", ["int", "void *", "uint32_t"]);
  const getOption = library.func("getsockopt", "int", ["int", "int", "int", "void *", "void *"]);
  const close = library.func("close", "int", ["int"]);
  const setOption = library.func("setsockopt", "int", ["int", "int", "int", "void *", "uint32_t"]);
  const sendMessages = library.func("sendmmsg", "int", ["int", "void *", "uint", "int"]);
  const receiveMessages = library.func("recvmmsg", "int", ["int", "void *", "uint", "int", "void *"]);
  const parse = library.func("inet_pton", "int", ["int", "str", "void *"]);
  const format = library.func("inet_ntop", "uintptr_t", ["int", "void *", "void *", "uint32_t"]);
  const interfaceIndex = library.func("if_nametoindex", "uint", ["str"]);

  const open: DatagramCalls["open"] = (address, addressBytes, bufferBytes, dontFragment) => {
    const family = address[0]!;
    const check = (call: string, result: number): number => {
      if (result === -1) throw systemError(call, koffi.errno());
      return result;
    };
    const descriptor = check("socket", socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    try {
      const set = (level: number, option: number, value: number) =>
        check("setsockopt", setOption(descriptor, level, option, Int32Array.of(value), 4));
      for (const [forced, usual] of [
        [SO_SNDBUFFORCE, SO_SNDBUF],
        [SO_RCVBUFFORCE, SO_RCVBUF],
      ] as const) {
        if (setOption(descriptor, SOL_SOCKET, forced, Int32Array.of(bufferBytes), 4) === -1)
          set(SOL_SOCKET, usual, bufferBytes);
      }
      if (family === AF_INET6) set(SOL_IPV6, IPV6_V6ONLY, 1);
      // Without this option, a socket that is not connected never hears of ICMP errors.
      if (family === AF_INET6) set(SOL_IPV6, IPV6_RECVERR, 1);
      else set(SOL_IP, IP_RECVERR, 1);
      if (dontFragment && family === AF_INET6) {
        set(SOL_IPV6, IPV6_MTU_DISCOVER, PMTUDISC_PROBE);
        set(SOL_IPV6, IPV6_DONTFRAG, 1);
      } else if (dontFragment) set(SOL_IP, IP_MTU_DISCOVER, PMTUDISC_PROBE);
      // Linux before 5.0 lacks this option and delivers each datagram separately.
      setOption(descriptor, SOL_UDP, UDP_GRO, Int32Array.of(1), 4);
      check("bind", bind(descriptor, address, addressBytes));
      return descriptor;
    } catch (error) {
      close(descriptor);
      throw error;
    }
  };

  /** Connecting a UDP socket looks up the route, and sends nothing. */
  const routeMtuBytes: DatagramCalls["routeMtuBytes"] = (from, to) => {
    const family = from[0]!;
    const descriptor = socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (descriptor === -1) return null;
    const [level, option] = family === AF_INET6 ? [SOL_IPV6, IPV6_MTU] : [SOL_IP, IP_MTU];
    const mtuBytes = new Int32Array(1);
    const isKnown =
      bind(descriptor, from, from.length) === 0 &&
      connect(descriptor, to, to.length) === 0 &&
      getOption(descriptor, level, option, mtuBytes, Uint32Array.of(mtuBytes.byteLength)) === 0;
    close(descriptor);
    return isKnown ? mtuBytes[0]! : null;
  };

  const addresses: AddressCalls = {
    parse,
    format(family, bytes) {
      const text = new Uint8Array(TEXT_BYTES);
      format(family, bytes, text, text.length);
      return new TextDecoder().decode(text.subarray(0, text.indexOf(0)));
    },
    interfaceIndex,
  };

  return {
    ...addresses,
    ...priorityCalls(library, addresses),
    addressOf: (memory) => koffi.address(memory),
    open,
    routeMtuBytes,
    close: (descriptor) => void close(descriptor),
    sendMessages,
    receiveMessages: (descriptor, headers, count, flags) =>
      receiveMessages(descriptor, headers, count, flags, null),
    errno: () => koffi.errno(),
    systemError,
    watch: descriptorWatch(library),
  };
}
