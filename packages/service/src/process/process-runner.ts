import type { ServiceHost, ServiceSettings } from "@corosync/engine";
import type { ServiceOutline } from "../definition/definition.ts";
import { BATCH_MS, isLongTask, type Load, type Report, timeoutMsOf } from "../protocol/process-messages.ts";
import { describeThrown, operationOf } from "../protocol/requests.ts";
import type { Activity, Suspect, Task } from "../protocol/tasks.ts";
import { DEFAULT_COMMAND_TIMEOUT_MS, type Runner, type RunnerListener } from "./runner.ts";
import { ServiceProcess } from "./service-process.ts";

const DEFAULT_HEAP_MB = 2048;
/** The time that the process has after a limit to report the interruption. */
const STALL_GRACE_MS = 500;
/**
 * The process interrupts a query, `merge` or an upgrade itself, and keeps its state. It is killed only if that fails, as
 * in a blocking system call: after twice the limit and this time.
 */
const KILL_GRACE_MS = 2000;
/** Time is counted in steps, so that a pause of the whole machine counts as one step and stops no service. */
const STEP_MS = 100;
/** How long tasks for which nobody waits are collected. Waking the process costs far more than a typical command. */
const COLLECT_MS = 20;
/** The most names of unfinished calls in the reason for a failure. */
const LISTED_CALLS_MAX = 5;

/**
 * Runs the state machine of a service in a child process, and kills it if it hangs. A worker thread would not do: when
 * one runs out of heap, V8 may abort the whole process, and a command does the same on every node.
 */
export class ProcessRunner implements Runner {
  readonly commandTimeoutMs: number;
  hasOldEnvironment = false;
  readonly #load: Omit<Load, "hasOldEnvironment">;
  readonly #heapMb: number;
  /** Null before `load`, after a failure and after `stop`. */
  #process: ServiceProcess | null = null;
  /** What the first process has loaded. */
  #outline: ServiceOutline | null = null;
  /** The tasks without a result. The last `#unsentCount` of them wait for one of the two timers below. */
  readonly #pending: Task[] = [];
  #unsentCount = 0;
  #endOfTurn: NodeJS.Immediate | undefined;
  #endOfCollection: NodeJS.Timeout | undefined;
  /** The events that have arrived ahead of the next result. */
  #events: string[] = [];
  #silentMs = 0;
  /** The part of `#silentMs` in which the process was not frozen. Only that time can be blamed on the service's code. */
  #runningMs = 0;
  #isWatching = false;
  /** Null before `start` and after `stop`. */
  #node: { readonly listener: RunnerListener; readonly host: ServiceHost } | null = null;

  /** @throws RangeError for an invalid limit in `settings` */
  constructor(url: string, settings: ServiceSettings) {
    this.commandTimeoutMs = limitOf(settings, "command_timeout", DEFAULT_COMMAND_TIMEOUT_MS);
    this.#load = { type: "load", url, settings: [...settings], commandTimeoutMs: this.commandTimeoutMs };
    this.#heapMb = limitOf(settings, "max_heap_mb", DEFAULT_HEAP_MB);
  }

  /**
   * Imports the module in a process. Resolves with null if it exports no service of `defineService`.
   * @throws Error with the reason why the module, or its initial state, cannot be loaded
   */
  async load(): Promise<ServiceOutline | null> {
    this.#outline = await this.#startProcess().loaded;
    if (this.#outline?.timeZone !== undefined) {
      // The module's top level must see the time zone too.
      this.#kill();
      await this.#reload();
    }
    return this.#outline;
  }

  start(listener: RunnerListener, host: ServiceHost): void {
    this.#node = { listener, host };
    this.#failWhenEnded();
  }

  run(task: Task, canWait = false): void {
    if (this.#process === null) return;
    this.#pending.push(task);
    this.#unsentCount++;
    if (canWait) this.#endOfCollection ??= setTimeout(() => this.#sendTasks(), COLLECT_MS);
    else this.#endOfTurn ??= setImmediate(() => this.#sendTasks());
  }

  restart(hasOldEnvironment = false): void {
    this.#kill();
    this.hasOldEnvironment = hasOldEnvironment;
    this.#reload().then(
      () => {
        this.#failWhenEnded();
        this.#node?.listener.restarted();
      },
      (error) => this.fail(`The service's module cannot be loaded again: ${describeThrown(error).message}`),
    );
  }

  stop(): void {
    this.#node = null;
    this.#kill();
  }

  createTrial(): Runner {
    const trial = new ProcessRunner(this.#load.url, new Map(this.#load.settings));
    trial.#outline = this.#outline;
    return trial;
  }

  async #reload(): Promise<void> {
    const outline = await this.#startProcess().loaded;
    // The other nodes have been told the name, the version and the operations.
    if (JSON.stringify(outline) !== JSON.stringify(this.#outline))
      throw new Error("the service's definition has changed. Restart this node to run the new definition.");
  }

  #startProcess(): ServiceProcess {
    const load = { ...this.#load, hasOldEnvironment: this.hasOldEnvironment };
    const options = { heapMb: this.#heapMb, timeZone: this.#outline?.timeZone ?? "UTC" };
    const started: ServiceProcess = new ServiceProcess(load, options, (report) => {
      if (started === this.#process) this.#receive(report);
    });
    this.#process = started;
    return started;
  }

  #failWhenEnded(): void {
    const watched = this.#process;
    void watched?.ended.then((reason) => {
      if (watched !== this.#process) return;
      const activity = this.#entryActivity();
      this.fail(reason, activity && { activity, hasHung: false });
    });
  }

  #kill(): void {
    this.#process?.kill();
    this.#process = null;
    this.#pending.length = 0;
    this.#unsentCount = 0;
    this.#events = [];
    this.#silentMs = 0;
    this.#runningMs = 0;
  }

  #sendTasks(): void {
    clearImmediate(this.#endOfTurn);
    clearTimeout(this.#endOfCollection);
    this.#endOfTurn = undefined;
    this.#endOfCollection = undefined;
    if (this.#unsentCount === 0) return;
    this.#process?.send({ type: "tasks", tasks: this.#pending.slice(-this.#unsentCount) });
    this.#unsentCount = 0;
    this.#watch();
  }

  #receive(report: Report): void {
    if (report.type === "uncaught") {
      this.#node?.listener.uncaught(report.text);
      return;
    }
    if (report.type === "heap") {
      this.#node?.listener.heapMeasured({ ...report.use, limitBytes: this.#heapMb * 2 ** 20 });
      return;
    }
    this.#silentMs = 0;
    this.#runningMs = 0;
    if (report.type === "events") {
      for (const event of report.events) this.#events.push(event);
      return;
    }
    this.#pending.splice(0, report.results.length);
    const [first, ...others] = report.results;
    if (first === undefined) return;
    const events = this.#events.splice(0);
    this.#node?.listener.completed(events.length > 0 ? [{ ...first, events }, ...others] : report.results);
  }

  /** Returns the function of an entry that the process is running, if it seems to be running one. */
  #entryActivity(): Activity | undefined {
    const [oldest] = this.#pending;
    if (oldest === undefined || (isLongTask(oldest) && oldest.type !== "start")) return undefined;
    const activity = this.#process?.activity;
    if (!activity || activity.type === "query") return undefined;
    // The process does not report the end of a command.
    const isPending = (task: Task) => task.type === "command" && operationOf(task.text) === nameOf(activity);
    return activity.type !== "command" || this.#pending.some(isPending) ? activity : undefined;
  }

  #watch(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    this.#node?.host.setTimer(STEP_MS, () => {
      this.#isWatching = false;
      const oldest = this.#pending[0];
      if (oldest === undefined) return;
      const limitMs = timeoutMsOf(oldest, this.commandTimeoutMs);
      this.#silentMs += STEP_MS;
      const isRunning = this.#process?.probe() === true;
      if (isRunning) this.#runningMs += STEP_MS;
      // The first step may have begun before the task was sent.
      const activity = this.#runningMs > limitMs + BATCH_MS + STEP_MS ? this.#entryActivity() : undefined;
      if (activity !== undefined) {
        const reason = `The function ${nameOf(activity)} did not return within ${limitMs} ms (command_timeout). Correct the service, or raise command_timeout.`;
        this.fail(reason, { activity, hasHung: true });
        return;
      }
      if (this.#silentMs > limitMs + STALL_GRACE_MS) this.#node?.listener.stalled();
      if (this.#silentMs <= 2 * limitMs + KILL_GRACE_MS) this.#watch();
      else
        this.fail(
          `The service's code did not return within ${limitMs} ms (command_timeout), and could not be interrupted.`,
        );
    });
  }

  fail(reason: string, suspect?: Suspect): void {
    const names = new Set<string>(suspect && [nameOf(suspect.activity)]);
    for (const task of this.#pending) {
      if ("text" in task) names.add(operationOf(task.text));
    }
    const listed = [...names].slice(0, LISTED_CALLS_MAX).join(", ");
    this.#kill();
    this.#node?.listener.failed(
      names.size === 0 ? reason : `${reason} Unfinished calls: ${listed}.`,
      suspect,
    );
  }
}

function nameOf(activity: Activity): string {
  return "name" in activity ? activity.name : activity.type;
}

function limitOf(settings: ServiceSettings, key: string, byDefault: number): number {
  const text = settings.get(key) ?? `${byDefault}`;
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new RangeError(`${key} must be a positive integer, but is "${text}"`);
}
