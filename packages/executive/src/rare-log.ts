import type { LogLevel } from "@corosync/service";
import { LogLimiter } from "@corosync/support";

/** Writes a log line. `subsystem` is the name that the C daemon's log shows in brackets, e.g. `MAIN`. */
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
