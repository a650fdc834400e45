import { readFileSync } from "node:fs";

/** Returns the id of this boot of the machine, in the form that `journalctl -b` takes, or null if the system has none. */
export function bootId(): string | null {
  try {
    return readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim().replaceAll("-", "");
  } catch {
    return null;
  }
}
