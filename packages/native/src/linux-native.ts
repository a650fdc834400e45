import { readdirSync } from "node:fs";
import { endianness } from "node:os";
import { compressionCodec } from "./compression-libraries.ts";
import { datagramCalls } from "./datagrams/datagram-calls.ts";
import { LinuxDatagramSocket } from "./datagrams/linux-datagram-socket.ts";
import { koffi } from "./loaded-koffi.ts";
import type { Native } from "./native.ts";
import { nodeOpenssl } from "./openssl.ts";
import { openPacketTap } from "./packet-tap.ts";
import { programLock } from "./program-memory.ts";
import { linuxSharedMemory } from "./shared-memory.ts";
import { systemError } from "./system-error.ts";

const SCHED_RR = 2;
/** Children and later threads start with the normal scheduler. */
const SCHED_RESET_ON_FORK = 0x4000_0000;
const RLIMIT_MEMLOCK = 8;
const RLIM_INFINITY = 2n ** 64n - 1n;
const F_SETLK = 6;
const F_WRLCK = 1;
const SOL_SOCKET = 1;
/** PowerPC numbers its socket options differently. */
const SO_PEERCRED = process.arch === "ppc64" ? 21 : 17;
const PEER_BYTES = 12;
const WDIOC_SETTIMEOUT = 0xc004_5706;
/** PowerPC encodes the direction of an ioctl differently. */
const WDIOC_GETTIMEOUT = process.arch === "ppc64" ? 0x4004_5707 : 0x8004_5707;
const EINVAL = 22;
const ESRCH = 3;
const EACCES = 13;
const EAGAIN = 11;
const EINTR = 4;

/**
 * The calls on 64-bit Linux, as glibc and musl declare them there.
 * @throws what koffi throws when the C library lacks one
 */
export function linuxNative(): Native {
  const library = koffi.load(null);
  const schedParam = koffi.struct({ priority: "int" });
  const limit = koffi.struct({ soft: "uint64_t", hard: "uint64_t" });
  const recordLock = koffi.struct({
    type: "short",
    whence: "short",
    start: "int64_t",
    length: "int64_t",
    pid: "int",
  });

  const peer = koffi.struct({ pid: "int", uid: "uint32_t", gid: "uint32_t" });

  const highestPriority = library.func("sched_get_priority_max", "int", ["int"]);
  const setScheduler = library.func("sched_setscheduler", "int", ["int", "int", koffi.pointer(schedParam)]);
  const setLimit = library.func("setrlimit", "int", ["int", koffi.pointer(limit)]);
  const control = library.func("fcntl", "int", ["int", "int", "..."]);
  const deviceControl = library.func("ioctl", "int", ["int", "unsigned long", "..."]);

  const socketOption = library.func("getsockopt", "int", [
    "int",
    "int",
    "int",
    koffi.out(koffi.pointer(peer)),
    koffi.inout(koffi.pointer("uint32_t")),
  ]);
  const datagrams = endianness() === "LE" ? datagramCalls(library) : null;

  /** @throws the system's error when a call returns -1 */
  const check = (call: string, result: number) => {
    if (result === -1) throw systemError(call, koffi.errno());
  };

  return {
    maxRealtimePriority: highestPriority(SCHED_RR),

    setRealtimePriority(priority, others) {
      for (const thread of readdirSync("/proc/self/task").map(Number)) {
        const result = setScheduler(thread, SCHED_RR | SCHED_RESET_ON_FORK, {
          priority: thread === process.pid ? priority : others,
        });
        // A thread that has ended meanwhile needs no priority.
        if (result === -1 && koffi.errno() === ESRCH) continue;
        check("sched_setscheduler", result);
      }
    },

    liftMemoryLockLimit() {
      check("setrlimit", setLimit(RLIMIT_MEMLOCK, { soft: RLIM_INFINITY, hard: RLIM_INFINITY }));
    },

    lockProgramMemory: programLock(library, isGlibc(library)),

    openDatagramSocket: datagrams === null ? null : (options) => new LinuxDatagramSocket(datagrams, options),

    prioritizeSocket: datagrams?.prioritizeBound ?? null,

    openPacketTap: datagrams === null ? null : () => openPacketTap(library),

    compressionCodec,

    openssl: nodeOpenssl(library),

    shareMemory: () => linuxSharedMemory(library, isGlibc(library)),

    lockRecord(descriptor) {
      const whole = { type: F_WRLCK, whence: 0, start: 0, length: 0, pid: 0 };
      for (;;) {
        if (control(descriptor, F_SETLK, koffi.pointer(recordLock), whole) !== -1) return true;
        const errno = koffi.errno();
        if (errno === EAGAIN || errno === EACCES) return false;
        if (errno !== EINTR) throw systemError("fcntl", errno);
      }
    },

    socketPeer(descriptor) {
      const found = { pid: 0, uid: 0, gid: 0 };
      const lengthBytes = [PEER_BYTES];
      check("getsockopt", socketOption(descriptor, SOL_SOCKET, SO_PEERCRED, found, lengthBytes));
      // A descriptor that is not a unix socket may leave the result unfilled. Its zeros must not be taken for root.
      if (lengthBytes[0] !== PEER_BYTES) throw systemError("getsockopt", EINVAL);
      return found;
    },

    watchdogTimeout(descriptor) {
      const seconds = new Int32Array(1);
      check("ioctl", deviceControl(descriptor, WDIOC_GETTIMEOUT, "int *", seconds));
      return seconds[0]!;
    },

    setWatchdogTimeout(descriptor, seconds) {
      check("ioctl", deviceControl(descriptor, WDIOC_SETTIMEOUT, "int *", Int32Array.of(seconds)));
    },
  };
}

/** Whether the C library is glibc, the only one that has `gnu_get_libc_version`. */
function isGlibc(library: ReturnType<typeof koffi.load>): boolean {
  try {
    library.func("gnu_get_libc_version", "str", []);
    return true;
  } catch {
    return false;
  }
}
