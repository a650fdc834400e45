import { type ChildProcess, fork } from "node:child_process";
import type { Duplex, Readable } from "node:stream";
import { childEnvironment, threadFile } from "@corosync/support/system";
import type { ServiceOutline } from "../definition/definition.ts";
import {
  ACTIVITY_FD,
  type FromProcess,
  LIFELINE_FD,
  type Load,
  type Report,
  type ToProcess,
} from "../protocol/process-messages.ts";
import type { Activity } from "../protocol/tasks.ts";

/** A module may loop, or wait for something at its top level. */
const LOAD_TIMEOUT_MS = 30_000;
/** ICU reads this locale as en-US, and the C library has it on every host. */
const LOCALE = "C.UTF-8";
/** The C library's `pow` gives different results on different processors. Only Node takes this option. */
const OWN_POW = "bun" in process.versions || "deno" in process.versions ? [] : ["--no-use-std-math-pow"];

export interface ProcessOptions {
  readonly heapMb: number;
  readonly timeZone: string;
}

/** One child process of a service, from its start until it ends. */
export class ServiceProcess {
  /**
   * Resolves when the module is imported, with null if it exports no service of `defineService`. Rejects with the reason
   * why the module, or its initial state, cannot be loaded.
   */
  readonly loaded: Promise<ServiceOutline | null>;
  /** Resolves when the process has ended, with a sentence that says how. */
  readonly ended: Promise<string>;
  readonly #child: ChildProcess;
  /** The last complete line from `ACTIVITY_FD`, and the beginning of the next line. */
  #lastLines = "null\n";
  readonly #lifeline: Duplex | undefined;
  #isProbeOpen = false;

  /** @throws Error if the file of the process is missing, or the system has no memory for a process */
  constructor(load: Load, { heapMb, timeZone }: ProcessOptions, receive: (report: Report) => void) {
    // This path is valid both from the sources and from the build.
    const installed = import.meta.url && new URL("../../dist/service-main.js", import.meta.url);
    const file = threadFile({
      packageName: "@corosync/service",
      installed: installed || "",
      bundledName: "corosync-service",
    });
    // `TZ` needs the usual spelling of the name.
    const zone = () => new Intl.DateTimeFormat("en", { timeZone }).resolvedOptions().timeZone;
    const fixed = { TZ: timeZone === "UTC" ? timeZone : zone(), LC_ALL: LOCALE };
    // The child ignores its argument, which only identifies the service in the output of `ps`.
    const child = fork(file, [load.url], {
      execArgv: [`--max-old-space-size=${heapMb}`, ...(load.hasOldEnvironment ? [] : OWN_POW)],
      env: { ...childEnvironment(), ...(!load.hasOldEnvironment && fixed) },
      // The last two are `LIFELINE_FD` and `ACTIVITY_FD`.
      stdio: ["ignore", "inherit", "inherit", "ipc", "pipe", "pipe"],
    });
    this.#child = child;
    // A process that could not be started has no pipes.
    const activities = child.stdio?.at(ACTIVITY_FD) as Readable | undefined;
    activities?.setEncoding("utf8").on("error", () => undefined);
    activities?.on("data", (text: string) => {
      this.#lastLines = (this.#lastLines + text).split("\n").slice(-2).join("\n");
    });
    this.#lifeline = child.stdio?.at(LIFELINE_FD) as Duplex | undefined;
    this.#lifeline?.on("error", () => undefined);
    this.#lifeline?.on("data", () => {
      this.#isProbeOpen = false;
    });
    this.ended = new Promise((resolve) => {
      child.on("error", ({ message }) => resolve(`The service's process has failed: ${message}.`));
      // The last activity may be read later in the same turn of the event loop.
      child.on("exit", (code, signal) => setImmediate(resolve, describeExit(code, signal, heapMb)));
    });
    let timer: NodeJS.Timeout | undefined;
    this.loaded = new Promise<ServiceOutline | null>((resolve, reject) => {
      const fail = (reason: string) => reject(new Error(reason));
      timer = setTimeout(fail, LOAD_TIMEOUT_MS, `the module did not load within ${LOAD_TIMEOUT_MS / 1000} s`);
      void this.ended.then(fail);
      child.on("message", (message: FromProcess) => {
        if (message.type === "loaded") resolve(message.outline);
        else if (message.type === "loadFailed") fail(message.reason);
        else receive(message);
      });
    }).finally(() => clearTimeout(timer));
    this.send(load);
  }

  /** The function that the process has begun last. Null after the timers or a callback have returned. */
  get activity(): Activity | null {
    return JSON.parse(this.#lastLines.split("\n")[0]!);
  }

  /**
   * Returns true if the process has answered the previous probe, and then sends another. A process answers even while
   * the service's code hangs, but not while the whole process is frozen.
   */
  probe(): boolean {
    if (this.#isProbeOpen) return false;
    this.#isProbeOpen = true;
    this.#lifeline?.write("?");
    return true;
  }

  /** Errors are ignored, because sending fails only when the process has ended, which `ended` reports. */
  send(message: ToProcess): void {
    if (this.#child.connected) this.#child.send(message, () => undefined);
  }

  kill(): void {
    this.#child.kill("SIGKILL");
  }
}

function describeExit(code: number | null, signal: NodeJS.Signals | null, heapMb: number): string {
  // V8 ends with one of these when it cannot allocate.
  if (signal === "SIGABRT" || signal === "SIGTRAP")
    return `The service's process has aborted, probably because it has exhausted its heap of ${heapMb} MB (max_heap_mb).`;
  return signal === null
    ? `The service's process has exited with code ${code}.`
    : `The service's process was killed by ${signal}.`;
}
