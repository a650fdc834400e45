import type { DaemonExit } from "../exit.ts";

/**
 * The reason why a running daemon stops: a request or a fatal error. The text is for the log, and is null if the reason
 * has already been logged. The detail then repeats it, unless a client has asked for the shutdown.
 */
export type ExitReason =
  | { readonly kind: "requested"; readonly text: string | null; readonly detail?: string | undefined }
  | DaemonExit;

/**
 * Collects requests to stop the daemon. The first reason wins, and a second signal makes the daemon hurry. A shutdown
 * requested through a service does not count as a signal, because systemd follows it with a SIGTERM.
 */
export class StopRequest {
  readonly reason: Promise<ExitReason>;
  readonly #requested = new AbortController();
  readonly #hurry = new AbortController();
  #signalled = false;
  #resolve: (reason: ExitReason) => void = () => undefined;

  constructor() {
    this.reason = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  /** Aborts on the first request. */
  get requested(): AbortSignal {
    return this.#requested.signal;
  }

  /** Aborts on the second signal. */
  get hurry(): AbortSignal {
    return this.#hurry.signal;
  }

  request(reason: ExitReason): void {
    const signal = "kind" in reason && reason.text !== null;
    if (signal && this.#signalled) this.#hurry.abort();
    this.#signalled ||= signal;
    this.#resolve(reason);
    this.#requested.abort();
  }
}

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
  // Startup may wait for the network. Until `handleSignals`, these would end the process.
  for (const signal of ["SIGHUP", "SIGUSR2"] as const) process.on(signal, () => undefined);
  for (const signal of ["SIGTERM", "SIGINT", "SIGQUIT"] as const) {
    process.on(signal, () => stop.request({ kind: "requested", text: "Stopping because of a signal" }));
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
