import { createContext, Script } from "node:vm";
import type { ServiceDefinition } from "../defined/definition.ts";
import { operationOf } from "../defined/protocol.ts";
import { StateMachine, thrownReply } from "../defined/state-machine.ts";
import type { Effects, Task, TaskResult } from "../defined/tasks.ts";
import { repairTimers } from "../defined/timer-queue.ts";
import type { ServiceSettings } from "../service-package.ts";
import { timeoutMsOf } from "./process-messages.ts";

/** No call of a batch begins after this time, so that many slow commands do not look like one that hangs. */
export const BATCH_MS = 20;

const script = new Script("work()");
const context = createContext({});

/** Returns false if `work` was interrupted. It then stops wherever it is, without running `catch` or `finally`. */
function runWithTimeout(timeoutMs: number, work: () => void): boolean {
  let hasReturned = false;
  context["work"] = () => {
    work();
    hasReturned = true;
  };
  try {
    script.runInContext(context, { timeout: timeoutMs, displayErrors: false });
  } catch (error) {
    if ((error as NodeJS.ErrnoException | null)?.code !== "ERR_SCRIPT_EXECUTION_TIMEOUT") throw error;
  }
  return hasReturned;
}

/**
 * A state machine that interrupts the author's code after `command_timeout`. Each limit starts a thread, which takes
 * about 90 µs, so consecutive calls share one. Timers, `callerLeft` and `membersChanged`, of which one entry may run
 * many, get one each.
 */
export class GuardedMachine {
  readonly #machine: StateMachine;
  /** Whether a limit is in force. */
  #isGuarded = false;
  /** Describes the first function of the present entry that was interrupted. */
  #interrupted: string | null = null;

  /**
   * @param progressed called after each function that had a limit of its own
   * @throws as the constructor of `StateMachine` does
   */
  constructor(
    definition: ServiceDefinition,
    settings: ServiceSettings,
    readonly commandTimeoutMs: number,
    readonly progressed: () => void,
  ) {
    this.#machine = new StateMachine(definition, settings, (name, work) => this.#runFunction(name, work));
  }

  /** Runs the task at `start`, and for a short time the calls that follow it. Returns at least one result. */
  run(tasks: readonly Task[], start: number): TaskResult[] {
    const task = tasks[start]!;
    if (this.#isSingleCall(task)) return this.#runCalls(tasks, start);
    if (task.type === "prepare") return [this.#prepare(task)];
    this.#interrupted = null;
    const result = this.#machine.run(task);
    return [this.#interrupted === null ? result : { ...(result as Effects), interrupted: this.#interrupted }];
  }

  #isSingleCall(task: Task | undefined): task is Extract<Task, { type: "command" | "query" }> {
    if (task?.type !== "command") return task?.type === "query";
    const { timers, nowMs } = this.#machine.snapshot;
    const [nextTimer] = timers.inOrder;
    return nextTimer === undefined || nextTimer.atMs > Math.max(nowMs, task.nowMs);
  }

  #runCalls(tasks: readonly Task[], start: number): TaskResult[] {
    const results: TaskResult[] = [];
    const endMs = performance.now() + BATCH_MS;
    let last = start;
    this.#guard(this.commandTimeoutMs + BATCH_MS, () => {
      for (;;) {
        results.push(this.#machine.run(tasks[last]!));
        if (performance.now() > endMs || !this.#isSingleCall(tasks[last + 1])) return;
        last++;
      }
    });
    // After a pause of the machine, the interruption may also fall between two calls.
    if (start + results.length > last) return results;
    const { type, text } = tasks[last] as Extract<Task, { type: "command" | "query" }>;
    const cause = this.#describe(operationOf(text));
    results.push(type === "query" ? { reply: thrownReply(cause) } : { interrupted: cause });
    return results;
  }

  /** `merge` and `upgrades` change only copies, so the state is intact after an interruption. */
  #prepare(task: Task): TaskResult {
    const timeoutMs = timeoutMsOf(task, this.commandTimeoutMs);
    let result: TaskResult = { failure: `merge or an upgrade did not return within ${timeoutMs} ms` };
    this.#guard(timeoutMs, () => {
      result = this.#machine.run(task);
    });
    return result;
  }

  #runFunction(name: string, work: () => void): void {
    if (this.#isGuarded) {
      work();
      return;
    }
    const hasReturned = this.#guard(this.commandTimeoutMs, work);
    if (!hasReturned) this.#interrupted ??= this.#describe(name);
    this.progressed();
  }

  #guard(timeoutMs: number, work: () => void): boolean {
    this.#isGuarded = true;
    const hasReturned = runWithTimeout(timeoutMs, work);
    this.#isGuarded = false;
    if (!hasReturned) repairTimers(this.#machine.snapshot.timers);
    return hasReturned;
  }

  #describe(name: string): string {
    return `The function ${name} did not return within ${this.commandTimeoutMs} ms (command_timeout), and was interrupted.`;
  }
}
