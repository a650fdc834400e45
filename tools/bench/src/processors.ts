import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";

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
