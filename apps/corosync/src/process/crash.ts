import { setTimeout as delay } from "node:timers/promises";
import { escapeControls } from "@corosync/support";
import { DaemonExit, EXIT } from "../exit.ts";
import type { LogSystem } from "../logging/log-system.ts";
import type { TargetOpener } from "../logging/open-targets.ts";
import type { Starter } from "./background.ts";
import { exitDaemon } from "./exit-daemon.ts";

/** The longest wait for slow log targets at exit, in milliseconds. */
export const LOG_DEADLINE_MS = 1_000;
/** How long the log may still be written after a second error, in milliseconds. */
const SECOND_ERROR_MS = 200;

/** Reports an internal error and ends the daemon, whose state can no longer be trusted. */
export class Crash {
  readonly #logs: LogSystem;
  readonly #targets: TargetOpener;
  readonly #starter: Starter;
  #crashing = false;
  /** Writes the flight recorder's file. It is set once the state directory is known. */
  dumpFlightData: () => void = () => undefined;
  /** Records the exit in the state directory. It is set once the daemon holds its lock. */
  recordExit: (exitCode: number, reason: string) => Promise<void> = async () => undefined;

  constructor(logs: LogSystem, targets: TargetOpener, starter: Starter) {
    this.#logs = logs;
    this.#targets = targets;
    this.#starter = starter;
  }

  /** Logs the error and its stack, and exits with the status that SIGABRT would give in C. */
  async end(fault: unknown): Promise<never> {
    // A further error is not reported, because the report of the first one may have caused it.
    const isFirst = !this.#crashing;
    this.#crashing = true;
    await (isFirst ? this.#report(fault) : delay(SECOND_ERROR_MS)).catch(() => delay(SECOND_ERROR_MS));
    return exitDaemon(EXIT.abort);
  }

  async #report(fault: unknown): Promise<void> {
    const error = fault instanceof Error ? fault : new Error(`thrown: ${String(fault)}`);
    // The stack begins with the error message, which may have several lines.
    const stack = (error.stack ?? "").split("\n").filter((line) => line.startsWith("    at "));
    const lines = [`Unexpected error: ${error.message}`, ...stack.map((line) => line.trim())];
    if (this.#targets.configured) {
      for (const line of lines) this.#logs.subsystem("MAIN")("emerg", line);
    } else this.#starter.write(lines.map((line) => `${escapeControls(line)}\n`).join(""));
    logExit(
      this.#logs,
      new DaemonExit(EXIT.abort, "Internal error. Please report it with the stack trace above."),
    );
    this.dumpFlightData();
    await Promise.all([this.recordExit(EXIT.abort, lines[0]!), this.#targets.close(LOG_DEADLINE_MS)]);
  }
}

/** Logs the last two lines of a failing daemon: the error and its source location (spec config 3.1). */
export function logExit(logs: LogSystem, { message, exitCode, site }: DaemonExit): void {
  if (message !== "") logs.logAt(site, "MAIN", "error", message);
  const location = `${site.file}:${site.line}`;
  logs.logAt(
    site,
    "MAIN",
    "error",
    `Corosync Cluster Engine exiting with status ${exitCode} at ${location}.`,
  );
}
