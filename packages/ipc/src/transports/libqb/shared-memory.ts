// The system calls that are needed to serve libqb clients. Node has none of them; `@corosync/native` implements these
// interfaces. Each call throws an error with `code` and `errno`, as Node's own file operations do.

/**
 * The 32-bit words of a file, shared by all processes that have mapped it. Except through `memory`, only the kernel
 * accesses them. If another process truncates the file, a call therefore fails instead of raising a fatal signal. `at`
 * is the offset of a word in the file, in bytes, and a multiple of 4.
 */
export interface SharedWords {
  /**
   * Adds `amount` to a word. A positive amount wakes up to as many of the word's futex(2) waiters, and a negative one
   * may wake some too. An amount from -2048 to 2047 is added atomically. Others take several atomic steps, all in the
   * same direction.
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
  /** The unit to which libqb rounds a ring buffer: a page of memory, but at least 16 KiB on PowerPC (spec ipc 5.1). */
  readonly pageBytes: number;
  /**
   * Whether semaphores have the layout of glibc on a little-endian processor: the value, then the number of waiters.
   * Only then can a semaphore be posted directly through `SharedWords.memory`, because that requires knowing whether
   * anyone has to be woken.
   */
  readonly directAccess: boolean;
  /** The value with which the C library marks a semaphore as shared between processes. */
  readonly semaphoreShared: number;
  /**
   * Duplicates a file descriptor, with close-on-exec set. The server uses this for the socket on which a libqb client
   * announces its messages.
   */
  duplicate(descriptor: number): number;
  /** Maps the words of a file that is open for reading and writing. */
  shareWords(descriptor: number, lengthBytes: number): SharedWords;
}
