import { LOG_LEVELS, type LogLevel } from "@corosync/support";
import { LOGGING_DEFAULTS } from "@corosync/support/defaults";
import { ON_OFF } from "../catalogue/catalogue-key.ts";
import { keyName } from "../catalogue/key-catalogue.ts";
import { PRIORITIES, SWITCH, SYSLOG_FACILITIES } from "../catalogue/other-keys.ts";
import {
  ConfigError,
  type ConfigErrorCode,
  type ConfigErrorDetails,
  invalidChoice,
  PARSE_ERROR_PREFIX,
} from "../config-error.ts";
import type { ReadonlyConfigMap } from "../config-map.ts";
import type { LogFiles } from "./environment.ts";

/** The log file and the log levels of one subsystem of the daemon, such as TOTEM or CPG (spec config 9.1, 9.5). */
export interface SubsystemLogSettings {
  /** Least severe level that goes to the log file, and to stderr. */
  readonly fileLevel: LogLevel;
  readonly syslogLevel: LogLevel;
  /** Path of the log file, or null for none. */
  readonly logFile: string | null;
}

/** The settings of the `logging` section of corosync.conf, with defaults applied. */
export interface LogSettings {
  readonly timestamp: "off" | "on" | "hires";
  readonly fileLine: boolean;
  readonly functionName: boolean;
  readonly blackbox: boolean;
  /**
   * True if the log is written as one JSON object per line instead of plain text. This is `logging.json`, a key that C
   * Corosync does not have.
   */
  readonly json: boolean;
  readonly toStderr: boolean;
  readonly toSyslog: boolean;
  readonly syslogFacility: string;
  /** The log settings for subsystems that have no `logger_subsys` section. */
  readonly topLevel: SubsystemLogSettings;
  readonly subsystems: ReadonlyMap<string, SubsystemLogSettings>;
}

/** The subsystems that the daemon itself has (spec config 9.4). */
export const OWN_SUBSYSTEMS: readonly string[] = [
  "MAIN",
  "SERV",
  "CFG",
  "CMAP",
  "CPG",
  "QUORUM",
  "VOTEQ",
  "YKD",
  "PLOAD",
  "MON",
  "WD",
  "APIDEF",
  "STATS",
  "SYNC",
  "TOTEM",
  "KNET",
  "QB",
];
/** The level that each value of `debug` forces. */
const DEBUG_LEVELS = { off: null, on: "debug", trace: "trace" } as const;
export const MAX_SUBSYSTEMS = 32;
export const MAX_SUBSYSTEM_BYTES = 63;

/** Returns the subsystem that a `subsys` key of the map names, or undefined for any other key. */
export function subsystemOfKey(key: string): string | undefined {
  return /^logging\.logger_subsys\.([^.]+)\.subsys$/.exec(key)?.[1];
}

/**
 * Reads the logging section in the order of the C daemon, checking each log file (spec config 9.6).
 * @throws ConfigError of step "logging"
 */
export function readLogging(map: ReadonlyConfigMap, environment: LogFiles): LogSettings {
  const fileLine = readChoice(map, "logging.fileline", ON_OFF) === "on";
  const functionName = readChoice(map, "logging.function_name", ON_OFF) === "on";
  const timestamp =
    readChoice(map, "logging.timestamp", ["on", "off", "hires"]) ?? LOGGING_DEFAULTS.timestamp;
  const blackbox = (readChoice(map, "logging.blackbox", ON_OFF) ?? LOGGING_DEFAULTS.blackbox) === "on";
  const top = readLoggingSection(map, "logging", environment);
  const sections = readSubsystems(map, environment);
  // The facility is global: a section that names one sets it for all subsystems (spec config 9.5).
  const lastWithFacility = [top, ...sections.values()].findLast(({ facility }) => facility !== undefined);
  return {
    timestamp,
    fileLine,
    functionName,
    blackbox,
    json: readSwitch(map, "logging.json") ?? false,
    toStderr: top.toStderr ?? LOGGING_DEFAULTS.to_stderr === "yes",
    toSyslog: top.toSyslog ?? LOGGING_DEFAULTS.to_syslog === "yes",
    syslogFacility: lastWithFacility?.facility ?? LOGGING_DEFAULTS.syslog_facility,
    topLevel: resolve(top, {}),
    subsystems: new Map([...sections].map(([name, section]) => [name, resolve(section, top)])),
  };
}

/** Applies a subsystem's own settings on top of the top-level ones. */
function resolve(own: SectionLogSettings, top: SectionLogSettings): SubsystemLogSettings {
  const logFile = own.logFile ?? top.logFile ?? null;
  const debugLevel = DEBUG_LEVELS[own.debug ?? "off"];
  const toLogFile = own.toLogFile ?? top.toLogFile ?? false;
  return {
    fileLevel: debugLevel ?? own.filePriority ?? top.filePriority ?? LOGGING_DEFAULTS.logfile_priority,
    syslogLevel: debugLevel ?? own.syslogPriority ?? top.syslogPriority ?? LOGGING_DEFAULTS.syslog_priority,
    logFile: toLogFile ? logFile : null,
  };
}

function readSubsystems(map: ReadonlyConfigMap, environment: LogFiles): Map<string, SectionLogSettings> {
  const known = new Set(OWN_SUBSYSTEMS);
  const sections = new Map<string, SectionLogSettings>();
  for (const key of map.keysUnder("logging.logger_subsys.")) {
    const name = subsystemOfKey(key);
    if (name === undefined) continue;
    known.add(name);
    if (name.length > MAX_SUBSYSTEM_BYTES || known.size > MAX_SUBSYSTEMS) {
      throw loggingError(
        "invalid-subsystem",
        `Subsystem "${name}" exceeds the limit of ${MAX_SUBSYSTEMS} subsystems, or of ${MAX_SUBSYSTEM_BYTES} bytes for a name`,
        { key, value: name },
      );
    }
    sections.set(name, readLoggingSection(map, `logging.logger_subsys.${name}`, environment));
  }
  return sections;
}

/** The settings in `logging { }` or one `logger_subsys { }`; undefined where the section has none. */
interface SectionLogSettings {
  readonly toStderr?: boolean | undefined;
  readonly toSyslog?: boolean | undefined;
  readonly toLogFile?: boolean | undefined;
  readonly facility?: string | undefined;
  readonly syslogPriority?: LogLevel | undefined;
  readonly filePriority?: LogLevel | undefined;
  readonly logFile?: string | undefined;
  readonly debug?: "on" | "off" | "trace" | undefined;
}

/**
 * Reads one section in the order of the C daemon (spec config 9.6). Keys that are obsolete in 3.x are overridden by
 * their replacements, and have no effect at the top level.
 * @param section the section's path in the map
 * @throws ConfigError of step "logging"
 */
function readLoggingSection(
  map: ReadonlyConfigMap,
  section: string,
  environment: LogFiles,
): SectionLogSettings {
  const key = (name: string): string => `${section}.${name}`;
  const isTopLevel = section === "logging";
  const toStderr = readSwitch(map, key("to_stderr"));
  const toSyslog = readSwitch(map, key("to_syslog"));
  const facility = readChoice(map, key("syslog_facility"), SYSLOG_FACILITIES);
  const syslogLevel = readPriority(map, key("syslog_level"));
  const syslogPriority = readPriority(map, key("syslog_priority"));
  const logFile = readLogFile(map, key("logfile"), environment);
  const toFile = readSwitch(map, key("to_file"));
  const toLogFile = readSwitch(map, key("to_logfile"));
  return {
    toStderr,
    toSyslog,
    toLogFile: toLogFile ?? (isTopLevel ? undefined : toFile),
    facility,
    syslogPriority: syslogPriority ?? (isTopLevel ? undefined : syslogLevel),
    filePriority: readPriority(map, key("logfile_priority")),
    logFile,
    debug: readChoice(map, key("debug"), ["on", "off", "trace"]),
  };
}

/** @param message without its final period */
function loggingError(code: ConfigErrorCode, message: string, details: ConfigErrorDetails): ConfigError {
  return new ConfigError("logging", code, `${message}.`, details, PARSE_ERROR_PREFIX);
}

function readChoice<const Choice extends string>(
  map: ReadonlyConfigMap,
  key: string,
  allowed: readonly Choice[],
): Choice | undefined {
  const value = map.string(key);
  const choice = allowed.find((one) => one === value);
  if (value === undefined || choice !== undefined) return choice;
  throw loggingError("invalid-choice", invalidChoice(keyName(key), value, allowed), { key, value, allowed });
}

function readSwitch(map: ReadonlyConfigMap, key: string): boolean | undefined {
  const value = readChoice(map, key, SWITCH);
  return value === undefined ? undefined : value === "yes" || value === "on";
}

/** Reads a `*_priority`, in any letter case. trace is not a valid one. */
function readPriority(map: ReadonlyConfigMap, key: string): LogLevel | undefined {
  const value = map.string(key);
  if (value === undefined) return undefined;
  const lower = value.toLowerCase();
  const level = lower === "err" ? "error" : LOG_LEVELS.find((known) => known === lower);
  if (level !== undefined && level !== "trace") return level;
  throw loggingError("invalid-choice", invalidChoice(keyName(key), value, PRIORITIES), {
    key,
    value,
    allowed: PRIORITIES,
  });
}

function readLogFile(map: ReadonlyConfigMap, key: string, environment: LogFiles): string | undefined {
  const path = map.string(key);
  if (path === undefined) return undefined;
  const failure = environment.checkLogFile(path);
  if (failure === null) return path;
  const message = `Cannot open the log file ${path}: ${failure.reason} (${failure.errno})`;
  throw loggingError("inaccessible-log-file", message, { key, value: path });
}
