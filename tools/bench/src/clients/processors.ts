import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import type { Host } from "@corosync/lab";

/** The numbers of the processors on which this process may run. */
export function usableProcessors(status = readFileSync("/proc/self/status", "utf8")): number[] {
  const list = /^Cpus_allowed_list:\s*(\S+)$/m.exec(status);
  if (list === null) throw new Error("/proc/self/status does not name the processors");
  return list[1]!.split(",").flatMap((range) => {
    const [first, last = first] = range.split("-").map(Number);
    return Array.from({ length: last! - first! + 1 }, (_, offset) => first! + offset);
  });
}

/** Pins all threads of a process to these processors. */
export function keepOnProcessors(pid: number, processors: readonly number[]): void {
  execFileSync("taskset", ["--all-tasks", "--cpu-list", "--pid", processors.join(), String(pid)]);
}

/** Starts a low-priority busy loop on a processor. It takes only a few percent from other processes there. */
export function keepBusy(processor: number, host: Host): void {
  const untilParentExits = 'while kill -0 "$PPID"; do :; done';
  const command = [
    "taskset",
    "--cpu-list",
    String(processor),
    "nice",
    "-n",
    "19",
    "sh",
    "-c",
    untilParentExits,
  ];
  host.spawn(command, `busy loop on processor ${processor}`);
}
