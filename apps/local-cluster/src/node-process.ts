import { type ChildProcess, spawn } from "node:child_process";
import { forEachLine } from "@corosync/support/system";
import { type NodeLayout, nodeName } from "./cluster-configuration.ts";

/** How a daemon ended. */
export interface NodeExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** True if the daemon was stopped or killed on purpose. */
  readonly expected: boolean;
  /** True when it ignored SIGTERM and was killed. */
  readonly overdue: boolean;
  /** The last lines of its log. */
  readonly lastLines: readonly string[];
}

/** The number of log lines kept to show if a daemon exits unexpectedly. */
const LAST_LINES = 12;
/** A daemon that has not stopped within this time is killed. */
const STOP_DEADLINE_MS = 5_000;

/** Receives what a daemon and the processes of its services print, which share its two streams. */
export interface NodeOutput {
  /** A line of standard error, which also carries the daemon's log. */
  logged(line: string): void;
  /** A line of standard output, to which the daemon itself writes nothing. */
  printed(line: string): void;
}

/** The daemon of one node, as a child process that can be started again and again. */
export class NodeProcess {
  readonly #layout: NodeLayout;
  readonly #entryPath: string;
  readonly #exited: (exit: NodeExit) => void;
  readonly #output: NodeOutput;
  #child: ChildProcess | null = null;
  #expected = false;
  #overdue = false;
  /** Resolves when the daemon has ended, and its log and its exit have been reported. */
  #gone: Promise<void> | undefined;

  constructor(layout: NodeLayout, entryPath: string, exited: (exit: NodeExit) => void, output: NodeOutput) {
    this.#layout = layout;
    this.#entryPath = entryPath;
    this.#exited = exited;
    this.#output = output;
  }

  get running(): boolean {
    return this.#child !== null;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** Starts the daemon. Resolves when it serves clients. @throws Error when it ends before that */
  start(): Promise<void> {
    if (this.#child !== null) throw new Error(`node ${this.#layout.number} is already running`);
    const args = ["-f", "-c", this.#layout.configPath, "-l", this.#layout.pidPath];
    const child = spawn(process.execPath, [this.#entryPath, ...args], {
      stdio: ["ignore", "pipe", "pipe", "ipc"],
      env: {
        ...process.env,
        COROSYNC_TEST_CONTROL: "1",
        COROSYNC_TEST_HOST_NAME: nodeName(this.#layout.number),
      },
    });
    this.#child = child;
    this.#expected = false;
    this.#overdue = false;
    const lastLines: string[] = [];
    const logged = forEachLine(child.stderr!, (line) => {
      if (lastLines.push(line) > LAST_LINES) lastLines.shift();
      this.#output.logged(line);
    });
    const printed = forEachLine(child.stdout!, (line) => this.#output.printed(line));
    return new Promise((resolve, reject) => {
      child.on("message", (message) => {
        if (typeof message === "object" && "ready" in message) resolve();
      });
      child.once("error", reject);
      const closed = new Promise<[code: number | null, signal: NodeJS.Signals | null]>((resolve) =>
        child.once("close", (code, signal) => resolve([code, signal])),
      );
      this.#gone = Promise.all([closed, logged, printed]).then(([[code, signal]]) => {
        this.#child = null;
        this.#exited({ code, signal, expected: this.#expected, overdue: this.#overdue, lastLines });
        reject(
          new Error([`the daemon exited during startup with ${signal ?? code}`, ...lastLines].join("\n")),
        );
      });
    });
  }

  /** Ends the daemon at once. Resolves when it is gone. */
  kill(): Promise<void> {
    return this.#end("SIGKILL");
  }

  /** Asks the daemon to leave. Resolves when it is gone. */
  stop(): Promise<void> {
    return this.#end("SIGTERM");
  }

  /** Blocks the daemon's traffic with these nodes and on these links, and unblocks all other traffic. */
  block(nodes: readonly number[], links: readonly number[]): void {
    // Sending fails if the daemon has just died. Its exit is reported anyway, and the next one is told when it starts.
    this.#child?.send({ block: nodes, links }, () => undefined);
  }

  /** Kills the daemon without waiting. Used when this process is exiting. */
  killNow(): void {
    this.#child?.kill("SIGKILL");
  }

  async #end(signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    const child = this.#child;
    if (child === null) return;
    this.#expected = true;
    child.kill(signal);
    const timer = setTimeout(() => {
      this.#overdue = true;
      child.kill("SIGKILL");
    }, STOP_DEADLINE_MS);
    await this.#gone;
    clearTimeout(timer);
  }
}
