import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { LineLog, type WaitOptions } from "./line-log.ts";

export interface ProcessExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface ProcessOptions extends SpawnOptions {
  /** The name of the process in errors. Default: the program. */
  readonly title?: string;
  /** Whether standard error goes to the same log as standard output. Default false. */
  readonly mergeErrors?: boolean;
}

/** A process that a test or benchmark has started, with its output, its input and its exit status. */
export class LabProcess implements AsyncDisposable {
  readonly child: ChildProcess;
  readonly pid: number;
  readonly title: string;
  readonly log: LineLog;
  readonly errors: LineLog;
  readonly exited: Promise<ProcessExit>;
  exit: ProcessExit | undefined;

  constructor([file, ...args]: readonly string[], options: ProcessOptions = {}) {
    const { title = file!, mergeErrors = false, ...spawnOptions } = options;
    const child = spawn(file!, args, spawnOptions);
    if (child.pid === undefined) throw new Error(`${title}: could not be started`);
    this.child = child;
    this.pid = child.pid;
    this.title = title;
    const errors = mergeErrors ? undefined : new LineLog(`${title} stderr`);
    this.log = new LineLog(title, errors);
    this.errors = errors ?? this.log;
    child.stdout?.setEncoding("utf8").on("data", (text: string) => this.log.append(text));
    child.stderr?.setEncoding("utf8").on("data", (text: string) => this.errors.append(text));
    child.stdin?.on("error", () => {});
    // "close" comes after the last output was read, so no line is missing when `exited` resolves.
    this.exited = new Promise((resolve) => {
      child.on("close", (code, signal) => {
        this.exit = { code, signal };
        for (const log of [errors, this.log]) log?.end(`ended with ${signal ?? `status ${code}`}`);
        resolve(this.exit);
      });
    });
  }

  get running(): boolean {
    return this.exit === undefined;
  }

  write(line: string): void {
    this.child.stdin?.write(`${line}\n`);
  }

  /** Writes a line, and resolves with the first matching line that the process prints afterwards. */
  ask(line: string, answer: RegExp, options: WaitOptions = {}): Promise<string> {
    const from = this.log.lines.length;
    this.write(line);
    return this.log.waitFor(answer, { ...options, from });
  }

  /** Ends its standard input. */
  endInput(): void {
    this.child.stdin?.end();
  }

  waitForLog(pattern: RegExp, options: WaitOptions = {}): Promise<string> {
    return this.log.waitFor(pattern, options);
  }

  /** Sends a signal without waiting for its effect. */
  signal(signal: NodeJS.Signals): void {
    this.child.kill(signal);
  }

  /** Sends a signal and resolves with how the process ended. @throws Error when it does not end. */
  kill(signal: NodeJS.Signals = "SIGKILL"): Promise<ProcessExit> {
    this.signal(signal);
    return this.waitForExit(signal);
  }

  /**
   * Resolves with how the process ended. The time limit is that of any other wait for its output.
   * @throws WaitError when the process does not end after `cause`; it is killed then.
   */
  async waitForExit(cause: string): Promise<ProcessExit> {
    try {
      return await this.log.until(() => this.exit, `exit after ${cause}`);
    } catch (error) {
      this.signal("SIGKILL");
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
  }
}
