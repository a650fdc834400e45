import type { LogLevel } from "@corosync/service";

/** Writes a log line. `subsystem` is the name that the C daemon's log shows in brackets, e.g. `MAIN`. */
export type ExecutiveLog = (subsystem: string, level: LogLevel, text: string) => void;

const WINDOW_MS = 1000;
/** The most subjects to track at once, so that a peer cannot make the table grow without limit. */
const MAX_SUBJECTS = 256;

/** Limits log lines caused by bad input to one per second and subject, and reports how many were suppressed. */
export class RareLog {
  readonly #subjects = new Map<string, { until: number; leftOut: number }>();

  constructor(
    readonly log: ExecutiveLog,
    readonly nowMs: () => number,
  ) {}

  write(subsystem: string, level: LogLevel, subject: string, text: string): void {
    const now = this.nowMs();
    const key = `${subsystem} ${subject}`;
    const entry = this.#subjects.get(key);
    if (entry !== undefined && now < entry.until) {
      entry.leftOut++;
      return;
    }
    if (entry === undefined && this.#subjects.size >= MAX_SUBJECTS) this.#forget(now);
    if (entry === undefined && this.#subjects.size >= MAX_SUBJECTS) return;
    this.#subjects.set(key, { until: now + WINDOW_MS, leftOut: 0 });
    const more = entry !== undefined && entry.leftOut > 0 ? ` (and ${entry.leftOut} similar messages)` : "";
    this.log(subsystem, level, text + more);
  }

  #forget(now: number): void {
    for (const [key, { until }] of this.#subjects) if (now >= until) this.#subjects.delete(key);
  }
}
