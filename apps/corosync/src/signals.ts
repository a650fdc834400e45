import type { StopRequest } from "./stop-request.ts";

export interface SignalActions {
  reopenLogs(): void;
  /** Rereads the log settings and reopens the log files. */
  reloadLogging(): void;
  /** Writes what the flight recorder holds to a file. */
  dumpFlightData(): void;
  /** Writes the flight recorder's file synchronously, because the process is about to end. */
  dumpFlightDataNow(): void;
  /** Handles an unexpected error, after which the process can no longer be trusted. */
  crashed(error: Error): void;
}

/** Makes TERM, INT and QUIT stop the daemon cleanly (spec config 10.6), even during startup. */
export function handleStopSignals(stop: StopRequest): void {
  for (const signal of ["SIGTERM", "SIGINT", "SIGQUIT"] as const) {
    process.on(signal, () => stop.request({ kind: "requested", text: "Node was shut down by a signal" }));
  }
}

/**
 * Installs the other signal handlers. HUP and USR1, which end the C daemon, reopen the log files for log rotation, and
 * HUP rereads the log settings first. USR2 and ABRT write the flight recorder's file (spec config 9.7), and ABRT then
 * ends the process. XFSZ is ignored, so exceeding a file size limit is only a write error.
 */
export function handleSignals(actions: SignalActions): void {
  const { reopenLogs, crashed } = actions;
  process.on("SIGHUP", () => actions.reloadLogging());
  process.on("SIGUSR1", reopenLogs);
  process.on("SIGUSR2", () => actions.dumpFlightData());
  process.once("SIGABRT", () => {
    actions.dumpFlightDataNow();
    process.kill(process.pid, "SIGABRT");
  });
  process.on("SIGXFSZ", () => undefined);
  process.on("uncaughtException", crashed);
  process.on("unhandledRejection", (reason) => {
    crashed(reason instanceof Error ? reason : new Error(`unhandled rejection: ${String(reason)}`));
  });
}
