import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";

/** A program under supervision, as processes of its own, with the lines that its instances print. */
export class SupervisedProgram {
  readonly lines: string[] = [];
  readonly ended: Promise<void>;
  #stderr = "";
  #exitCode: number | NodeJS.Signals | null = null;
  readonly #child: ChildProcess;
  #waiters = new Set<() => void>();

  /** @param args the command line of node */
  constructor(args: readonly string[], socketDirectory: string) {
    this.#child = spawn(process.execPath, args, {
      stdio: ["ignore", "pipe", "pipe"],
      env: { ...process.env, COROSYNC_SOCKET_DIR: socketDirectory },
    });
    createInterface({ input: this.#child.stdout! }).on("line", (line) => {
      this.lines.push(line);
      this.#notify();
    });
    this.#child.stderr!.setEncoding("utf8").on("data", (text: string) => {
      this.#stderr += text;
    });
    this.ended = new Promise((resolve) => {
      this.#child.once("close", (code, signal) => {
        this.#exitCode = code ?? signal;
        resolve();
        this.#notify();
      });
    });
  }

  /** The process id of the supervisor. */
  get pid(): number {
    return this.#child.pid!;
  }

  /** What has become of the program so far, as the table names it. */
  get fate(): string {
    const has = (pattern: RegExp) => this.lines.some((line) => pattern.test(line));
    if (this.#exitCode !== null) return `ends ${this.#exitCode}${this.#stderr}`;
    if (has(/^2 running/)) return "next";
    if (has(/^2 up/)) return "waits";
    if (has(/^1 running/)) return has(/^1 warned/) ? "is warned" : "goes on";
    return has(/^1 up/) ? "waits to start" : "is not there";
  }

  /** Resolves with the first line that matches. @throws Error when the program ends without it */
  async line(pattern: RegExp): Promise<string> {
    for (;;) {
      const found = this.lines.find((line) => pattern.test(line));
      if (found !== undefined) return found;
      if (this.#exitCode !== null) throw new Error(`no ${pattern} in:\n${this.lines}\n${this.#stderr}`);
      await new Promise<void>((resolve) => this.#waiters.add(resolve));
    }
  }

  kill(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  async remove(): Promise<void> {
    this.kill("SIGKILL");
    await this.ended;
  }

  #notify(): void {
    for (const check of this.#waiters) check();
    this.#waiters.clear();
  }
}
