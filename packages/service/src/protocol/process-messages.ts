/** Between a node and the process of one of its services. */
import type { ServiceOutline } from "../definition/definition.ts";
import type { Task, TaskResult } from "./tasks.ts";

/**
 * The descriptor of a pipe on which the process echoes the node's probes. The operating system closes the pipe when the
 * node ends, in whatever way.
 */
export const LIFELINE_FD = 4;
/**
 * The descriptor of a pipe on which the process names the function that it is about to run, as a line with an
 * `Activity` in JSON. The write is synchronous, so the node knows the function even if the process then hangs or dies.
 */
export const ACTIVITY_FD = 5;

/** The process reports its progress after this time, so that many slow commands do not look like one that hangs. */
export const BATCH_MS = 20;

/**
 * The least limits of the tasks whose time depends on the size of the state. Only `prepare` handles all of it at once.
 * `read` runs the commands of an old journal, which must succeed even if they are slower than when they first ran.
 */
const LONG_TASK_MS: Record<string, number> = {
  measure: 5000,
  write: 5000,
  start: 5000,
  read: 120_000,
  prepare: 120_000,
};

export interface Load {
  readonly type: "load";
  readonly url: string;
  readonly settings: readonly [key: string, value: string][];
  readonly commandTimeoutMs: number;
  /** True if the process only converts a journal of an older format; see `Runner.restart`. */
  readonly hasOldEnvironment: boolean;
}

export type ToProcess = Load | { readonly type: "tasks"; readonly tasks: readonly Task[] };

export interface HeapUse {
  /** The size of the heap's objects, including garbage that has not been collected yet. */
  readonly usedBytes: number;
  /** That size after the last full garbage collection. */
  readonly liveBytes: number;
  readonly limitBytes: number;
}

/** What a process sends once it has loaded its module. */
export type Report =
  | { readonly type: "results"; readonly results: readonly TaskResult[] }
  /** Some events of the next result. Reading many at once would delay the ring. */
  | { readonly type: "events"; readonly events: readonly string[] }
  | { readonly type: "heap"; readonly use: Omit<HeapUse, "limitBytes"> }
  /** An exception or rejection outside the functions that the state machine calls. */
  | { readonly type: "uncaught"; readonly text: string };

export type FromProcess =
  /** `outline` is null if the module exports no service of `defineService`. */
  | { readonly type: "loaded"; readonly outline: ServiceOutline | null }
  | { readonly type: "loadFailed"; readonly reason: string }
  | Report;

export function isLongTask({ type }: Task): boolean {
  return type in LONG_TASK_MS;
}

export function timeoutMsOf({ type }: Task, commandTimeoutMs: number): number {
  return Math.max(commandTimeoutMs, LONG_TASK_MS[type] ?? 0);
}
