/**
 * Sends the last messages of a process that is exiting. After `process.exit()` or an uncaught exception, the event loop
 * does not run again, so the thread is blocked until the servers have taken those messages.
 */

/** The messages of one connection that must be sent before the process exits. */
export interface ExitTask {
  /** How long the server may take none of the messages before they are given up, in milliseconds. */
  readonly stallTimeoutMs: number;
  /**
   * Sends as much as the server takes at once, and returns the number of bytes that remain.
   * @throws if the server is gone
   */
  advance(): number;
}

const POLL_INTERVAL_MS = 0.1;
/** After this long without progress, the server is polled less often. */
const FAST_POLLING_MS = 100;
const SLOW_POLL_INTERVAL_MS = 10;

const tasks = new Set<ExitTask>();

/** Completes a task when the process exits. Returns a function that cancels this. */
export function atExit(task: ExitTask): () => void {
  if (tasks.size === 0) process.on("exit", completeTasks);
  tasks.add(task);
  return () => {
    if (tasks.delete(task) && tasks.size === 0) process.off("exit", completeTasks);
  };
}

/** The tasks advance together, so that the timeouts of several connections to a stalled server do not add up. */
function completeTasks(): void {
  const sleeper = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  let remainingBytes = Number.POSITIVE_INFINITY;
  let progressMs = performance.now();
  while (tasks.size > 0) {
    const stalledMs = performance.now() - progressMs;
    const before = remainingBytes;
    remainingBytes = 0;
    for (const task of tasks) remainingBytes += advance(task, stalledMs);
    if (remainingBytes < before) progressMs = performance.now();
    else Atomics.wait(sleeper, 0, 0, stalledMs < FAST_POLLING_MS ? POLL_INTERVAL_MS : SLOW_POLL_INTERVAL_MS);
  }
}

/** Returns the bytes that the task has yet to send. Removes the task once it has finished or failed. */
function advance(task: ExitTask, stalledMs: number): number {
  try {
    const remainingBytes = task.advance();
    if (remainingBytes > 0 && stalledMs < task.stallTimeoutMs) return remainingBytes;
    if (remainingBytes > 0) warnOfLoss(`has not read them for ${task.stallTimeoutMs} ms`);
  } catch {
    warnOfLoss("has disconnected, or cannot be written to during an exit");
  }
  tasks.delete(task);
  return 0;
}

/** `process.emitWarning` needs the event loop. */
function warnOfLoss(cause: string): void {
  process.stderr.write(
    `ClusterWarning: The last messages of this program may be lost, because the program is exiting and the daemon ${cause}.\n`,
  );
}
