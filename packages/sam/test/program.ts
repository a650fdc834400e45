import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { LabProcess, waitFor } from "@corosync/lab-process";

/** The package as one file, which the build makes because it loads in a third of the time. */
const PACKAGE = new URL("../dist/corosync-sam.js", import.meta.url).href;
const ZOMBIE_STATE = "Z";

/** Folders of programs, removed by `removePrograms`. */
const folders: string[] = [];
const started: Program[] = [];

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
  await Promise.all(started.splice(0).map((program) => program.kill()));
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true, force: true });
}

/** How a program has ended: the exit code, or the signal's name. */
export type ProgramEnd = number | NodeJS.Signals;

/** A program as a process of its own, with the lines that it and its instances print. */
export class Program extends LabProcess {
  readonly ended: Promise<ProgramEnd> = this.exited.then(({ code, signal }) => {
    const end = code ?? signal;
    if (end === null) throw new Error("the program ended with neither an exit code nor a signal");
    return end;
  });
  readonly lines = this.log.lines;

  constructor(source: string, ...options: readonly string[]) {
    super([process.execPath, ...options, writeProgram(source)], {
      stdio: ["ignore", "pipe", "pipe"],
      cwd: fileURLToPath(new URL("..", import.meta.url)),
    });
    started.push(this);
  }

  get stderr(): string {
    return this.errors.text;
  }
}

/** The processes, zombies included, whose parent has that pid. */
export function childrenOf(pid: number): { pid: number; state: string }[] {
  const children: { pid: number; state: string }[] = [];
  for (const name of readdirSync("/proc")) {
    if (!/^\d+$/.test(name)) continue;
    const fields = processFields(name);
    if (fields?.parent === pid) children.push({ pid: Number(name), state: fields.state });
  }
  return children;
}

/** Resident memory of a process in MiB. */
export function memoryOf(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const kib = /^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1];
  return Number(kib) / 1024;
}

/** The state and the parent of a process, or null if it is gone. */
export function processFields(pid: number | string): { state: string; parent: number } | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    const afterCommandName = stat.replace(/^.*\) /s, "");
    const [state, parent] = afterCommandName.split(" ");
    return { state: state!, parent: Number(parent) };
  } catch {
    return null;
  }
}

/** Resolves when the process has ended. A zombie counts as ended, since init may be slow to reap an orphan. */
export async function gone(pid: number): Promise<void> {
  await waitFor(() => {
    const fields = processFields(pid);
    return fields === null || fields.state === ZOMBIE_STATE;
  });
}

// Statements for the sources of programs.
export const initializeWithRestart = (intervalMs: number) =>
  `await sam.initialize({ intervalMs: ${intervalMs}, recovery: "restart" });`;
export const REGISTER = "const { instanceId } = await sam.register();";
/** Makes every instance after the first exit successfully. */
export const SECOND_ENDS = `if (instanceId > 1) { say("second", process.pid); process.exit(0); }`;
