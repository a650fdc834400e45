import type { LogLevel } from "@corosync/engine";
import { LogLimiter } from "@corosync/support";

/**
 * A function that writes a log line. `subsystem` is the name that C Corosync's log shows in brackets, such as `MAIN`.
 */
export type ExecutiveLog = (subsystem: string, level: LogLevel, text: string) => void;

/** Limits log lines caused by bad input to one per second and subject, and reports how many were suppressed. */
export class RareLog {
  readonly #limiter = new LogLimiter();

  constructor(
    readonly log: ExecutiveLog,
    readonly nowMs: () => number,
  ) {}

  write(subsystem: string, level: LogLevel, subject: string, text: string): void {
    const line = this.#limiter.admit(`${subsystem} ${subject}`, text, this.nowMs());
    if (line !== null) this.log(subsystem, level, line);
  }
}
