import type { ServiceHost } from "@corosync/engine";
import type { Suspect, Task, TaskResult } from "../protocol/tasks.ts";
import { DEFAULT_COMMAND_TIMEOUT_MS, type Runner, type RunnerListener } from "./runner.ts";

export interface Machine {
  run(task: Task): TaskResult;
}

/**
 * Runs the state machine in the ring's thread, without a child process. It is used where a service is given as an
 * object rather than as a module, as in tests and the simulator.
 */
export class InlineRunner implements Runner {
  readonly commandTimeoutMs = DEFAULT_COMMAND_TIMEOUT_MS;
  hasOldEnvironment = false;
  readonly #tasks: Task[] = [];
  /** The state machine, or null between `fail` and `restart`. */
  #machine: Machine | null;
  /** The listener and the host that were passed to `start`. Null before `start` and after `stop`. */
  #node: { readonly listener: RunnerListener; readonly host: ServiceHost } | null = null;

  /**
   * @param createMachine gets true if the machine only tries a backup
   * @param delayMs returns how long the next batch of tasks waits before it runs. Defaults to no delay.
   */
  constructor(
    readonly createMachine: (isTrial: boolean) => Machine,
    readonly delayMs: () => number = () => 0,
    private readonly isTrial = false,
  ) {
    this.#machine = isTrial ? null : createMachine(false);
  }

  start(listener: RunnerListener, host: ServiceHost): void {
    this.#node = { listener, host };
  }

  run(task: Task): void {
    const machine = this.#machine;
    if (machine === null || this.#node === null) return;
    const { listener, host } = this.#node;
    this.#tasks.push(task);
    if (this.#tasks.length > 1) return;
    host.setTimer(this.delayMs(), () => {
      if (machine !== this.#machine) return;
      const results: TaskResult[] = [];
      for (const each of this.#tasks.splice(0))
        if (machine === this.#machine) results.push(machine.run(each));
      if (machine === this.#machine) listener.completed(results);
    });
  }

  /** A test may also call this method, even during a task, to simulate that the service's process has hung or died. */
  fail(reason: string, suspect?: Suspect): void {
    if (this.#machine === null) return;
    this.#machine = null;
    this.#tasks.length = 0;
    this.#node?.listener.failed(reason, suspect);
  }

  restart(hasOldEnvironment = false): void {
    this.hasOldEnvironment = hasOldEnvironment;
    this.#tasks.length = 0;
    this.#machine = this.createMachine(this.isTrial);
    this.#node?.listener.restarted();
  }

  createTrial(): Runner {
    return new InlineRunner(this.createMachine, this.delayMs, true);
  }

  stop(): void {
    this.#node = null;
    this.#tasks.length = 0;
  }
}
