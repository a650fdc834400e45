import { readlinkSync } from "node:fs";

/** Returns whether a daemon's process is C Corosync rather than Node. Returns null if that is unknown. */
export function isCProgram(pid: number): boolean | null {
  try {
    return !/node/.test(readlinkSync(`/proc/${pid}/exe`));
  } catch {
    return null;
  }
}
