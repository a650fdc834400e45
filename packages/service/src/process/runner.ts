import type { ServiceHost } from "@corosync/engine";
import type { HeapUse } from "../protocol/process-messages.ts";
import type { Suspect, Task, TaskResult } from "../protocol/tasks.ts";

export const DEFAULT_COMMAND_TIMEOUT_MS = 10_000;

/**
 * Runs a service's state machine, in a child process or in this thread. A runner reports one result for each task, in
 * order, and never synchronously within `run`.
 */
export interface Runner {
  readonly commandTimeoutMs: number;
  /** The argument of the last call of `restart`. */
  readonly hasOldEnvironment: boolean;
  start(listener: RunnerListener, host: ServiceHost): void;
  /**
   * Queues a task for the state machine.
   *
   * @param canWait true if nobody is waiting for the result. The runner may then delay the task briefly, at most until
   *   a task arrives that cannot wait.
   */
  run(task: Task, canWait?: boolean): void;
  /** Discards the state machine, and calls the listener's `failed`. */
  fail(reason: string): void;
  /**
   * Starts a new state machine, and discards the current one if there is one. The runner then calls either
   * `restarted` or `failed`.
   *
   * @param hasOldEnvironment true for a machine that converts a journal of format 4 or 5. Its process gets the node's
   *   time zone, locale and `pow`, with which the journal's commands first ran.
   */
  restart(hasOldEnvironment?: boolean): void;
  stop(): void;
  /** Returns another runner for the same code and limits. It has no state machine until `restart` is called. */
  createTrial(): Runner;
}

export interface RunnerListener {
  /** Called with the results of the oldest tasks, in order. */
  completed(results: readonly TaskResult[]): void;
  /**
   * Called when the service's code has thrown outside a task, for example in a promise that nobody awaits. The state
   * machine keeps running.
   */
  uncaught(text: string): void;
  /** Called repeatedly while the result of a task is overdue, until the result arrives or the state machine fails. */
  stalled(): void;
  /**
   * Called when the state machine has failed. Its state is lost, and the pending tasks get no results. `reason` is a
   * sentence that describes the failure. `suspect` is set if the state machine was applying an entry.
   */
  failed(reason: string, suspect?: Suspect): void;
  restarted(): void;
  /** Called from time to time if the state machine has a heap of its own. */
  heapMeasured(use: HeapUse): void;
}
