import type { ServiceHost } from "@corosync/engine";
import type { InlineRunner, Task } from "@corosync/service/internal";

/**
 * Returns how much longer than usual a task takes on a node.
 * @param hasState false until the node's state machine has read a whole state
 */
export type TaskDelay = (task: Task, nodeId: number, hasState: boolean) => number;

/** Makes some tasks of a runner slow. The later tasks wait for the slow task, and keep their order. */
export function slowDownTasks(runner: InlineRunner, host: ServiceHost, delayOf: TaskDelay): void {
  const run = runner.run.bind(runner);
  const restart = runner.restart.bind(runner);
  let waiting: Task[] | null = null;
  let hasState = false;
  const holdBack = (task: Task, delayMs: number) => {
    const tasks = [task];
    waiting = tasks;
    host.setTimer(delayMs, () => {
      if (waiting !== tasks) return;
      waiting = null;
      for (const each of tasks) run(each);
    });
  };
  runner.restart = (...parameters) => {
    waiting = null;
    hasState = false;
    restart(...parameters);
  };
  runner.run = (task) => {
    hasState ||= task.type === "prepare";
    if (waiting !== null) waiting.push(task);
    else {
      const delayMs = delayOf(task, host.nodeId, hasState);
      if (delayMs > 0) holdBack(task, delayMs);
      else run(task);
    }
  };
}
