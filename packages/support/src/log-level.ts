/** All log levels, from most to least severe: the levels of syslog, followed by `trace` (spec config 9.1). */
export const LOG_LEVELS = [
  "emerg",
  "alert",
  "crit",
  "error",
  "warning",
  "notice",
  "info",
  "debug",
  "trace",
] as const;

/** The level of a log line: one of syslog's, or `trace`. */
export type LogLevel = (typeof LOG_LEVELS)[number];
