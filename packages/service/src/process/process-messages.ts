/** Between a node and the process of one of its services. */
import type { ServiceOutline } from "../defined/definition.ts";
import type { Task, TaskResult } from "../defined/tasks.ts";

export type ToProcess =
  | {
      readonly type: "load";
      readonly url: string;
      readonly settings: readonly [key: string, value: string][];
    }
  | { readonly type: "tasks"; readonly tasks: readonly Task[] };

export type FromProcess =
  /** `outline` is null if the module exports no service of `defineService`. */
  | { readonly type: "loaded"; readonly outline: ServiceOutline | null }
  | { readonly type: "loadFailed"; readonly reason: string }
  | { readonly type: "results"; readonly results: readonly TaskResult[] }
  /** An exception or rejection outside the functions that the state machine calls. */
  | { readonly type: "uncaught"; readonly text: string };

/** Whether a task may take a time that depends on the size of the state. It gets a longer limit. */
export function isLongTask({ type }: Task): boolean {
  return type === "digest" || type === "prepare" || type === "write" || type === "start";
}
