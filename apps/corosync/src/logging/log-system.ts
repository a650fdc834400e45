import { FlightRecorder } from "@corosync/blackbox";
import type { LogSettings } from "@corosync/config";
import type { LogLevel } from "@corosync/engine";
import type { ExecutiveLog } from "@corosync/executive";
import { LOGGING_DEFAULTS } from "@corosync/support/defaults";
import { subsystemLogs } from "@corosync/totem/internal";
import { type DestinationStream, type Logger, pino } from "pino";
import { type CallSite, callSite } from "./call-site.ts";
import { LEVEL_NUMBER, LineFormat, type LogEntry, type LogIdentity, oneLine } from "./line-format.ts";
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

/** Corosync's levels for pino, where a higher number is more severe. */
const PINO_LEVELS = Object.fromEntries(
  Object.entries(LEVEL_NUMBER).map(([level, number]) => [level, 100 - 10 * number]),
) as Record<LogLevel, number>;
const LEVEL_NAMES = new Map(
  Object.entries(PINO_LEVELS).map(([level, number]) => [number, level as LogLevel]),
);

/** The last message of a pino logger, which pino sets on a destination that asks for it. */
interface PinoMetadata {
  lastLevel?: number;
  lastMsg?: string;
  lastObj?: { readonly site?: CallSite };
  lastLogger?: Pick<Logger, "bindings">;
}

/**
 * The daemon's log: a pino logger with a child for each subsystem, and its destination. The destination feeds the
 * flight recorder, applies the levels of corosync.conf, and hands the targets either pino's JSON or the C daemon's line
 * format. Settings and targets can be replaced at run time.
 */
export class LogSystem {
  /** Called before each message, so that it can log another message first. */
  beforeEach: (() => void) | null = null;
  readonly #identity: LogIdentity;
  readonly #now: () => number;
  readonly #logger: Logger<LogLevel>;
  readonly #logToChild: ExecutiveLog;
  /** The subsystems of the child loggers, because `bindings()` parses JSON at each call. */
  readonly #subsystems = new WeakMap<object, string>();
  /** The time of the message that is being logged. */
  #timeMs = 0;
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
    const destination: PinoMetadata & DestinationStream = {
      [Symbol.for("pino.metadata")]: true,
      write: (json) => this.#write(json, destination as Required<PinoMetadata>),
    };
    this.#logger = this.#createLogger(destination);
    this.#logToChild = subsystemLogs(this.#logger);
  }

  /** Logs a message of a subsystem. */
  readonly log: ExecutiveLog = (subsystem, level, text) => {
    this.beforeEach?.();
    this.#logToChild(subsystem, level, text);
  };

  /** Replaces settings and targets; the caller closes the old targets. */
  configure(settings: LogSettings, targets: LogTargets): void {
    this.#settings = settings;
    this.#targets = targets;
    this.#format = new LineFormat(settings, this.#identity);
    if (!settings.blackbox) this.#recorder = null;
    else this.#recorder ??= new FlightRecorder();
  }

  /** The most recent messages of all levels since `configure`, or null with `blackbox: off`. */
  get recorder(): FlightRecorder | null {
    return this.#recorder;
  }

  subsystem(name: string): SubsystemLog {
    const log: SubsystemLog = (level, text) => this.log(name, level, text);
    return log;
  }

  /** Logs a text with a given source location instead of the caller's. */
  logAt(site: CallSite, subsystem: string, level: LogLevel, text: string): void {
    this.#logger.child({ subsys: subsystem })[level]({ site }, text);
  }

  /** Formats a line without logging it, for a target's own status reports. */
  lineFor(target: "stderr" | "file", level: LogLevel, text: string): string {
    if (!this.#settings.json)
      return this.#format[target]({ timeMs: this.#now(), level, subsystem: "MAIN", text, site: null });
    let line = "";
    const write = (json: string) => {
      line = oneLine(json);
    };
    this.#createLogger({ write }).child({ subsys: "MAIN" })[level](text);
    return line;
  }

  #createLogger(destination: DestinationStream): Logger<LogLevel> {
    return pino<LogLevel>(
      {
        // The flight recorder keeps all levels, so the destination filters.
        level: "trace",
        customLevels: PINO_LEVELS,
        useOnlyCustomLevels: true,
        base: { pid: this.#identity.pid, host: this.#identity.hostName },
        formatters: { level: (level) => ({ level }) },
        timestamp: () => {
          this.#timeMs = this.#now();
          return `,"time":"${new Date(this.#timeMs).toISOString()}"`;
        },
      },
      destination,
    );
  }

  /** @param jsonLine pino's line, with its line break */
  #write(jsonLine: string, { lastLevel, lastMsg: text, lastObj, lastLogger }: Required<PinoMetadata>): void {
    const subsystem = this.#subsystems.get(lastLogger) ?? String(lastLogger.bindings()["subsys"]);
    this.#subsystems.set(lastLogger, subsystem);
    const level = LEVEL_NAMES.get(lastLevel)!;
    // Finding the call site is slow, so it is done only for lines that show it.
    const given: LogEntry = { timeMs: this.#timeMs, level, subsystem, text, site: lastObj.site ?? null };
    const number = LEVEL_NUMBER[level];
    this.#recorder?.record({
      timeMs: given.timeMs,
      level: number,
      tag: TAGS[subsystem] ?? 0,
      function: given.site?.function ?? subsystem,
      line: given.site?.line ?? 0,
      text: oneLine(text),
    });
    const { json, fileLine, functionName, syslogFacility } = this.#settings;
    const rules = this.#settings.subsystems.get(subsystem) ?? this.#settings.topLevel;
    const toFile = number <= LEVEL_NUMBER[rules.fileLevel];
    const toSyslog = number <= LEVEL_NUMBER[rules.syslogLevel];
    if (!toFile && !toSyslog) return;
    const isShown = fileLine || functionName;
    const entry = isShown && given.site === null ? { ...given, site: callSite(logCallStack()) } : given;
    if (toFile) {
      const line = json ? oneLine(jsonLine) : null;
      this.#targets.stderr?.write(line ?? this.#format.stderr(entry));
      const file = rules.logFile === null ? undefined : this.#targets.files.get(rules.logFile);
      file?.write(line ?? this.#format.file(entry));
    }
    if (toSyslog) this.#targets.syslog?.write(this.#format.syslog(entry, syslogFacility));
  }
}

/** The stack of the innermost function called `log`, whose caller wrote the text. */
function logCallStack(): Error {
  // The default limit of ten frames could end within the logging functions.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 20;
  const error = new Error("call site");
  Error.stackTraceLimit = stackTraceLimit;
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

/** The settings before the configuration is read. */
export const DEFAULT_LOG_SETTINGS: LogSettings = {
  timestamp: LOGGING_DEFAULTS.timestamp,
  fileLine: false,
  functionName: false,
  blackbox: LOGGING_DEFAULTS.blackbox === "on",
  json: false,
  toStderr: LOGGING_DEFAULTS.to_stderr === "yes",
  toSyslog: LOGGING_DEFAULTS.to_syslog === "yes",
  syslogFacility: LOGGING_DEFAULTS.syslog_facility,
  topLevel: {
    fileLevel: LOGGING_DEFAULTS.logfile_priority,
    syslogLevel: LOGGING_DEFAULTS.syslog_priority,
    logFile: null,
  },
  subsystems: new Map(),
};
