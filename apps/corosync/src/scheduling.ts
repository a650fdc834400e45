import { readFileSync } from "node:fs";
import { constants, setPriority } from "node:os";
import { strerrorWithNumber } from "@corosync/codec";
import type { SystemSettings } from "@corosync/config";
import type { Native } from "@corosync/native";
import type { SubsystemLog } from "./logging/log-system.ts";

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
    log("warning", `Could not set priority ${nice}: ${strerrorWithNumber(error)}`);
  }
}

/** Whether V8 was told at its start to collect garbage without other threads, as `bin/corosync.js` has it. */
export function othersMayWait(): boolean {
  return process.execArgv.includes("--single-threaded-gc");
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

/** Sets the nice value through Node, without native calls. */
export const setNice: SchedulingCalls["setNice"] = (nice) => setPriority(nice);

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
    log?.("warning", `Could not set SCHED_RR at priority ${priority}: ${strerrorWithNumber(error)}`);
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
