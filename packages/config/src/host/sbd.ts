/// <reference path="./ini.d.ts" />
import { lstat, readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { MAX_SMALL_FILE_BYTES, QUORUM_DEFAULTS } from "@corosync/support/defaults";
import { readBounded } from "@corosync/support/system";
import { parse } from "ini";
import type { ReadonlyConfigMap } from "../config-map.ts";
import type { StartFault } from "../findings/finding.ts";

// These checks only give advice, and may run without privileges, so a file that cannot be read counts as absent.

const TRUST_KEY = "totem.trust_port_unreachable";
/**
 * Where Debian and Red Hat keep the settings of sbd. They are checked as well as the processes, because sbd starts
 * after the daemon.
 */
const SBD_FILES: readonly string[] = ["/etc/default/sbd", "/etc/sysconfig/sbd"];
/** `systemctl enable sbd` makes this link. */
const SBD_UNIT_LINK = "/etc/systemd/system/corosync.service.requires/sbd.service";

const SYNC_KEY = "quorum.device.sync_timeout";
const DEFAULT_WATCHDOG_S = 5;
/** The timeouts that are advised for the quorum device, as percentages of the watchdog's timeout. */
const ADVISED_PERCENT = { syncTimeout: 80, timeout: 60 };

/**
 * Warns of the settings that are dangerous if this host has sbd.
 * @param root the directory that holds `etc` and `proc`
 */
export async function sbdWarnings(map: ReadonlyConfigMap, root = "/"): Promise<readonly StartFault[]> {
  return [
    ...(await earlyExclusionWarnings(map, root)),
    ...sbdDeviceWarnings(map, await disklessWatchdogS(root)),
  ];
}

/** Returns the watchdog timeout in seconds from this host's settings of sbd, or null if there are none or they name a disk. */
export async function disklessWatchdogS(root = "/"): Promise<number | null> {
  for (const path of SBD_FILES) {
    const text = await readBounded(join(root, path), MAX_SMALL_FILE_BYTES).then(String, () => null);
    if (text === null) continue;
    // A value that is followed by a comment keeps its quotes.
    const value = (name: string) => `${parse(text)[name] ?? ""}`.replace(/["']/g, "");
    if (value("SBD_DEVICE") !== "" || /(^| )-d/.test(value("SBD_OPTS"))) return null;
    const timeout = value("SBD_WATCHDOG_TIMEOUT");
    const number = Number.parseInt(timeout, 10) || DEFAULT_WATCHDOG_S;
    return timeout.includes("ms") ? Math.trunc(number / 1000) : number;
  }
  return null;
}

/** Warns if sbd would distrust the quorum device. Like sbd 1.5.2, it compares whole seconds. */
export function sbdDeviceWarnings(map: ReadonlyConfigMap, watchdogS: number | null): readonly StartFault[] {
  if (watchdogS === null || !map.string("quorum.device.model")) return [];
  const syncMs = map.number(SYNC_KEY, "u32") ?? QUORUM_DEFAULTS.device.sync_timeout;
  if (Math.trunc(syncMs / 1000) <= watchdogS) return [];
  const advisedMs = (percent: number) => (watchdogS * 1000 * percent) / 100;
  return [
    {
      severity: "warning",
      key: SYNC_KEY,
      position: map.position(SYNC_KEY) ?? map.position("quorum.device.model"),
      text: `${SYNC_KEY} (${syncMs} ms) exceeds SBD_WATCHDOG_TIMEOUT (${watchdogS} s): diskless sbd resets every host that loads this file`,
      reason: `If sbd is in use, set sync_timeout to ${advisedMs(ADVISED_PERCENT.syncTimeout)} and timeout to ${advisedMs(ADVISED_PERCENT.timeout)} in quorum.device; see votequorum(5).`,
      suggestion: null,
    },
  ];
}

async function earlyExclusionWarnings(map: ReadonlyConfigMap, root: string): Promise<readonly StartFault[]> {
  const sign = map.string(TRUST_KEY) === "yes" ? await signOfSbd(root) : null;
  if (sign === null) return [];
  return [
    {
      severity: "warning",
      key: TRUST_KEY,
      position: map.position(TRUST_KEY),
      text: `trust_port_unreachable is enabled on a host with sbd (${sign}): a resource can run on two nodes at once`,
      reason:
        "A node that is excluded early can stay quorate for the token timeout plus the consensus timeout, and fencing by watchdog does not " +
        "wait that long.",
      suggestion: null,
    },
  ];
}

/** Whether sbd runs on this host, or will start with the daemon. Its settings exist wherever it is installed. */
export async function isSbdInUse(root = "/"): Promise<boolean> {
  const link = await lstat(join(root, SBD_UNIT_LINK)).catch(() => null);
  return link !== null || isSbdRunning(root);
}

async function isSbdRunning(root: string): Promise<boolean> {
  const entries = await readdir(join(root, "proc")).catch(() => []);
  for (const pid of entries.filter((name) => /^\d+$/.test(name))) {
    // The process may have exited in the meantime.
    const name = await readFile(join(root, "proc", pid, "comm"), "utf8").catch(() => null);
    if (name === "sbd\n") return true;
  }
  return false;
}

/** Returns the evidence that this host has sbd, as a clause for a warning, or null. */
async function signOfSbd(root: string): Promise<string | null> {
  if (await isSbdRunning(root)) return "sbd is running";
  for (const path of SBD_FILES) {
    const found = await stat(join(root, path)).catch(() => null);
    if (found !== null) return `${path} exists`;
  }
  return null;
}
