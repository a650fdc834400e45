import { endianness } from "node:os";
import { koffi } from "./loaded-koffi.ts";
import type { SharedMemory } from "./native.ts";
import { systemError } from "./system-error.ts";

/** The system call number of futex(2), for which the C library has no wrapper. */
const SYS_FUTEX: Partial<Record<NodeJS.Architecture, number>> = {
  x64: 202,
  arm64: 98,
  loong64: 98,
  riscv64: 98,
  ppc64: 221,
  s390x: 238,
};

/**
 * libqb treats a page as at least 16 KiB on PowerPC, 32-bit ARM, MIPS and SPARC (QB_FORCE_SHM_ALIGN), and as 4 MiB on
 * PA-RISC. Of these, only the first is in the table above.
 */
const LEAST_PAGE_BYTES: Partial<Record<NodeJS.Architecture, number>> = { ppc64: 16 * 1024 };

const F_DUPFD_CLOEXEC = 1030;
const PROT_READ_AND_WRITE = 3;
const MAP_SHARED = 1;
const FUTEX_WAKE = 1;
const FUTEX_WAKE_OP = 5;
const OP_SET = 0;
const OP_ADD = 1;
/** The operand is the exponent of a power of two. */
const OP_SHIFTED = 8;
/**
 * FUTEX_WAKE_OP also wakes the waiters of a second word if a condition holds. This one is meant never to hold: the old
 * value is below the smallest operand.
 */
const OLD_VALUE_BELOW_LEAST = (2 << 24) | 0x800;
const LEAST_OPERAND = -2048;
const GREATEST_OPERAND = 2047;

/**
 * @param isGlibc false for musl, which marks shared semaphores differently
 * @returns null on processors whose system call number for futex(2) is not known here
 */
export function linuxSharedMemory(
  library: ReturnType<typeof koffi.load>,
  isGlibc: boolean,
): SharedMemory | null {
  const number = SYS_FUTEX[process.arch];
  if (number === undefined) return null;
  const map = library.func("mmap", "intptr_t", ["uintptr_t", "size_t", "int", "int", "int", "int64_t"]);
  const unmap = library.func("munmap", "int", ["uintptr_t", "size_t"]);
  const control = library.func("fcntl", "int", ["int", "int", "..."]);
  const pageSize = library.func("getpagesize", "int", []);
  const futexArguments = ["long", "uintptr_t", "int", "int", "size_t", "uintptr_t", "uint32_t"];
  const systemCall = library.func("syscall", "long", futexArguments);

  const futex = (address: number, command: number, waking: number, encodedChange: number) => {
    if (systemCall(number, address, command, waking, 0, address, encodedChange) === -1)
      throw systemError("futex", koffi.errno());
  };

  /** Changes a word and wakes up to `waking` of its waiters, atomically. */
  const change = (address: number, waking: number, operation: number, operand: number) => {
    const encoded = ((operation << 28) | OLD_VALUE_BELOW_LEAST | ((operand & 0xfff) << 12)) >>> 0;
    futex(address, FUTEX_WAKE_OP, waking, encoded);
  };

  /** @returns how much of an amount one step added */
  const addStep = (address: number, amount: number) => {
    if (amount > GREATEST_OPERAND) {
      const exponent = 31 - Math.clz32(amount);
      change(address, 2 ** exponent, OP_ADD | OP_SHIFTED, exponent);
      return 2 ** exponent;
    }
    const step = Math.max(amount, LEAST_OPERAND);
    change(address, Math.max(step, 1), OP_ADD, step);
    return step;
  };

  return {
    pageBytes: Math.max(pageSize(), LEAST_PAGE_BYTES[process.arch] ?? 0),
    directAccess: isGlibc && endianness() === "LE",
    semaphoreShared: isGlibc ? 0x80 : 0,

    duplicate(descriptor) {
      const copy = control(descriptor, F_DUPFD_CLOEXEC, "int", 0);
      if (copy === -1) throw systemError("fcntl", koffi.errno());
      return copy;
    },

    shareWords(descriptor, lengthBytes) {
      const start = Number(map(0, lengthBytes, PROT_READ_AND_WRITE, MAP_SHARED, descriptor, 0));
      if (start === -1) throw systemError("mmap", koffi.errno());
      let mappedBytes = lengthBytes;
      /** After `unmap`, other memory may have the same address. */
      const addressOf = (at: number) => {
        if (at % 4 !== 0 || at < 0 || at + 4 > mappedBytes)
          throw new RangeError(`offset ${at} is unaligned or outside the ${mappedBytes} mapped bytes`);
        return start + at;
      };
      return {
        add(at, amount) {
          const address = addressOf(at);
          for (let left = amount; left !== 0;) left -= addStep(address, left);
        },
        clear(at) {
          change(addressOf(at), 1, OP_SET, 0);
        },
        wake(at, count) {
          futex(addressOf(at), FUTEX_WAKE, count, 0);
        },
        memory() {
          addressOf(0);
          return koffi.view(BigInt(start), lengthBytes);
        },
        unmap() {
          if (mappedBytes > 0) unmap(start, mappedBytes);
          mappedBytes = 0;
        },
      };
    },
  };
}
