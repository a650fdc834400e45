/** The 32-bit words of a file, shared by all processes that have mapped it. */
export interface SharedWords {
  /**
   * Adds `amount` to the word at byte offset `at`, and wakes the processes that wait on it (futex(2)). The addition may
   * take several steps, all in the same direction.
   */
  add(at: number, amount: number): void;
  /** Sets a word to 0. */
  clear(at: number): void;
  /** Wakes up to `count` processes that wait on a word. */
  wake(at: number, count: number): void;
  /** The mapped memory. Touching it after `unmap`, or after the file was truncated, kills the process. */
  memory(): ArrayBuffer;
  /** Removes the mapping. */
  unmap(): void;
}

/** Memory that processes share by mapping a file; Node itself has no such calls, `@corosync/native` has them. */
export interface SharedMemory {
  /** The unit to which libqb rounds a ring buffer: a memory page, or more on some processors (spec ipc 5.1). */
  readonly pageBytes: number;
  /** Whether `memory` can be used, and the C library counts a semaphore's waiters in the word after its value. */
  readonly directAccess: boolean;
  /** The value with which the C library marks a semaphore as shared between processes. */
  readonly semaphoreShared: number;
  /** Returns a second descriptor, closed on exec, for the socket that announces messages. @throws the system error */
  duplicate(descriptor: number): number;
  /** Maps the words of a file that is open for reading and writing. */
  shareWords(descriptor: number, lengthBytes: number): SharedWords;
}
