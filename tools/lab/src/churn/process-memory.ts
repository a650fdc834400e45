import { readFileSync } from "node:fs";

/** Memory of a process as the kernel counts it, in bytes. */
export interface ProcessMemory {
  /** The resident set size, VmRSS. */
  readonly residentBytes: number;
  /** The part that is mapped from files; processes of one program share most of it. */
  readonly fileBytes: number;
}

/** @throws Error when the process is gone */
export function processMemory(pid: number): ProcessMemory {
  return parseProcessStatus(readFileSync(`/proc/${pid}/status`, "latin1"));
}

/** @param status the text of `/proc/PID/status`, which has no memory fields for a dead process */
export function parseProcessStatus(status: string): ProcessMemory {
  return { residentBytes: field(status, "VmRSS"), fileBytes: field(status, "RssFile") };
}

function field(status: string, name: string): number {
  const kibibytes = new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(status)?.[1];
  if (kibibytes === undefined) throw new Error(`the process has exited: its status has no ${name}`);
  return Number(kibibytes) * 1024;
}
