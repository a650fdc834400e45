import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync } from "node:fs";
import { hostname } from "node:os";
import { dirname } from "node:path";
import { localAddresses } from "@corosync/host-network";
import { DEFAULT_PATHS } from "@corosync/support/defaults";
import { ToolFailure } from "../tool-failure.ts";
import { type LocalDaemon, localDaemon } from "./local-daemon.ts";
import { localPacemaker, type Pacemaker } from "./pacemaker.ts";

/** Holds the lock file and the sockets of open invitations. Only root can enter it. */
const RUN_DIRECTORY = "/run/corosync-cluster";
const LOCK_TIMEOUT_MS = 120_000;

/** The machine that `init`, `invite` and `join` work on. Tests replace it. */
export interface Host {
  readonly name: string;
  /** The addresses of its interfaces, with or without a carrier. */
  readonly addresses: readonly string[];
  /** The directory of corosync.conf and authkey. */
  readonly configDirectory: string;
  readonly daemon: LocalDaemon;
  readonly pacemaker: Pacemaker;
}

export function thisHost(): Host {
  return {
    name: hostname(),
    addresses: localAddresses().map(({ address }) => address),
    configDirectory: dirname(DEFAULT_PATHS.configFile),
    daemon: localDaemon(),
    pacemaker: localPacemaker(),
  };
}

/** Creates the directory for this command's run-time files, and returns its path. */
export function runDirectory(): string {
  mkdirSync(RUN_DIRECTORY, { recursive: true, mode: 0o700 });
  return RUN_DIRECTORY;
}

/**
 * Runs an action while no other `init` or `join` runs on this host. Node has no flock(2), so the program flock locks a
 * descriptor that it shares with this process. The kernel releases the lock however this process ends.
 */
export async function withHostLock<T>(action: () => Promise<T>, directory = runDirectory()): Promise<T> {
  const descriptor = openSync(`${directory}/lock`, "w", 0o600);
  try {
    const flock = spawn("flock", ["3"], {
      stdio: ["ignore", "ignore", "inherit", descriptor],
      signal: AbortSignal.timeout(LOCK_TIMEOUT_MS),
    });
    const [code] = await once(flock, "exit").catch((error: Error) => {
      if (error.name !== "AbortError") throw error;
      return [null];
    });
    if (code !== 0)
      throw new ToolFailure(
        `Cannot lock ${directory}/lock. Wait until the other corosync-cluster command on this host has finished.`,
        "CS_ERR_BUSY",
      );
    return await action();
  } finally {
    closeSync(descriptor);
  }
}
