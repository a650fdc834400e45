import { type ChildProcess, fork } from "node:child_process";
import { threadFile } from "@corosync/ipc/internal";
import type { ServiceOutline } from "../defined/definition.ts";
import { operationOf } from "../defined/protocol.ts";
import type { Runner, RunnerListener, Task } from "../defined/tasks.ts";
import type { ServiceHost } from "../engine.ts";
import type { ServiceSettings } from "../service-package.ts";
import { type FromProcess, isLongTask, type ToProcess } from "./process-messages.ts";

const DEFAULT_HEAP_MB = 2048;
const DEFAULT_COMMAND_TIMEOUT_MS = 10_000;
const LONG_TASK_TIMEOUT_MS = 120_000;
/** Time is counted in steps, so that a pause of the whole machine counts as one step and stops no service. */
const STEP_MS = 100;
/** The most names of unfinished calls in the reason for a failure. */
const LISTED_CALLS_MAX = 5;

/**
 * Runs the state machine of a service in a child process, and stops it if it hangs. A worker thread would not do: when
 * one runs out of heap, V8 may abort the whole process, and a command does the same on every node.
 */
export class ProcessRunner implements Runner {
  readonly #child: ChildProcess;
  readonly #heapMb: number;
  readonly #commandTimeoutMs: number;
  /** Resolves when the process has ended, with a sentence that says how. */
  readonly #ended: Promise<string>;
  /** The tasks without a result. The last `#unsentCount` of them wait for the end of this turn. */
  readonly #pending: Task[] = [];
  #unsentCount = 0;
  #silentMs = 0;
  #isWatching = false;
  /** Null before `start` and after `stop`. */
  #node: { readonly listener: RunnerListener; readonly host: ServiceHost } | null = null;

  /** @throws RangeError for an invalid limit in `settings` */
  constructor(
    readonly url: string,
    readonly settings: ServiceSettings,
  ) {
    this.#heapMb = limitOf(settings, "max_heap_mb", DEFAULT_HEAP_MB);
    this.#commandTimeoutMs = limitOf(settings, "command_timeout", DEFAULT_COMMAND_TIMEOUT_MS);
    // This path is valid both from the sources and from the build.
    const installed = import.meta.url && new URL("../../dist/service-main.js", import.meta.url);
    const file = threadFile({
      packageName: "@corosync/service",
      installed: installed || "",
      bundledName: "corosync-service",
    });
    // The child ignores its argument, which only identifies the service in the output of `ps`.
    this.#child = fork(file, [url], {
      execArgv: [`--max-old-space-size=${this.#heapMb}`],
      env: { ...process.env, NODE_OPTIONS: "" },
      stdio: ["ignore", "inherit", "inherit", "ipc"],
      serialization: "advanced",
    });
    this.#ended = new Promise((resolve) => {
      this.#child.on("error", ({ message }) => resolve(`Its process has failed: ${message}.`));
      this.#child.on("exit", (code, signal) => resolve(this.#describeExit(code, signal)));
    });
  }

  /**
   * Imports the module in the process. Resolves with null if it exports no service of `defineService`.
   * @throws Error with the reason why the module, or its initial state, cannot be loaded
   */
  load(): Promise<ServiceOutline | null> {
    this.#send({ type: "load", url: this.url, settings: [...this.settings] });
    return new Promise((resolve, reject) => {
      void this.#ended.then((reason) => reject(new Error(reason)));
      this.#child.on("message", (message: FromProcess) => {
        if (message.type === "loaded") resolve(message.outline);
        else if (message.type === "loadFailed") reject(new Error(message.reason));
        else this.#receive(message);
      });
    });
  }

  start(listener: RunnerListener, host: ServiceHost): void {
    this.#node = { listener, host };
    void this.#ended.then((reason) => this.#fail(reason));
  }

  run(task: Task): void {
    if (this.#node === null) return;
    this.#pending.push(task);
    this.#unsentCount++;
    if (this.#unsentCount === 1) setImmediate(() => this.#sendTasks());
  }

  stop(): void {
    this.#node = null;
    this.#pending.length = 0;
    this.#child.kill("SIGKILL");
  }

  #sendTasks(): void {
    this.#send({ type: "tasks", tasks: this.#pending.slice(-this.#unsentCount) });
    this.#unsentCount = 0;
    this.#watch();
  }

  /** Errors are ignored, because sending fails only when the process has ended, which `#ended` reports. */
  #send(message: ToProcess): void {
    if (this.#child.connected) this.#child.send(message, () => undefined);
  }

  #receive(message: FromProcess): void {
    if (message.type === "uncaught") this.#node?.listener.uncaught(message.text);
    if (message.type !== "results") return;
    this.#silentMs = 0;
    this.#pending.splice(0, message.results.length);
    for (const result of message.results) this.#node?.listener.completed(result);
  }

  #watch(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    this.#node?.host.setTimer(STEP_MS, () => {
      this.#isWatching = false;
      const oldest = this.#pending[0];
      if (oldest === undefined) return;
      const limitMs = isLongTask(oldest)
        ? Math.max(this.#commandTimeoutMs, LONG_TASK_TIMEOUT_MS)
        : this.#commandTimeoutMs;
      this.#silentMs += STEP_MS;
      if (this.#silentMs <= limitMs) this.#watch();
      else this.#fail(`Its code did not return within ${limitMs} ms (command_timeout).`);
    });
  }

  #fail(reason: string): void {
    const listener = this.#node?.listener;
    const names = new Set<string>();
    for (const task of this.#pending) {
      if ("text" in task) names.add(operationOf(task.text));
    }
    const listed = [...names].slice(0, LISTED_CALLS_MAX).join(", ");
    this.stop();
    listener?.failed(names.size === 0 ? reason : `${reason} Unfinished calls: ${listed}.`);
  }

  #describeExit(code: number | null, signal: NodeJS.Signals | null): string {
    // V8 ends with one of these when it cannot allocate.
    if (signal === "SIGABRT" || signal === "SIGTRAP")
      return `Its process has aborted, probably because it has exhausted its heap of ${this.#heapMb} MB (max_heap_mb).`;
    return signal === null
      ? `Its process has exited with code ${code}.`
      : `Its process was killed by ${signal}.`;
  }
}

function limitOf(settings: ServiceSettings, key: string, byDefault: number): number {
  const text = settings.get(key) ?? `${byDefault}`;
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new RangeError(`${key} must be a positive integer, but is "${text}"`);
}
