import { readFileSync } from "node:fs";
import { loadavg } from "node:os";
import type { MemoryUse, MonEnvironment } from "@corosync/resources";

/** `loadavg` returns the averages over 1, 5 and 15 minutes. */
const FIFTEEN_MINUTES_INDEX = 2;

/** Memory and load of this machine, for the service that watches them. */
export const machineLoad: MonEnvironment = {
  memory: () => {
    try {
      return parseMemory(readFileSync("/proc/meminfo", "latin1"));
    } catch {
      return null;
    }
  },
  load15: () => loadavg()[FIFTEEN_MINUTES_INDEX] ?? null,
  monotonicNs: () => process.hrtime.bigint(),
};

/**
 * Reads memory and swap from `/proc/meminfo`. Cached pages count as free, as in C (spec services-quorum-cmap-cfg 7.1).
 * @returns null if the total memory is missing
 */
export function parseMemory(text: string): MemoryUse | null {
  if (!/^MemTotal: +\d+ kB$/m.test(text)) return null;
  const bytes = (name: string) => {
    const kilobytes = new RegExp(`^${name}: +(\\d+) kB$`, "m").exec(text)?.[1] ?? 0;
    return Number(kilobytes) * 1024;
  };
  return {
    total: bytes("MemTotal") + bytes("SwapTotal"),
    free: bytes("MemFree") + bytes("Cached") + bytes("SwapFree"),
  };
}
