/** How many subjects are remembered. The one that was logged least recently is forgotten first. */
const SUBJECTS_MAX = 1024;
/** How many reasons are counted separately for each subject. Further reasons share one counter. */
const REASONS_MAX = 8;
const LATEST_MAX = 16;

/** The latest error of a peer. */
export interface PeerError {
  readonly peer: string;
  readonly reason: string;
  /** When it was reported, on the caller's clock. */
  readonly atMs: number;
}

/** The lines that were logged since a time. */
interface Window {
  startMs: number;
  lines: number;
}

interface Subject extends Window {
  reason: string;
  atMs: number;
  /** The number of lines that were not logged, by reason. */
  readonly suppressed: Map<string, number>;
}

/**
 * Limits the log lines that bad input can cause, for each subject, such as a peer. The next line about a subject says
 * how many were suppressed.
 */
export class LogLimiter {
  readonly #intervalMs: number;
  readonly #linesPerSubject: number;
  readonly #linesInAll: number;
  /** Oldest first by their last line, or by their first report if none has been logged. */
  readonly #subjects = new Map<string, Subject>();
  readonly #all: Window = { startMs: Number.NEGATIVE_INFINITY, lines: 0 };

  /** Both limits count lines per interval. `linesInAll` keeps forged addresses from flooding the log. */
  constructor({ intervalMs = 1000, linesPerSubject = 1, linesInAll = 64 } = {}) {
    this.#intervalMs = intervalMs;
    this.#linesPerSubject = linesPerSubject;
    this.#linesInAll = linesInAll;
  }

  /**
   * Returns the line to log, or null if it is suppressed.
   * @param nowMs monotonic time
   * @param reason one of a small set of texts, by which suppressed lines are counted
   */
  admit(subject: string, text: string, nowMs: number, reason = ""): string | null {
    const record = this.#subjects.get(subject) ?? this.#add(subject);
    record.reason = reason;
    record.atMs = nowMs;
    const { suppressed } = record;
    this.#expire(record, nowMs);
    this.#expire(this.#all, nowMs);
    if (record.lines >= this.#linesPerSubject || this.#all.lines >= this.#linesInAll) {
      const name = suppressed.has(reason) || suppressed.size < REASONS_MAX ? reason : "other reasons";
      suppressed.set(name, (suppressed.get(name) ?? 0) + 1);
      return null;
    }
    for (const window of [record, this.#all]) if (window.lines++ === 0) window.startMs = nowMs;
    this.#subjects.delete(subject);
    this.#subjects.set(subject, record);
    const counts = suppressed.has(reason) ? [`${suppressed.get(reason)} more suppressed`] : [];
    for (const [other, times] of suppressed) if (other !== reason) counts.push(`${times} × "${other}"`);
    suppressed.clear();
    return counts.length === 0 ? text : `${text} (${counts.join(", ")})`;
  }

  /** Where the subjects are peers: the latest error of each of the last 16. */
  get latest(): readonly PeerError[] {
    const last = [...this.#subjects].slice(-LATEST_MAX);
    return last.map(([peer, { reason, atMs }]) => ({ peer, reason, atMs }));
  }

  /** Empties a window that is over. A clock that was set back ends it too, or nothing would be logged for long. */
  #expire(window: Window, nowMs: number): void {
    if (nowMs < window.startMs || nowMs - window.startMs >= this.#intervalMs) window.lines = 0;
  }

  #add(subject: string): Subject {
    if (this.#subjects.size >= SUBJECTS_MAX) this.#subjects.delete(this.#subjects.keys().next().value!);
    const record = { startMs: 0, lines: 0, reason: "", atMs: 0, suppressed: new Map() };
    this.#subjects.set(subject, record);
    return record;
  }
}
