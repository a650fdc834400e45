/** How many subjects are remembered. The one that was logged least recently is forgotten first. */
const SUBJECTS_MAX = 1024;
/** How many reasons are counted separately for each subject. Further reasons share one counter. */
const REASONS_MAX = 8;
const LATEST_MAX = 16;
/** The longest interval of a limiter that backs off. */
const BACKOFF_MAX_MS = 600_000;
/** A subject's fault is over when it has not been reported for this long. */
const QUIET_MS = 60_000;

/** The latest error of a peer. */
export interface PeerError {
  readonly peer: string;
  readonly reason: string;
  /** The time at which the error was reported, in milliseconds, as passed to `LogLimiter.admit`. */
  readonly atMs: number;
}

/** The lines that were logged since a time. */
interface Window {
  startMs: number;
  lengthMs: number;
  lines: number;
  /** The time of the latest report, whether it was logged or not. */
  atMs: number;
}

const UNUSED: Window = { startMs: 0, lengthMs: 0, lines: 0, atMs: Number.NEGATIVE_INFINITY };

interface Subject extends Window {
  reason: string;
  /** The number of lines that were not logged, by reason. */
  readonly suppressed: Map<string, number>;
}

/**
 * Limits the rate of the log lines that bad input can cause. Lines are counted separately for each subject, such as a
 * peer's address. The next line that is logged about a subject says how many lines were suppressed.
 */
export class LogLimiter {
  readonly #intervalMs: number;
  readonly #longestMs: number;
  readonly #linesPerSubject: number;
  readonly #linesInAll: number;
  /** Oldest first by their last line, or by their first report if none has been logged. */
  readonly #subjects = new Map<string, Subject>();
  readonly #all: Window = { ...UNUSED };
  /** The suppressed lines of the subjects that were forgotten since the last line. */
  #forgottenLines = 0;

  /**
   * Creates a limiter that allows `linesPerSubject` lines for each subject, and `linesInAll` lines in total, in every
   * `intervalMs` milliseconds. The total limit keeps packets with forged addresses from flooding the log.
   *
   * If `backsOff` is true, the interval doubles for as long as a fault lasts, up to ten minutes. Use that option for
   * faults that an unauthenticated sender can cause.
   */
  constructor({ intervalMs = 1000, linesPerSubject = 1, linesInAll = 64, backsOff = false } = {}) {
    this.#intervalMs = intervalMs;
    this.#longestMs = backsOff ? BACKOFF_MAX_MS : intervalMs;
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
    const { suppressed } = record;
    this.#advance(record, nowMs, QUIET_MS);
    this.#advance(this.#all, nowMs, BACKOFF_MAX_MS);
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
    if (this.#forgottenLines > 0) counts.push(`${this.#forgottenLines} suppressed from other sources`);
    this.#forgottenLines = 0;
    suppressed.clear();
    return counts.length === 0 ? text : `${text} (${counts.join(", ")})`;
  }

  /**
   * The latest error of each of the 16 most recently reported subjects. This list is meant for a limiter whose subjects
   * are peers.
   */
  get latest(): readonly PeerError[] {
    const all = [...this.#subjects];
    const newest = all.toSorted(([, a], [, b]) => a.atMs - b.atMs).slice(-LATEST_MAX);
    const last = all.filter((one) => newest.includes(one));
    return last.map(([peer, { reason, atMs }]) => ({ peer, reason, atMs }));
  }

  /** Empties a window that is over. A clock that was set back ends it too, or nothing would be logged for long. */
  #advance(window: Window, nowMs: number, quietMs: number): void {
    const isNewFault = nowMs - window.atMs >= quietMs;
    window.atMs = nowMs;
    if (isNewFault) window.lengthMs = this.#intervalMs;
    const isOver = nowMs < window.startMs || nowMs - window.startMs >= window.lengthMs;
    if (!isOver || window.lines === 0) return;
    window.lines = 0;
    if (!isNewFault) window.lengthMs = Math.min(2 * window.lengthMs, this.#longestMs);
  }

  #add(subject: string): Subject {
    if (this.#subjects.size >= SUBJECTS_MAX) {
      const [oldest, { suppressed }] = this.#subjects.entries().next().value!;
      for (const times of suppressed.values()) this.#forgottenLines += times;
      this.#subjects.delete(oldest);
    }
    const record = { ...UNUSED, reason: "", suppressed: new Map() };
    this.#subjects.set(subject, record);
    return record;
  }
}
