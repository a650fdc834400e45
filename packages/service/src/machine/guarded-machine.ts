import { createContext, Script } from "node:vm";
import type { ServiceSettings } from "@corosync/engine";
import type { ServiceDefinition } from "../definition/definition.ts";
import { CONSUMER_OPERATION } from "../protocol/consumer-requests.ts";
import { invalid } from "../protocol/invalid-argument.ts";
import { BATCH_MS, timeoutMsOf } from "../protocol/process-messages.ts";
import { operationOf } from "../protocol/requests.ts";
import type { Activity, Task, TaskResult } from "../protocol/tasks.ts";
import { failureOf, replyOf } from "./outcomes.ts";
import { StateMachine } from "./state-machine.ts";

const script = new Script("work()");
const context = createContext({});

/** Runs `work`, and interrupts it after the timeout. It then stops wherever it is, without running `catch` or `finally`. */
function runWithTimeout(machine: StateMachine, timeoutMs: number, work: () => void): void {
  context["work"] = work;
  try {
    script.runInContext(context, { timeout: timeoutMs, displayErrors: false });
  } catch (error) {
    if ((error as NodeJS.ErrnoException | null)?.code !== "ERR_SCRIPT_EXECUTION_TIMEOUT") throw error;
    machine.interrupted();
  }
}

/** A consumer's query runs none of the author's code, and so needs no time limit. */
function isRead(task: Task | undefined): boolean {
  return task?.type === "query" ? operationOf(task.text) !== CONSUMER_OPERATION : task?.type === "validate";
}

/**
 * A state machine that interrupts queries, schemas, `merge` and upgrades when they take too long, because the state is intact
 * afterwards. Each limit starts a thread, which takes about 90 µs, so consecutive queries share one.
 *
 * Entries have no limit here. An entry that hangs may have changed a part of the state, so the node kills the process.
 */
export class GuardedMachine {
  readonly #machine: StateMachine;

  /**
   * @param running is told which function is about to run; see `StateMachine`
   * @throws as the constructor of `StateMachine` does
   */
  constructor(
    definition: ServiceDefinition,
    settings: ServiceSettings,
    readonly commandTimeoutMs: number,
    running: (activity: Activity | null) => void,
  ) {
    this.#machine = new StateMachine(definition, settings, running);
  }

  /** Runs the task at `start`, and for a short time the queries and schemas that follow one. Returns at least one result. */
  run(tasks: readonly Task[], start: number): TaskResult[] {
    const task = tasks[start]!;
    if (isRead(task)) return this.#runQueries(tasks, start);
    return [task.type === "prepare" ? this.#prepare(task) : this.#machine.run(task)];
  }

  #runQueries(tasks: readonly Task[], start: number): TaskResult[] {
    const results: TaskResult[] = [];
    const endMs = performance.now() + BATCH_MS;
    let last = start;
    runWithTimeout(this.#machine, this.commandTimeoutMs + BATCH_MS, () => {
      for (;;) {
        results.push(this.#machine.run(tasks[last]!));
        if (performance.now() > endMs || !isRead(tasks[last + 1])) return;
        last++;
      }
    });
    // After a pause of the machine, the interruption may also fall between two queries.
    if (start + results.length > last) return results;
    const { type, text } = tasks[last] as Extract<Task, { type: "query" | "validate" }>;
    const cause = `The ${type === "query" ? "function" : "schema of"} ${operationOf(text)} did not return within ${this.commandTimeoutMs} ms (command_timeout), and was interrupted.`;
    return [
      ...results,
      type === "query" ? { reply: replyOf(failureOf(cause)) } : invalid([{ message: cause }]),
    ];
  }

  /** `merge` and `upgrades` change only copies, so the state is intact after an interruption. */
  #prepare(task: Task): TaskResult {
    const timeoutMs = timeoutMsOf(task, this.commandTimeoutMs);
    let result: TaskResult = { failure: `merge or an upgrade did not return within ${timeoutMs} ms` };
    runWithTimeout(this.#machine, timeoutMs, () => {
      result = this.#machine.run(task);
    });
    return result;
  }
}
