import { accessSync, constants as fsConstants, writeFileSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import type { SystemSettings } from "@corosync/config";
import type { Native } from "@corosync/native";
import { strerror, strerrorWithNumber } from "@corosync/support";
import type { SubsystemLog } from "../logging/log-system.ts";

type Scheduling = Pick<SystemSettings, "realtimeScheduling" | "priority" | "moveToRootCgroup">;

/** The calls that set the priority of a process. */
export interface SchedulingCalls {
  /** Null where the machine or the installation has no native calls. */
  readonly native: Pick<Native, "maxRealtimePriority" | "setRealtimePriority"> | null;
  /** True if the JavaScript thread never spins while it waits for V8's other threads. */
  readonly othersMayWait: boolean;
  /** Changes the nice value of this process. Throws if that is not permitted. */
  readonly setNice: (nice: number) => void;
  /** Whether this process was started with real-time priority, for example by a systemd unit. */
  readonly isRealtime: boolean;
  readonly moveToRootCgroup: (log: SubsystemLog) => void;
}

/**
 * Sets the process's priority as the configuration asks (spec config 10.5): real-time scheduling unless
 * it is switched off, the highest nice priority where the system refuses that. Never fatal.
 */
export function applyScheduling(scheduling: Scheduling, calls: SchedulingCalls, log: SubsystemLog): void {
  const { moveToRootCgroup: move, realtimeScheduling } = scheduling;
  if (move === "yes") calls.moveToRootCgroup(log);
  if (realtimeScheduling && calls.native !== null) {
    if (setRealtime(calls, move === "auto" ? null : log)) return;
    // Some kernels give real-time only to the root cgroup.
    if (move === "auto") {
      calls.moveToRootCgroup(log);
      if (setRealtime(calls, log)) return;
    }
  }
  const nice = niceValue(scheduling);
  if (nice === null || (realtimeScheduling && calls.isRealtime)) return;
  try {
    calls.setNice(nice);
  } catch (error) {
    log("warning", `Cannot change the nice value to ${nice}: ${strerrorWithNumber(error)}`);
  }
}

/** Whether V8 was started with the option to work without other threads, as `bin/corosync.js` has it. */
export function othersMayWait(): boolean {
  return process.execArgv.includes("--single-threaded");
}

/** Returns a warning if V8 only interprets, as the systemd unit arranges where executable memory is forbidden. */
export function jitlessWarning(): string | null {
  const options = [...process.execArgv, ...(process.env["NODE_OPTIONS"] ?? "").split(/\s+/)];
  if (!options.includes("--jitless")) return null;
  return "Running without just-in-time compilation (--jitless): under load, a message takes about twice the CPU time. If the systemd unit has MemoryDenyWriteExecute=yes, remove that setting for full speed.";
}

/**
 * Sets real-time priority, with V8's threads just below the main thread if that is safe. At equal priority, a compiler
 * thread would keep the CPU for its whole time slice of 100 ms while a token waits.
 */
function setRealtime({ native, othersMayWait }: SchedulingCalls, log: SubsystemLog | null): boolean {
  if (native === null) return false;
  const priority = native.maxRealtimePriority;
  try {
    native.setRealtimePriority(priority, othersMayWait ? priority - 1 : priority);
    return true;
  } catch (error) {
    log?.("warning", `Cannot switch to SCHED_RR with priority ${priority}: ${strerrorWithNumber(error)}`);
    return false;
  }
}

/** C falls back to the highest priority when it gets no real-time scheduling. */
function niceValue({ realtimeScheduling, priority }: Scheduling): number | null {
  const { PRIORITY_HIGHEST, PRIORITY_LOW } = constants.priority;
  if (realtimeScheduling || priority === "max") return PRIORITY_HIGHEST;
  if (priority === "min") return PRIORITY_LOW;
  if (priority === null) return null;
  return Math.max(PRIORITY_HIGHEST, Math.min(PRIORITY_LOW, priority));
}

/** Where every distribution mounts the hierarchy. */
const MOUNT_POINT = "/sys/fs/cgroup";

/**
 * For each cgroup version, the file that shows it is mounted and the file that the pid is written to.
 * In version 1, the file `tasks` would move only the main thread.
 */
const HIERARCHIES = [
  { version: "v1", mark: "cpu/cpu.rt_runtime_us", processes: "cpu/cgroup.procs" },
  { version: "v2", mark: "cgroup.procs", processes: "cgroup.procs" },
] as const;

/**
 * Moves this process to the root cgroup, the only one with a real-time CPU budget on kernels with CONFIG_RT_GROUP_SCHED
 * (spec config 10.5). A failure is not fatal.
 */
export function moveToRootCgroup(log: SubsystemLog, pid = process.pid, mountPoint = MOUNT_POINT): void {
  const found = HIERARCHIES.find(({ mark }) => readable(join(mountPoint, mark)));
  if (found === undefined) {
    const text = "Staying in the current cgroup: found neither cpu.rt_runtime_us nor cgroup.procs";
    log("debug", text);
    return;
  }
  log("debug", `Entering the root cgroup (${found.version})`);
  const path = join(mountPoint, found.processes);
  try {
    writeFileSync(path, `${pid}\n`);
  } catch (error) {
    log("warning", `Cannot enter the root cgroup through ${path}: ${strerror(error)}`);
  }
}

function readable(path: string): boolean {
  try {
    accessSync(path, fsConstants.R_OK);
    return true;
  } catch {
    return false;
  }
}

/**
 * Keeps the program in memory, so that no packet waits for a disk (spec config 10.5). JavaScript's heap
 * cannot be locked, see `lockProgramMemory`.
 */
export function lockMemory(
  native: Pick<Native, "liftMemoryLockLimit" | "lockProgramMemory">,
  log: SubsystemLog,
): void {
  const lifting = failure(() => native.liftMemoryLockLimit());
  let lockedBytes = 0;
  // Try even if that failed: a process may be allowed to lock unlimited memory but not to raise the limit.
  const locking = failure(() => {
    lockedBytes = native.lockProgramMemory();
  });
  if (locking === null) {
    const mebibytes = Math.round(lockedBytes / 1024 / 1024);
    log(
      "info",
      `Locked ${mebibytes} MiB of program memory. The heap cannot be locked; set MemorySwapMax=0 to keep it out of swap.`,
    );
  } else if (lifting !== null) {
    log(
      "warning",
      `The daemon's memory is not locked, because RLIMIT_MEMLOCK cannot be raised: ${strerrorWithNumber(lifting)}`,
    );
  } else {
    const reason = strerrorWithNumber(locking);
    log("warning", `Cannot lock memory, so paging may delay the daemon: ${reason}`);
  }
}

/** Loads the library of a compression format, and locks it like the rest of the program. */
export function lockedCodecs(native: Native): Native["compressionCodec"] {
  return (model) => {
    const codec = native.compressionCodec(model);
    // `lockMemory` has already logged why this process cannot lock memory.
    failure(() => native.lockProgramMemory());
    return codec;
  };
}

function failure(action: () => void): unknown {
  try {
    action();
    return null;
  } catch (error) {
    return error;
  }
}
