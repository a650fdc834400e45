import { readFileSync } from "node:fs";

/** Returns the kernel's name for a process (at most 15 bytes), or an empty string if it is gone. */
export function processName(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/comm`, "utf8").replace(/\n$/, "");
  } catch {
    return "";
  }
}
