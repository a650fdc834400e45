/** The exit codes of the daemon, with the numbers and names of the C daemon (spec config 10.4). */
export const EXIT = {
  normal: 0,
  /** An option is invalid, or the sockets cannot be created. */
  failure: 1,
  fork: 4,
  logConfiguration: 7,
  configuration: 8,
  fatal: 15,
  stateDirectory: 16,
  acquireLock: 17,
  alreadyRunning: 18,
  serviceStart: 20,
  storeRingId: 21,
  /** The requested load test has finished. */
  loadTest: 99,
  /** An unexpected error. This is the status that SIGABRT would give in C (spec config 10.4). */
  abort: 134,
  /** The node was killed on request from another node or from a local client. */
  killed: 255,
} as const;
