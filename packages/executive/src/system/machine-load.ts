import { readFileSync } from "node:fs";
import { loadavg } from "node:os";
import type { MemoryUse, MonEnvironment } from "@corosync/resources";

/** Memory and load of this machine, for the service that watches them. */
export const machineLoad: MonEnvironment = {
  memory: () => {
    try {
      return parseMemory(readFileSync("/proc/meminfo", "latin1"));
    } catch {
      return null;
    }
  },
  load15: () => loadavg()[2] ?? null,
  monotonicNs: () => process.hrtime.bigint(),
};

/**
 * Reads memory and swap from `/proc/meminfo`. Cached pages count as free, as in C (spec services-quorum-cmap-cfg 7.1).
 * @returns null if the total memory is missing
 */
export function parseMemory(text: string): MemoryUse | null {
  const kilobytes = new Map<string, number>();
  for (const [, name, number] of text.matchAll(/^(\w+): +(\d+) kB$/gm)) kilobytes.set(name!, Number(number));
  const bytes = (...names: string[]) =>
    names.reduce((sum, name) => sum + (kilobytes.get(name) ?? 0), 0) * 1024;
  if (!kilobytes.has("MemTotal")) return null;
  return { total: bytes("MemTotal", "SwapTotal"), free: bytes("MemFree", "Cached", "SwapFree") };
}
