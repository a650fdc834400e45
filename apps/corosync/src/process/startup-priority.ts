import { readdirSync, readFileSync, statSync } from "node:fs";
import { constants, getPriority, setPriority } from "node:os";
import { readSections } from "@corosync/config/grammar";
import { MAX_CONFIG_FILE_BYTES, SYSTEM_DEFAULTS } from "@corosync/support/defaults";

/** The lowest real-time priority, so that loading holds up no other real-time program, such as a watchdog. */
const LOADING_PRIORITY = 1;

/** The priority that a configuration asks for. */
export interface WantedPriority {
  readonly realtime: boolean;
  /** The nice value, also for a refused real-time priority; Infinity if it is not above normal. */
  readonly nice: number;
}

/**
 * Raises the priority as far as the configuration allows, for the time in which the daemon loads its modules. On a busy
 * host that would otherwise take seconds. This module imports little, because it is loaded before that. A bad file and
 * a lack of permission are not reported here but later, when there is a log.
 *
 * @returns a function that restores the nice value, of this process and of the programs it has started meanwhile
 */
export async function raiseStartupPriority(configPath: string): Promise<() => void> {
  const original = getPriority();
  // A pipe can be read only once.
  const wanted = attempt(() => {
    const file = statSync(configPath);
    return file.isFile() && file.size <= MAX_CONFIG_FILE_BYTES
      ? wantedPriority(readFileSync(configPath))
      : null;
  });
  if (wanted === null || runsInRealtime()) return () => undefined;
  if (wanted.nice < original) attempt(() => setNice(wanted.nice));
  if (wanted.realtime) {
    // A nice value is not enough: it counts only within the process's cgroup or session.
    const native = await (await import("@corosync/native")).loadNative();
    attempt(() => native?.setRealtimePriority(LOADING_PRIORITY, LOADING_PRIORITY));
  }
  return () => {
    if (getPriority() < original) setNiceOfEach([process.pid, ...threads(), ...children()], original);
  };
}

/** Reads the priority from the bytes of a corosync.conf. @throws ConfigError */
export function wantedPriority(content: Uint8Array): WantedPriority {
  const values = new Map<string, string>();
  readSections("corosync.conf", content, {
    topLevel: null,
    enter: () => null,
    item: (path, value) => void values.set(path, value),
    leave: () => undefined,
  });
  const { PRIORITY_HIGHEST } = constants.priority;
  const realtime = (values.get("system.sched_rr") ?? SYSTEM_DEFAULTS.sched_rr) === "yes";
  const priority = values.get("system.priority") ?? "";
  if (realtime || priority === "max") return { realtime, nice: PRIORITY_HIGHEST };
  const nice = /^-\d+$/.test(priority)
    ? Math.max(PRIORITY_HIGHEST, Number(priority))
    : Number.POSITIVE_INFINITY;
  return { realtime, nice };
}

/** Whether this process is under a real-time scheduler, SCHED_FIFO or SCHED_RR; false without /proc. */
export function runsInRealtime(): boolean {
  try {
    // The policy is the 39th field after the process name, which is in parentheses and may contain anything.
    const status = readFileSync("/proc/self/stat", "latin1");
    const policy = Number(status.slice(status.lastIndexOf(")") + 2).split(" ")[38]) & 7;
    return policy === 1 || policy === 2;
  } catch {
    return false;
  }
}

/**
 * Sets the nice value of all threads. Linux keeps one for each, and the ring waits for those that do file operations.
 * @throws if that is not permitted
 */
export function setNice(nice: number): void {
  setPriority(nice);
  setNiceOfEach(threads(), nice);
}

/** Skips those that have ended meanwhile. */
function setNiceOfEach(ids: readonly number[], nice: number): void {
  for (const id of ids) attempt(() => setPriority(id, nice));
}

function threads(): number[] {
  return attempt(() => readdirSync("/proc/self/task").map(Number)) ?? [];
}

function children(): number[] {
  const list = attempt(() => readFileSync(`/proc/self/task/${process.pid}/children`, "latin1"));
  return list?.match(/\d+/g)?.map(Number) ?? [];
}

function attempt<T>(action: () => T): T | null {
  try {
    return action();
  } catch {
    return null;
  }
}
