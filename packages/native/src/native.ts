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
 * The 32-bit words of a mapped file. The contract is that of `SharedWords` in `@corosync/ipc`, which uses them; see its
 * `transports/libqb/shared-memory.ts`.
 */
export interface SharedWords {
  add(at: number, amount: number): void;
  clear(at: number): void;
  wake(at: number, count: number): void;
  memory(): ArrayBuffer;
  unmap(): void;
}

/** Memory that processes share by mapping a file. The contract is that of `SharedMemory` in `@corosync/ipc`. */
export interface SharedMemory {
  readonly pageBytes: number;
  readonly directAccess: boolean;
  readonly semaphoreShared: number;
  duplicate(descriptor: number): number;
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
