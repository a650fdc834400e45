import type { CompressionCodec, CompressionLibrary } from "./compression-libraries.ts";
import type { DatagramSocket, DatagramSocketOptions } from "./datagrams/datagram-socket.ts";
import type { SocketPriority } from "./datagrams/socket-priority.ts";
import type { Openssl } from "./openssl.ts";
import type { PacketTap } from "./packet-tap.ts";

/** Process, user and group of whoever opened the other end of a unix socket. */
export interface SocketPeer {
  /** 0 when that process is not visible from here. */
  readonly pid: number;
  readonly uid: number;
  readonly gid: number;
}

/**
 * The 32-bit words of a file, shared by all processes that have mapped it. Except through `memory`, only the kernel
 * accesses them. If another process truncates the file, a call therefore fails instead of raising a fatal signal.
 */
export interface SharedWords {
  /**
   * Adds to a word atomically, and wakes up to `amount` of its futex(2) waiters. Amounts above 2047 or below -2048 take
   * several steps, each in the same direction.
   * @param at the offset of the word in the file, in bytes; a multiple of 4
   */
  add(at: number, amount: number): void;
  /** Sets a word to 0 atomically. */
  clear(at: number): void;
  /** Wakes up to `count` of a word's futex(2) waiters. */
  wake(at: number, count: number): void;
  /**
   * Returns the mapped memory for direct access, which is a hundred times as fast as a system call. A signal kills the
   * process if it accesses a part that another process has truncated, or any part after `unmap`.
   */
  memory(): ArrayBuffer;
  /** Releases the mapping. The other methods throw afterwards. */
  unmap(): void;
}

/** Memory that processes share by mapping a file. */
export interface SharedMemory {
  /** The unit to which libqb rounds a ring buffer: a page of memory, but at least 16 KiB on PowerPC. */
  readonly pageBytes: number;
  /** Whether the C library keeps a semaphore's waiter count in the word after its value, as glibc does. */
  readonly directAccess: boolean;
  /** The value that the C library writes into a semaphore which several processes use. */
  readonly semaphoreShared: number;
  /** Returns a second descriptor, closed on exec, for the socket that announces messages. @throws the system error */
  duplicate(descriptor: number): number;
  /** Maps the words of a file. @param descriptor open for reading and writing */
  shareWords(descriptor: number, lengthBytes: number): SharedWords;
}

/**
 * System calls that Node does not offer. Each throws an error with `code` and `errno` as Node's own
 * file operations do.
 */
export interface Native {
  /** Most privileged priority of the round-robin real-time scheduler: 99 on Linux. */
  readonly maxRealtimePriority: number;

  /**
   * Puts every thread of this process under SCHED_RR. Programs it starts, and threads it makes later,
   * are scheduled normally.
   * @param priority of the main thread, 1 to `maxRealtimePriority`
   * @param others priority of the other threads
   */
  setRealtimePriority(priority: number, others: number): void;

  /** Lifts the limit on locked memory, soft and hard. */
  liftMemoryLockLimit(): void;

  /**
   * Reads Node and the libraries that are loaded now into memory, and locks them there. With glibc, Node's 32 MiB of
   * locale tables are locked only as they are used. The JavaScript heap is left out: V8 releases pages with
   * madvise(MADV_DONTNEED), which fails on locked pages, and V8 then aborts the process.
   * @returns how many bytes are locked, without the locale tables
   */
  lockProgramMemory(): number;

  /**
   * Takes the POSIX write lock on a whole file, which lasts until the process closes any descriptor of
   * that file.
   * @param descriptor open for writing
   * @returns false when another process has it
   */
  lockRecord(descriptor: number): boolean;

  /**
   * The process that opened the other end of a unix stream socket, with the effective user and group that it had then.
   * @param descriptor the file descriptor of the socket
   */
  socketPeer(descriptor: number): SocketPeer;

  /** Returns the timeout of an open watchdog device, in seconds. */
  watchdogTimeout(descriptor: number): number;

  /** Sets the timeout of an open watchdog device, which its driver may round, and restarts the countdown. */
  setWatchdogTimeout(descriptor: number, seconds: number): void;

  /** Loads the codec of a compression format. Returns null if its library is not installed. */
  compressionCodec(name: CompressionLibrary): CompressionCodec | null;

  /** Direct access to Node's OpenSSL, or null if Node does not export it. */
  readonly openssl: Openssl | null;

  /** Returns the functions for shared memory, or null on an unsupported processor. */
  shareMemory(): SharedMemory | null;

  /**
   * Opens a UDP socket that sends and receives many datagrams in one system call. It throws the system's error when the
   * address or port is unavailable. The field is null on systems whose structures have a different layout.
   */
  readonly openDatagramSocket: ((options: DatagramSocketOptions) => DatagramSocket) | null;

  /**
   * Gives one of Node's own UDP sockets a traffic class, and the priority that those of `openDatagramSocket` have. It
   * throws if there is no such socket, or the system refuses. The field is null where `openDatagramSocket` is.
   */
  readonly prioritizeSocket: ((socket: SocketPriority) => void) | null;

  /**
   * Passively captures the UDP and ICMP packets that this machine sends and receives. It throws the system's error,
   * which is EPERM without permission. The field is null on systems whose structures have a different layout.
   */
  readonly openPacketTap: (() => PacketTap) | null;
}
