import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const PACKAGE = new URL("../dist/index.js", import.meta.url).href;

/** Folders of programs, removed by `removePrograms`. */
const folders: string[] = [];
const running = new Set<Program>();

/** Writes a program that can use `sam`, `supervise` and so on without importing them. */
export function writeProgram(source: string): string {
  const folder = mkdtempSync(join(tmpdir(), "corosync-sam-"));
  folders.push(folder);
  const file = join(folder, "program.mjs");
  const imports = `import { MAX_STORED_BYTES, sam, supervise } from "${PACKAGE}";`;
  const reads = `import { closeSync, writeSync } from "node:fs";
const text = (bytes) => new TextDecoder().decode(bytes), bytes = (text) => new TextEncoder().encode(text);
const say = (...args) => writeSync(1, args.join(" ") + "\\n");
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const hang = () => { for (;;); };`;
  writeFileSync(file, `${imports}\n${reads}\n${source}\n`);
  return file;
}

/** Kills the processes that a test has left running, and removes its programs. */
export async function removePrograms(): Promise<void> {
  for (const program of running) program.kill("SIGKILL");
  await Promise.all([...running].map(({ ended }) => ended));
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true, force: true });
}

/** How a program has ended: the exit code, or the signal's name. */
export type ProgramEnd = number | NodeJS.Signals;

/** A program as a process of its own, with the lines that it and its instances print. */
export class Program {
  readonly ended: Promise<ProgramEnd>;
  readonly lines: string[] = [];
  stderr = "";
  readonly #child: ChildProcess;
  #waiters = new Set<() => void>();
  #over = false;

  constructor(source: string, ...options: readonly string[]) {
    this.#child = spawn(process.execPath, [...options, writeProgram(source)], {
      stdio: ["ignore", "pipe", "pipe"],
      cwd: fileURLToPath(new URL("..", import.meta.url)),
    });
    running.add(this);
    createInterface({ input: this.#child.stdout! }).on("line", (line) => {
      this.lines.push(line);
      this.#wakeWaiters();
    });
    this.#child.stderr!.setEncoding("utf8").on("data", (text: string) => {
      this.stderr += text;
    });
    this.ended = new Promise((resolve) => {
      this.#child.once("close", (code, signal) => {
        this.#over = true;
        running.delete(this);
        resolve(code ?? signal!);
        this.#wakeWaiters();
      });
    });
  }

  get pid(): number {
    return this.#child.pid!;
  }

  kill(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Resolves with the first line that matches. @throws Error when the program ends without it */
  async line(pattern: RegExp): Promise<string> {
    for (;;) {
      const found = this.lines.find((line) => pattern.test(line));
      if (found !== undefined) return found;
      if (this.#over) throw new Error(`no ${pattern} in:\n${this.lines.join("\n")}\n${this.stderr}`);
      await new Promise<void>((resolve) => this.#waiters.add(resolve));
    }
  }

  #wakeWaiters(): void {
    for (const wake of this.#waiters) wake();
    this.#waiters.clear();
  }
}

/** The processes, zombies included, whose parent has that pid. */
export function childrenOf(pid: number): { pid: number; state: string }[] {
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .flatMap((name) => {
      const fields = processFields(name);
      return fields !== null && fields.parent === pid ? [{ pid: Number(name), state: fields.state }] : [];
    });
}

/** Resident memory of a process in MiB. */
export function memoryOf(pid: number): number {
  const kib = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
  return Number(kib) / 1024;
}

function processFields(pid: string): { state: string; parent: number } | null {
  try {
    const [state, parent] = readFileSync(`/proc/${pid}/stat`, "utf8")
      .replace(/^.*\) /s, "")
      .split(" ");
    return { state: state!, parent: Number(parent) };
  } catch {
    return null;
  }
}

/** Resolves when the process has ended. A zombie counts as ended, since init may be slow to reap an orphan. */
export async function gone(pid: number): Promise<void> {
  while ((processFields(String(pid))?.state ?? "Z") !== "Z")
    await new Promise((resolve) => setTimeout(resolve, 10));
}
