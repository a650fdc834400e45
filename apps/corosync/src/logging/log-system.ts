import { FlightRecorder } from "@corosync/blackbox";
import type { LogSettings } from "@corosync/config";
import type { LogLevel } from "@corosync/service";
import { type CallSite, callSite } from "../call-site.ts";
import { LEVEL_NUMBER, LineFormat, type LogEntry, type LogIdentity } from "./line-format.ts";
import type { LineTarget } from "./line-target.ts";

/** Writes for one subsystem: MAIN, TOTEM, CPG … */
export type SubsystemLog = (level: LogLevel, text: string) => void;

/** The open targets for a set of log settings. */
export interface LogTargets {
  readonly stderr: LineTarget | null;
  readonly syslog: LineTarget | null;
  /** By path, for every `logFile` in the settings. */
  readonly files: ReadonlyMap<string, LineTarget>;
}

/**
 * The daemon's log: gives each message the C daemon's form, or that of JSON, and hands it to the targets that want it.
 * Settings and targets can be replaced at run time.
 */
export class LogSystem {
  /** Called before each message, so that it can log another message first. */
  beforeEach: (() => void) | null = null;
  readonly #identity: LogIdentity;
  readonly #now: () => number;
  readonly #subsystems = new Map<string, SubsystemLog>();
  #recorder: FlightRecorder | null = null;
  #settings: LogSettings;
  #targets: LogTargets;
  #format: LineFormat;

  /** @param now milliseconds since 1970 */
  constructor(settings: LogSettings, targets: LogTargets, identity: LogIdentity, now: () => number) {
    this.#identity = identity;
    this.#now = now;
    this.#settings = settings;
    this.#targets = targets;
    this.#format = new LineFormat(settings, identity);
  }

  /** Replaces settings and targets; the caller closes the old targets. */
  configure(settings: LogSettings, targets: LogTargets): void {
    this.#settings = settings;
    this.#targets = targets;
    this.#format = new LineFormat(settings, this.#identity);
    if (!settings.blackbox) this.#recorder = null;
    else this.#recorder ??= new FlightRecorder();
  }

  get targets(): LogTargets {
    return this.#targets;
  }

  /** The most recent messages of all levels since `configure`, or null with `blackbox: off`. */
  get recorder(): FlightRecorder | null {
    return this.#recorder;
  }

  subsystem(name: string): SubsystemLog {
    let subsystem = this.#subsystems.get(name);
    if (subsystem === undefined) {
      subsystem = this.#newSubsystem(name);
      this.#subsystems.set(name, subsystem);
    }
    return subsystem;
  }

  /** Logs a text with a given source location instead of the caller's. */
  logAt(site: CallSite, subsystem: string, level: LogLevel, text: string): void {
    this.#take({ timeMs: this.#now(), level, subsystem, text, site });
  }

  /** Formats a line without logging it, for a target's own status reports. */
  lineFor(target: "stderr" | "file", level: LogLevel, text: string): string {
    const entry: LogEntry = { timeMs: this.#now(), level, subsystem: "MAIN", text, site: null };
    return this.#settings.json ? this.#json(entry) : this.#format[target](entry);
  }

  #json({ level, timeMs, subsystem, text, site }: LogEntry): string {
    const { pid, hostName: host } = this.#identity;
    const time = new Date(timeMs).toISOString();
    return JSON.stringify({ level, time, pid, host, subsys: subsystem, ...(site && { site }), msg: text });
  }

  #newSubsystem(name: string): SubsystemLog {
    const take = (level: LogLevel, text: string) => {
      this.beforeEach?.();
      this.#take({ timeMs: this.#now(), level, subsystem: name, text, site: null });
    };
    return function log(this: void, level, text) {
      take(level, text);
    };
  }

  /** @param given usually has no call site: finding one is slow, so it is done only for lines that show it */
  #take(given: LogEntry): void {
    const { level, subsystem, text } = given;
    const number = LEVEL_NUMBER[level];
    this.#recorder?.record({
      timeMs: given.timeMs,
      level: number,
      tag: TAGS[subsystem] ?? 0,
      function: given.site?.function ?? subsystem,
      line: given.site?.line ?? 0,
      text,
    });
    const { json, fileLine, functionName, syslogFacility } = this.#settings;
    const rules = this.#settings.subsystems.get(subsystem) ?? this.#settings.topLevel;
    const toFile = number <= LEVEL_NUMBER[rules.fileLevel];
    const toSyslog = number <= LEVEL_NUMBER[rules.syslogLevel];
    if (!toFile && !toSyslog) return;
    const isShown = fileLine || functionName;
    const entry = isShown && given.site === null ? { ...given, site: callSite(logCallStack()) } : given;
    if (toFile) {
      const line = json ? this.#json(given) : null;
      this.#targets.stderr?.write(line ?? this.#format.stderr(entry));
      const file = rules.logFile === null ? undefined : this.#targets.files.get(rules.logFile);
      file?.write(line ?? this.#format.file(entry));
    }
    if (toSyslog) this.#targets.syslog?.write(this.#format.syslog(entry, syslogFacility));
  }
}

/** The stack of the innermost function called `log`, whose caller wrote the text. */
function logCallStack(): Error {
  const error = new Error("call site");
  const frames = (error.stack ?? "").split("\n");
  const first = frames.findIndex((frame) => / at (?:\S+\.)?#?log /.test(frame));
  error.stack = ["Error", ...frames.slice(Math.max(first, 1))].join("\n");
  return error;
}

/** The subsystem numbers in a flight recorder file, the same as in C Corosync. Unlisted subsystems get 0. */
const TAGS: Readonly<Record<string, number>> = {
  QUORUM: 1,
  SYNC: 2,
  CFG: 3,
  CMAP: 4,
  CPG: 5,
  YKD: 6,
  VOTEQ: 7,
  MAIN: 8,
  QB: 9,
  PLOAD: 10,
  MON: 11,
  SERV: 12,
  WD: 13,
  APIDEF: 14,
  TOTEM: 15,
  KNET: 16,
  STATS: 17,
};
