import { invariantViolated } from "@corosync/support";
import type { Task, TaskResult } from "../protocol/tasks.ts";
import type { Runner } from "./runner.ts";

/**
 * The backlog limit. When a member's backlog exceeds this size, all members stop sending commands until that backlog has
 * shrunk to half of this size. The limit leaves room for the commands that arrive while a member's process pauses, for
 * example to collect its garbage.
 */
export const BACKLOG_BYTES = 64 * 1024 * 1024;
/** The fixed overhead that each task adds to the backlog, in addition to the length of its text. */
const TASK_BYTES = 512;

interface PendingTask {
  readonly task: Task;
  readonly canWait: boolean;
  readonly isRepeated: boolean;
  /** For a repeated task, returns the task that runs next, or null. */
  done(result: TaskResult): unknown;
}

/** Returns the amount by which a task or a message adds to the backlog. */
export function backlogBytesOf(item: object): number {
  if ("piece" in item) return backlogBytesOf(item.piece as object);
  return TASK_BYTES + ("text" in item ? (item.text as string).length : 0);
}

/** The tasks that this node's state machine has not finished, and the size of the node's backlog. */
export class TaskQueue {
  isBacklogFull = false;
  /**
   * The tasks in order. Those from `#first` on are waiting for a result, and those from `#unsent` on have not been
   * passed to the runner.
   */
  #pending: PendingTask[] = [];
  #first = 0;
  #unsent = 0;
  /** True while the runner has a repeated task, which later tasks must not overtake. */
  #isHeld = false;
  #hasMachine = true;
  #backlogBytes = 0;
  #lastCaptureId = 0;

  /** @param backlogChanged called when the backlog becomes full, or stops being full */
  constructor(
    private readonly runner: Runner,
    private readonly backlogChanged: () => void,
  ) {}

  /** False from the loss of the state machine until `machineRestarted` is called. */
  get hasMachine(): boolean {
    return this.#hasMachine;
  }

  get commandTimeoutMs(): number {
    return this.runner.commandTimeoutMs;
  }

  get hasOldEnvironment(): boolean {
    return this.runner.hasOldEnvironment;
  }

  /** Starts another state machine after `loseMachine`, although nothing has failed; see `Runner.restart`. */
  replaceMachine(hasOldEnvironment: boolean): void {
    this.runner.restart(hasOldEnvironment);
  }

  /** Discards the state machine, so that the node restarts it from the journal. */
  failMachine(reason: string): void {
    this.runner.fail(reason);
  }

  /**
   * Queues a task for the state machine, and calls `done` with the result. `done` is not called if the state machine is
   * lost first.
   *
   * @param canWait true if nobody is waiting for the result, so that the runner may delay the task; see `Runner.run`
   */
  run<T extends Task>(
    task: T,
    done: (result: TaskResult<T>) => void = () => undefined,
    canWait = false,
  ): void {
    this.#add({ task, canWait, isRepeated: false, done: done as PendingTask["done"] });
  }

  /** Runs a task, and then the tasks that `again` returns for each result, until it returns null. Later tasks wait. */
  repeat<T extends Task>(task: T, again: (result: TaskResult<T>) => T | null): void {
    this.#add({ task, canWait: false, isRepeated: true, done: again as PendingTask["done"] });
  }

  takeCaptureId(): number {
    return ++this.#lastCaptureId;
  }

  /** Passes results from the state machine to the callbacks of the oldest pending tasks. */
  completed(results: readonly TaskResult[]): void {
    for (const result of results) if (this.#hasMachine) this.#complete(result);
    // Remove completed tasks only once they make up half of the array, so that the array is rarely copied.
    if (2 * this.#first < this.#pending.length) return;
    this.#pending = this.#pending.slice(this.#first);
    this.#unsent -= this.#first;
    this.#first = 0;
  }

  /** Discards the pending tasks, and ignores new tasks until `machineRestarted` is called. */
  loseMachine(): void {
    const lost = this.#pending.slice(this.#first);
    this.#hasMachine = false;
    this.#isHeld = false;
    this.#pending = [];
    this.#first = 0;
    this.#unsent = 0;
    for (const { task } of lost) this.addBacklog(-backlogBytesOf(task));
  }

  machineRestarted(): void {
    this.#hasMachine = true;
  }

  /**
   * Adds to the size of the backlog. Besides tasks, the backlog has the events that are waiting to be written to
   * subscribers.
   *
   * @param bytes the size of new work, or a negative number for finished work
   */
  addBacklog(bytes: number): void {
    this.#backlogBytes += bytes;
    if (this.#backlogBytes < 0) invariantViolated(`the backlog has ${this.#backlogBytes} bytes`);
    const limitBytes = this.isBacklogFull ? BACKLOG_BYTES / 2 : BACKLOG_BYTES;
    const isFull = this.#backlogBytes > limitBytes;
    if (isFull === this.isBacklogFull) return;
    this.isBacklogFull = isFull;
    this.backlogChanged();
  }

  #add(pending: PendingTask): void {
    if (!this.#hasMachine) return;
    this.#pending.push(pending);
    this.#send();
    this.addBacklog(backlogBytesOf(pending.task));
  }

  #send(): void {
    while (!this.#isHeld && this.#unsent < this.#pending.length) {
      const { task, canWait, isRepeated } = this.#pending[this.#unsent++]!;
      this.#isHeld = isRepeated;
      this.runner.run(task, canWait);
    }
  }

  #complete(result: TaskResult): void {
    const { task, isRepeated, done } =
      this.#pending[this.#first] ?? invariantViolated("a result belongs to no task");
    const next = isRepeated ? (done(result) as Task | null) : null;
    if (next !== null) {
      this.runner.run(next);
      return;
    }
    if (!this.#hasMachine) return;
    this.#first++;
    this.addBacklog(-backlogBytesOf(task));
    if (!isRepeated) done(result);
    else {
      this.#isHeld = false;
      this.#send();
    }
  }
}
