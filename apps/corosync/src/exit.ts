import { type CallSite, callSite } from "./logging/call-site.ts";

/** The exit codes of the daemon, with the numbers and names of the C daemon (spec config 10.4). */
export const EXIT = {
  normal: 0,
  /** An option is invalid, or the sockets cannot be created. */
  failure: 1,
  fork: 4,
  logConfiguration: 7,
  configuration: 8,
  fatal: 15,
  stateDirectory: 16,
  acquireLock: 17,
  alreadyRunning: 18,
  serviceStart: 20,
  storeRingId: 21,
  /** A service with a hand-written engine could not save its state at a clean stop. C has no such code. */
  serviceNotSaved: 23,
  /** The requested load test has finished. */
  loadTest: 99,
  /** An unexpected error. This is the status that SIGABRT would give in C (spec config 10.4). */
  abort: 134,
  /** The node was killed on request from another node or from a local client. */
  killed: 255,
} as const;

/**
 * A reason to stop, found while the daemon starts or runs: the text for the log, the exit code and
 * the location that found it, for `exiting with status N at FILE:LINE.` (spec config 3.1).
 */
export class DaemonExit extends Error {
  override readonly name = "DaemonExit";
  readonly exitCode: number;
  readonly site: CallSite;

  constructor(exitCode: number, text: string, options?: ErrorOptions) {
    super(text, options);
    this.exitCode = exitCode;
    // The source of the error is more useful than the code that passed it on.
    this.site = callSite(options?.cause instanceof Error ? options.cause : this);
  }
}
