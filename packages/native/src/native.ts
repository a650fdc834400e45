import type { CompressionCodec, CompressionLibrary } from "./compression-libraries.ts";
import type { DatagramSocket, DatagramSocketOptions } from "./datagrams/datagram-socket.ts";
import type { SocketPriority } from "./datagrams/socket-priority.ts";
import type { Openssl } from "./openssl.ts";
import type { PacketTap } from "./packet-tap.ts";

/** The process id, user id and group id of the process that opened the other end of a Unix socket. */
export interface SocketPeer {
  /** The peer's process id, or 0 if the peer is not visible in this process's PID namespace. */
  readonly pid: number;
  readonly uid: number;
  readonly gid: number;
}

/**
 * Atomic operations on the 32-bit words of a memory-mapped file. `SharedWords` in `@corosync/ipc` documents each
 * method; see `transports/libqb/shared-memory.ts` in that package.
 */
export interface SharedWords {
  add(at: number, amount: number): void;
  clear(at: number): void;
  wake(at: number, count: number): void;
  memory(): ArrayBuffer;
  unmap(): void;
}

/**
 * The system calls with which processes share memory by mapping a file. `SharedMemory` in `@corosync/ipc` documents
 * each member.
 */
export interface SharedMemory {
  readonly pageBytes: number;
  readonly directAccess: boolean;
  readonly semaphoreShared: number;
  duplicate(descriptor: number): number;
  shareWords(descriptor: number, lengthBytes: number): SharedWords;
}

/**
 * System calls that Node does not offer. A call that fails throws an error with `code` and `errno`, as Node's own file
 * operations do.
 */
export interface Native {
  /** The highest priority of the round-robin real-time scheduler (SCHED_RR), which is 99 on Linux. */
  readonly maxRealtimePriority: number;

  /**
   * Switches all existing threads of this process to the real-time scheduler SCHED_RR. Child processes and threads that
   * are created later use the normal scheduler.
   * @param priority the priority of the main thread, from 1 to `maxRealtimePriority`
   * @param others the priority of all other threads
   */
  setRealtimePriority(priority: number, others: number): void;

  /** Sets this process's soft and hard limits on locked memory (RLIMIT_MEMLOCK) to unlimited. */
  liftMemoryLockLimit(): void;

  /**
   * Reads the Node executable and the currently loaded libraries into memory, and locks them there so that they are not
   * paged out. With glibc, Node's 32 MiB of locale tables are locked only as they are used.
   *
   * The JavaScript heap is not locked. V8 releases pages with madvise(MADV_DONTNEED), which fails on locked pages, and
   * V8 then aborts the process.
   * @returns the number of bytes that are locked, not counting the locale tables
   */
  lockProgramMemory(): number;

  /**
   * Takes a POSIX write lock on a whole file, without waiting. The lock is held until this process closes any
   * descriptor of that file.
   * @param descriptor a file descriptor that is open for writing
   * @returns true on success, or false if another process holds a lock on the file
   */
  lockRecord(descriptor: number): boolean;

  /**
   * Returns the process that opened the other end of a Unix stream socket, with the effective user and group that the
   * process had at that time.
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
   * Opens a UDP socket that sends and receives many datagrams in one system call. Throws the system's error if the
   * address or port is unavailable. This field is null on big-endian systems, whose C structures have a different
   * layout.
   *
   * A worker thread must close its sockets before it ends. If a datagram arrives while the thread is being terminated,
   * koffi aborts the whole process.
   */
  readonly openDatagramSocket: ((options: DatagramSocketOptions) => DatagramSocket) | null;

  /**
   * Sets the traffic class of a UDP socket that was opened with node:dgram, and gives the socket the same priority as
   * `openDatagramSocket` does. Throws if this process has no such socket, or if the system refuses. This field is null
   * whenever `openDatagramSocket` is null.
   */
  readonly prioritizeSocket: ((socket: SocketPriority) => void) | null;

  /**
   * Starts a passive capture of the UDP, ICMP and ARP packets that this machine sends and receives. Throws the system's
   * error, which is EPERM if the process lacks the permission. This field is null on big-endian systems, whose C
   * structures have a different layout.
   */
  readonly openPacketTap: (() => PacketTap) | null;
}
