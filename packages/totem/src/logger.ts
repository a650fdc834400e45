/**
 * The subset of pino's logger interface that this package uses, so that the package does not have to depend on pino.
 *
 * Corosync uses the log levels of syslog. If the logger defines a syslog level, such as `notice`, as a custom level,
 * lines of that level are logged with it. Otherwise pino's nearest standard level is used.
 */
export interface Logger {
  /** Returns a child logger that adds the subsystem's name, such as "TOTEM", to each line. */
  child(bindings: { readonly subsys: string }): Logger;
  /** Logs at level `fatal`. */
  fatal(message: string): void;
  /** Logs at level `error`. */
  error(message: string): void;
  /** Logs at level `warn`. */
  warn(message: string): void;
  /** Logs at level `info`. */
  info(message: string): void;
  /** Logs at level `debug`. */
  debug(message: string): void;
  /** Logs at level `trace`. */
  trace(message: string): void;
}

const PINO_LEVELS = {
  emerg: "fatal",
  alert: "fatal",
  crit: "fatal",
  error: "error",
  warning: "warn",
  notice: "info",
  info: "info",
  debug: "debug",
  trace: "trace",
} as const;

type LoggerWithCustomLevels = Logger & Partial<Record<keyof typeof PINO_LEVELS, Logger["info"]>>;

/**
 * Returns a function that logs to a child of `logger` for each subsystem, such as TOTEM or CPG. The child has the name
 * as its binding `subsys`. Without a logger, messages are discarded.
 */
export function subsystemLogs(
  logger: Logger | undefined,
): (subsystem: string, level: keyof typeof PINO_LEVELS, text: string) => void {
  if (logger === undefined) return () => undefined;
  const children = new Map<string, LoggerWithCustomLevels>();
  return function log(subsystem, level, text) {
    let child = children.get(subsystem);
    if (child === undefined) {
      child = logger.child({ subsys: subsystem });
      children.set(subsystem, child);
    }
    const method = child[level] ?? child[PINO_LEVELS[level]];
    method.call(child, text);
  };
}
