/**
 * Looks up host names with the system's resolver, in a child process.
 *
 * Node calls the resolver in its thread pool, where the call waits behind the program's own jobs. The call cannot be
 * cancelled either: while three name servers are silent, the end of a thread or of the process waits for a minute. A
 * child process has a pool of its own, and can be killed. It starts with the first lookup, and ends when it is idle.
 */
import type { ChildProcess } from "node:child_process";
import type { Socket } from "node:net";
// These imports keep working in tests that replace the global timers.
import { clearTimeout, setTimeout } from "node:timers";
import { usesThreadPool } from "./file-threads.ts";
import { childEnvironment } from "./start-thread.ts";

/** Longer than the interval at which a node looks up the name of an absent member. */
const IDLE_MS = 10_000;

/**
 * Reads lines of `[id, name]`, and answers with lines of `[id, addresses]`. It ignores the signals that a terminal sends
 * to the whole process group, and kills itself when its parent has gone, because an exit would wait for the resolver.
 */
const PROGRAM = `/* corosync: name lookups */
const { lookup } = process.getBuiltinModule("node:dns/promises");
const { createInterface } = process.getBuiltinModule("node:readline");
const kill = () => process.kill(process.pid, "SIGKILL");
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGUSR1"]) process.on(signal, () => {});
process.stdout.on("error", kill);
createInterface({ input: process.stdin }).on("close", kill).on("line", async (line) => {
  const [id, name] = JSON.parse(line);
  const answers = await Promise.try(lookup, name, { all: true, verbatim: true }).catch(() => []);
  process.stdout.write(JSON.stringify([id, answers.map(({ address }) => address)]) + "\\n");
});`;

/** Takes the addresses of a name, or null if the process has failed. */
type Answer = (addresses: readonly string[] | null) => void;

class LookupProcess {
  readonly ended: Promise<void>;
  readonly #child: ChildProcess;
  readonly #pending = new Map<number, Answer>();
  #lastId = 0;
  #idleTimer: NodeJS.Timeout | undefined;

  /** @throws Error if the system refuses the process at once */
  constructor() {
    // Most importers of this package look up no names, and need not load these modules.
    const child = process.getBuiltinModule("node:child_process").spawn(process.execPath, ["-e", PROGRAM], {
      // This variable makes an executable that Bun has compiled act as Bun itself.
      env: { ...childEnvironment(), BUN_BE_BUN: "1" },
      stdio: ["pipe", "pipe", "ignore"],
    });
    this.#child = child;
    this.ended = new Promise((resolve) => child.on("error", resolve).on("exit", resolve)).then(() =>
      this.#answerAll(null),
    );
    child.unref();
    // A process that could not be started has no pipes. A pipe breaks only when the process has ended.
    if (!child.stdout) return;
    for (const pipe of [child.stdin, child.stdout] as Socket[]) pipe.on("error", () => undefined).unref?.();
    const lines = process.getBuiltinModule("node:readline").createInterface({ input: child.stdout });
    lines.on("error", () => undefined).on("line", (line) => this.#take(line));
  }

  lookUp(name: string, answer: Answer): void {
    clearTimeout(this.#idleTimer);
    this.#pending.set(++this.#lastId, answer);
    this.#child.stdin?.write(`${JSON.stringify([this.#lastId, name])}\n`);
  }

  end(): void {
    this.#answerAll([]);
    if (this.#child.pid !== undefined) this.#child.kill("SIGKILL");
  }

  #take(line: string): void {
    // The last line of a killed process may be incomplete.
    if (!/^\[\d+,\[.*\]\]$/.test(line)) return;
    const [id, addresses]: [number, string[]] = JSON.parse(line);
    this.#pending.get(id)?.(addresses);
    this.#pending.delete(id);
    if (this.#pending.size === 0) this.#idleTimer = setTimeout(() => this.end(), IDLE_MS).unref();
  }

  #answerAll(addresses: readonly string[] | null): void {
    if (current === this) current = null;
    clearTimeout(this.#idleTimer);
    for (const answer of this.#pending.values()) answer(addresses);
    this.#pending.clear();
  }
}

let current: LookupProcess | null = null;

/**
 * Resolves with the addresses of a host name, in the resolver's order, or with none if the lookup fails. A lookup does
 * not keep the process alive. If no child process can be run, as at a container's limit of processes, the lookup uses
 * Node's pool.
 */
export async function lookUpName(name: string): Promise<readonly string[]> {
  const answer = usesThreadPool() || isOwnExecutable() ? null : await lookUpInChild(name).catch(() => null);
  if (answer !== null) return answer;
  const { lookup } = process.getBuiltinModule("node:dns/promises");
  const answers = await Promise.try(() => lookup(name, { all: true, verbatim: true })).catch(() => []);
  return answers.map(({ address }) => address);
}

/** Whether `process.execPath` is the application itself, so that a child process would start that application again. */
function isOwnExecutable(): boolean {
  return "electron" in process.versions || process.getBuiltinModule("node:sea")?.isSea() === true;
}

function lookUpInChild(name: string): Promise<readonly string[] | null> {
  return new Promise((resolve) => {
    current ??= new LookupProcess();
    current.lookUp(name, resolve);
  });
}

/**
 * Ends this thread's lookups, which find no addresses. A worker thread should await this before it exits, or the child
 * process would remain as a zombie.
 */
export async function endNameLookups(): Promise<void> {
  const running = current;
  running?.end();
  await running?.ended;
}
