import { hostname } from "node:os";
import { systemSearchPath } from "@corosync/host-network";
import { escapeControls } from "@corosync/support";
import type { RunCommand } from "./command-line.ts";
import { configure } from "./configure.ts";
import { DaemonExit, EXIT } from "./exit.ts";
import { DEFAULT_LOG_SETTINGS, LogSystem } from "./logging/log-system.ts";
import { TargetOpener } from "./logging/open-targets.ts";
import { writeEarlyError } from "./logging/syslog-target.ts";
import type { Starter } from "./process/background.ts";
import { Crash, LOG_DEADLINE_MS, logExit } from "./process/crash.ts";
import { isStderrJournal } from "./process/systemd.ts";

/**
 * Runs the daemon until it stops, following the steps of spec config 3.1.
 * @param restorePriority undoes a priority that was raised for the start; it is called before the configured one is set
 * @returns the exit code
 */
export async function runDaemon(
  command: RunCommand,
  starter: Starter,
  restorePriority?: () => void,
): Promise<number> {
  process.env["PATH"] = systemSearchPath();
  const identity = { pid: process.pid, hostName: hostname() };
  const nowhere = { stderr: null, syslog: null, files: new Map() };
  const logs = new LogSystem(DEFAULT_LOG_SETTINGS, nowhere, identity, Date.now);
  const targets = new TargetOpener(logs, starter);
  const crash = new Crash(logs, targets, starter);
  const log = logs.subsystem("MAIN");
  try {
    if (command.testOnly) await configure(command, targets, log);
    else {
      // A test of the configuration need not load the ring and the services. A daemon loads all of them here, because
      // an upgrade may replace the files while the daemon runs.
      const { Daemon } = await import("./daemon.ts");
      await new Daemon(command, starter, logs, targets, crash).run(restorePriority);
    }
    log("notice", "Corosync Cluster Engine exiting normally");
    return EXIT.normal;
  } catch (error) {
    if (!(error instanceof DaemonExit)) return crash.end(error);
    if (targets.configured) logExit(logs, error);
    else await reportWithoutLog(error, command, starter);
    return error.exitCode;
  } finally {
    await targets.close(LOG_DEADLINE_MS);
  }
}

/** Reports an error that occurs before the log is set up. The plain message goes to the starter and to syslog. */
async function reportWithoutLog(error: DaemonExit, command: RunCommand, starter: Starter): Promise<void> {
  starter.write(`${escapeControls(error.message)}\n`);
  // The errors of a configuration test are shown only to the user who runs it.
  if (!command.testOnly && !isStderrJournal())
    await writeEarlyError(process.pid, error.message, LOG_DEADLINE_MS);
}
