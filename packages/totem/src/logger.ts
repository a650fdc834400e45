/**
 * The part of a pino logger that is used, so that this package need not depend on pino. Corosync's levels are those of
 * syslog. A logger that has one of them as a custom level, such as `notice`, gets it; any other gets pino's nearest.
 */
export interface Logger {
  /** Returns a logger that adds the subsystem to each line. */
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
