import { totalmem } from "node:os";

const MEBIBYTE = 1024 * 1024;
/** Four times the 128 MiB that pmxcfs may send before it reads. */
const WANTED_BYTES = 512 * MEBIBYTE;

/**
 * The most bytes of events that may be queued for all clients together. The default is a quarter of the memory. A small
 * machine gives up to half, to get as near as it can to what real programs need.
 * @param configuredMebibytes `system.ipc_backlog_limit`; 0 chooses the default
 * @param cgroupBytes the memory limit of the daemon's cgroup. Without a limit, Node reports 0, undefined or about 2^64.
 */
export function backlogBytes(
  configuredMebibytes: number,
  machineBytes = totalmem(),
  cgroupBytes: number | undefined = process.constrainedMemory(),
): number {
  if (configuredMebibytes > 0) return configuredMebibytes * MEBIBYTE;
  const memoryBytes = Math.min(machineBytes, cgroupBytes || machineBytes);
  return Math.floor(Math.max(memoryBytes / 4, Math.min(memoryBytes / 2, WANTED_BYTES)));
}
