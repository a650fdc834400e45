import { accessSync, closeSync, constants, openSync, readFileSync, writeFileSync, writeSync } from "node:fs";
import { basename, join } from "node:path";
import type { Watchdog, WdEnvironment } from "@corosync/resources";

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
export function watchdogEnvironment(paths: WatchdogPaths = PATHS): WdEnvironment {
  return {
    openWatchdog: (path) => openWatchdog(path, paths),
    // Like reboot(2), this acts at once and notifies no program.
    endMachine: (how) => writeFileSync(paths.sysrqTrigger, how === "reboot" ? "b" : "o"),
    monotonicNs: () => process.hrtime.bigint(),
  };
}

function openWatchdog(path: string, { watchdogs }: WatchdogPaths): Watchdog | "missing" | "refused" {
  try {
    accessSync(path, constants.W_OK);
  } catch {
    return "missing";
  }
  try {
    return new OpenWatchdog(openSync(path, constants.O_WRONLY), timeoutFile(path, watchdogs));
  } catch {
    return "refused";
  }
}

/** Returns the file that holds a device's timeout. `/dev/watchdog` is an alias of `watchdog0`. */
function timeoutFile(path: string, watchdogs: string): string {
  const name = basename(path);
  return join(watchdogs, name === "watchdog" ? "watchdog0" : name, "timeout");
}

/** An open watchdog device. Any write tickles it. Operations that need an ioctl are not available. */
class OpenWatchdog implements Watchdog {
  constructor(
    readonly descriptor: number,
    readonly timeoutFile: string,
  ) {}

  setTimeout(): number | null {
    try {
      const seconds = Number(readFileSync(this.timeoutFile, "latin1"));
      return Number.isInteger(seconds) && seconds > 0 ? seconds : null;
    } catch {
      return null;
    }
  }

  tickle(): void {
    writeSync(this.descriptor, "\0");
  }

  close(): void {
    writeSync(this.descriptor, "V");
    closeSync(this.descriptor);
  }
}
