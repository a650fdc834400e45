import { readFileSync } from "node:fs";

/** With this signal, kill(2) checks for errors but sends nothing. */
const NULL_SIGNAL = 0;

/** Whether a process exists. This works even when it belongs to another user, and when /proc hides it. */
export function processExists(pid: number): boolean {
  try {
    return process.kill(pid, NULL_SIGNAL);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
}

/** The name of a process, as `ps` shows it. It is empty if the process is gone, or the system has no /proc. */
export function processName(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/comm`, "utf8").replace(/\n$/, "");
  } catch {
    return "";
  }
}
