import { readFileSync } from "node:fs";

/** With this signal, kill(2) checks for errors but sends nothing. */
const NULL_SIGNAL = 0;

/** Returns true if a process with this id exists, even if the process belongs to another user or /proc hides it. */
export function processExists(pid: number): boolean {
  try {
    return process.kill(pid, NULL_SIGNAL);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
}

/**
 * Returns the name of a process, as `ps` shows it. Returns "" if the process does not exist, or the system has no
 * /proc.
 */
export function processName(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/comm`, "utf8").replace(/\n$/, "");
  } catch {
    return "";
  }
}
