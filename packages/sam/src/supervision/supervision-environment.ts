import type { RecoveryPolicy } from "../recovery-policy.ts";

/** The interval or start timeout with which a health check is never overdue. */
export const NO_TIME_LIMIT = 0;

/** The state of a supervised program, as published in the daemon's configuration map (spec services 10.6). */
export type ProcessState = "stopped" | "running" | "waiting for quorum" | "failed";

/**
 * The exit status of a supervised process. `code` is null if a signal ended the process, and otherwise `signal` is
 * null.
 */
export interface InstanceExit {
  readonly code: number | null;
  /** The number of the signal that ended the process, or null if the process exited by itself. */
  readonly signal: number | null;
}

/** The result of supervising a program, after its last run has ended. */
export interface SupervisionEnd {
  /** True if the last run of the program failed and was not restarted. */
  readonly failed: boolean;
  /** The exit status of the last run of the program, or null if there was no run. */
  readonly exit: InstanceExit | null;
  /** The number of times that the program was restarted after a failure. */
  readonly restarts: number;
}

/** The reason why the supervisor sends the warning signal or SIGKILL to the supervised process. */
export type FailureReason =
  | "missed health check"
  | "quorum lost"
  | "channel closed"
  | "protocol broken"
  | "warning ignored"
  | "marked failed"
  | "shutdown";

/** An instance that has failed and is gone. */
export interface InstanceFailure {
  readonly instanceId: number;
  /** Why the supervisor ended it; null if it ended by itself. */
  readonly reason: FailureReason | null;
  /** Null if it could not be spawned. */
  readonly exit: InstanceExit | null;
  /** Whether it had yet to start its health checks. */
  readonly beforeStart: boolean;
}

/**
 * The timers of a supervision:
 *
 * - `check`: the next health check is overdue;
 * - `request`: with `onDemand`, it is time to ask for that check;
 * - `kill`: an instance has outlived its warning;
 * - `restart`: the delay before the next instance is over;
 * - `start`: a restarted instance is late in starting its health checks.
 */
export type SupervisionTimer = "check" | "request" | "kill" | "restart" | "start";

/** The settings of a supervision. */
export interface SupervisionSettings {
  readonly policy: RecoveryPolicy;
  /** The longest time in ms that a running instance may go without a health check, or `NO_TIME_LIMIT`. */
  readonly intervalMs: number;
  /** Time in ms for the first health check of a plain program, or `NO_TIME_LIMIT`. */
  readonly startTimeoutMs: number;
  /** Time in ms between the warning signal and SIGKILL. */
  readonly killAfterMs: number;
  /** Pause in ms before a failed instance is replaced. */
  readonly restartDelayMs: number;
  /** The limit in ms up to which that pause grows while instances keep failing, or null for the default. */
  readonly maxRestartDelayMs: number | null;
  readonly maxRestarts: number;
  /** Whether the supervisor requests health checks. Otherwise the instance sends them unasked. */
  readonly onDemand: boolean;
  /** Whether the program is unaware of SAM. It then counts as running at once, and a probe checks its health. */
  readonly plain: boolean;
}

/** Carries out the effects of a supervision. Only `restarting` may call back synchronously, with `terminate`. */
export interface SupervisionEnvironment {
  /** Reads a monotonic clock. */
  nowMs(): number;
  /** Starts the process of an instance. The stored data and the warning signal go to it first. */
  spawn(instanceId: number): void;
  /** Whether children of the last instance may still run. If so, a call of `childrenEnded` follows. */
  childrenRemain(): boolean;
  /** Signals the process of the present instance. */
  signal(signal: number, reason: FailureReason): void;
  /** Answers a command of the present instance. @param error a `cs_error_t`, or `NO_ERROR` */
  reply(error: number): void;
  /** Asks the present instance for a health check. */
  requestCheck(): void;
  /** Restarts a timer, or clears it if `ms` is null. */
  setTimer(timer: SupervisionTimer, ms: number | null): void;
  /**
   * Shows a state in cmap.
   * @param publication a number to pass to `statePublished` afterwards, or null if no confirmation is needed
   */
  publish(state: ProcessState, publication: number | null): void;
  /** Updates `last_updated` in cmap, after any command from the instance. */
  touch(): void;
  /** Reports a restarted instance that has yet to ask for its health checks. */
  startOverdue(instanceId: number, afterMs: number): void;
  /** Reports a failure that the next instance will follow after `delayMs`. */
  restarting(failure: InstanceFailure, delayMs: number): void;
  /** Reports a failure that no instance will follow. */
  givingUp(failure: InstanceFailure): void;
  /** Ends the supervision. No instance runs any longer, but its children may. */
  finish(end: SupervisionEnd, keys: KeysAtEnd): void;
}

/** What becomes of the keys in cmap. A watchdog may reset the host if they are left with the state "failed". */
export type KeysAtEnd = "remove" | "leaveFailed";
