import { readFileSync } from "node:fs";
import type { DaemonProcess } from "./daemon-process.ts";

/** Returns a daemon's resident memory, including mapped files, in MB. */
export function residentMegabytes({ child }: DaemonProcess): number {
  const status = readFileSync(`/proc/${child.pid}/status`, "utf8");
  return (Number(/^VmRSS:\s+(\d+) kB/m.exec(status)![1]) * 1024) / 1e6;
}
