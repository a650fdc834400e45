import { accessSync, closeSync, constants, openSync, readFileSync, writeFileSync, writeSync } from "node:fs";
import { basename, join } from "node:path";
import type { ReadonlyConfigMap } from "@corosync/config";
import type { StartFault } from "@corosync/config/internal";
import type { Native } from "@corosync/native";
import type { Watchdog, WdEnvironment } from "@corosync/resources";

/** The ioctls of a watchdog device, which need koffi. */
export type WatchdogCalls = Pick<Native, "watchdogTimeout" | "setWatchdogTimeout">;

/** The system paths that the watchdog uses. Tests replace them. */
export interface WatchdogPaths {
  /** The folder in which Linux describes its watchdogs, one subfolder each. */
  readonly watchdogs: string;
  readonly sysrqTrigger: string;
}

const PATHS: WatchdogPaths = {
  watchdogs: "/sys/class/watchdog",
  sysrqTrigger: "/proc/sysrq-trigger",
};

/** A watchdog of this machine, for the service that tickles it. */
export function watchdogEnvironment(
  calls: WatchdogCalls | null,
  paths: WatchdogPaths = PATHS,
): WdEnvironment {
  return {
    openWatchdog: (path) => openWatchdog(path, calls, paths),
    // Like reboot(2), this acts at once and notifies no program.
    endMachine: (how) => writeFileSync(paths.sysrqTrigger, how === "reboot" ? "b" : "o"),
    monotonicNs: () => process.hrtime.bigint(),
  };
}

/** Warns if a watchdog is configured whose timeout the daemon cannot set. */
export function watchdogWarnings(map: ReadonlyConfigMap, calls: WatchdogCalls | null): readonly StartFault[] {
  const key = "resources.watchdog_device";
  const path = map.string(key);
  if (calls !== null || !path || path === "off") return [];
  return [
    {
      severity: "warning",
      key,
      position: map.position(key),
      text: `watchdog_timeout has no effect: the timeout of ${path} cannot be set without the optional package koffi`,
      reason:
        "The watchdog device keeps its own timeout, often 60 s, so a frozen host may be reset much later. Install koffi, or set the timeout with an option of the device's driver.",
      suggestion: null,
    },
  ];
}

function openWatchdog(
  path: string,
  calls: WatchdogCalls | null,
  { watchdogs }: WatchdogPaths,
): Watchdog | "missing" | "refused" {
  try {
    accessSync(path, constants.W_OK);
  } catch {
    return "missing";
  }
  try {
    return new OpenWatchdog(openSync(path, constants.O_WRONLY), calls, timeoutFile(path, watchdogs));
  } catch {
    return "refused";
  }
}

/** Returns the file that holds a device's timeout. `/dev/watchdog` is an alias of `watchdog0`. */
function timeoutFile(path: string, watchdogs: string): string {
  const name = basename(path);
  return join(watchdogs, name === "watchdog" ? "watchdog0" : name, "timeout");
}

/** An open watchdog device. Any write tickles it. */
class OpenWatchdog implements Watchdog {
  constructor(
    readonly descriptor: number,
    readonly calls: WatchdogCalls | null,
    readonly timeoutFile: string,
  ) {}

  setTimeout(seconds: number): number | null {
    // Setting the timeout also tickles the device, which would put off the reset after a resource has failed.
    if (this.#timeout() === seconds) return seconds;
    try {
      this.calls?.setWatchdogTimeout(this.descriptor, seconds);
    } catch {
      // The driver has a fixed timeout, or a narrower range. The caller reports the timeout that remains.
    }
    return this.#timeout();
  }

  #timeout(): number | null {
    try {
      const seconds =
        this.calls?.watchdogTimeout(this.descriptor) ?? Number(readFileSync(this.timeoutFile, "latin1"));
      return Number.isInteger(seconds) && seconds > 0 ? seconds : null;
    } catch {
      return null;
    }
  }

  tickle(): void {
    writeSync(this.descriptor, "\0");
  }

  close(): void {
    try {
      writeSync(this.descriptor, "V");
    } finally {
      // Linux notes the "V" before it calls the driver, so closing may disarm the device even after an error.
      closeSync(this.descriptor);
    }
  }
}
