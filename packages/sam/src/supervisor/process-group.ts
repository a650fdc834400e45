import { readdirSync, readFileSync } from "node:fs";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { processExists } from "@corosync/support/system";
import { setDeadline } from "./deadline.ts";

const { SIGCONT, SIGKILL, SIGTERM } = constants.signals;
/** The members are not children of this process, so no event reports their exit. */
const POLL_MS = 20;
/** A killed process holds its ports until it has exited. One that is stuck in the kernel may never do so. */
const EXIT_AFTER_KILL_MS = 1_000;
/** The positions of fields in `/proc/PID/stat`, counted from the first one after the command name. */
const STAT_FIELD = { state: 0, group: 2, threads: 17, ignoredSignals: 30 } as const;

interface Member {
  readonly pid: number;
  readonly running: boolean;
  /** A mask whose lowest bit stands for signal 1. */
  readonly ignoredSignals: number;
}

/** The process group of an instance, which holds its children and their descendants. */
export class ProcessGroup {
  readonly #id: number;
  /**
   * The process ids that ignore the signal of the first `interrupt`. Null until then, when no member has been
   * warned.
   */
  #unwarned: number[] | null = null;
  /** While this member runs, there is no need to search all processes. */
  #lastRunning: Member | undefined;

  constructor(id: number) {
    this.#id = id;
  }

  /** Whether any member has yet to exit. Zombies do not count, because a container's init may never reap them. */
  #isRunning(): boolean {
    if (!processExists(-this.#id)) return false;
    if (this.#lastRunning && this.#member(this.#lastRunning.pid)?.running) return true;
    const members = this.#members();
    this.#lastRunning = members.find(({ running }) => running);
    // The group exists, so if it has no members, /proc hides them.
    return this.#lastRunning !== undefined || members.length === 0;
  }

  /**
   * Sends a terminal's signal, such as SIGINT, to all members. `end` will not send them SIGTERM as well, because a second
   * signal could end one that is saving its state. It still does for those that ignore this signal, as the background
   * commands of a shell script do.
   */
  interrupt(signal: number): void {
    this.#unwarned ??= this.#members()
      .filter(({ ignoredSignals }) => (ignoredSignals & (1 << (signal - 1))) !== 0)
      .map(({ pid }) => pid);
    sendSignal(-this.#id, signal);
  }

  /** Warns the members with SIGTERM, kills those that remain after `killAfterMs`, and waits for their exit. */
  async end(killAfterMs: number): Promise<void> {
    const targets = this.#unwarned?.filter((pid) => this.#member(pid) !== null) ?? [-this.#id];
    for (const target of targets) sendSignal(target, SIGTERM);
    // A stopped member could not handle the warning.
    sendSignal(-this.#id, SIGCONT);
    await this.#waitForExit(killAfterMs);
    // This is sent in any case, because a search misses a process that is forked meanwhile.
    sendSignal(-this.#id, SIGKILL);
    await this.#waitForExit(EXIT_AFTER_KILL_MS);
  }

  async #waitForExit(limitMs: number): Promise<void> {
    let expired = false;
    const cancel = setDeadline(() => {
      expired = true;
    }, limitMs);
    while (!expired && this.#isRunning()) await sleep(POLL_MS);
    cancel();
  }

  #members(): Member[] {
    try {
      const pids = readdirSync("/proc").map(Number).filter(Number.isInteger);
      return pids.flatMap((pid) => this.#member(pid) ?? []);
    } catch {
      // Without /proc, the members are unknown.
      return [];
    }
  }

  #member(pid: number): Member | null {
    try {
      const fields = readFileSync(`/proc/${pid}/stat`, "latin1")
        .replace(/^.*\) /s, "")
        .split(" ");
      if (Number(fields[STAT_FIELD.group]) !== this.#id) return null;
      // The state is that of the main thread, which may exit before the others.
      const running = fields[STAT_FIELD.state] !== "Z" || Number(fields[STAT_FIELD.threads]) > 1;
      return { pid, running, ignoredSignals: Number(fields[STAT_FIELD.ignoredSignals]) };
    } catch {
      // The process has exited, or /proc hides it.
      return null;
    }
  }
}

/** Signals a process, or a group by its negated id. Unlike `child.kill`, this accepts real-time signals. */
export function sendSignal(target: number, signal: number): void {
  try {
    process.kill(target, signal);
  } catch {
    // No process is left, or none that this one may signal.
  }
}
