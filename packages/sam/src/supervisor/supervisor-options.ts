import { inspect } from "node:util";
import { CsError } from "@corosync/client";
import { BOOLEAN, CHECKED_LATER, FUNCTION, OBJECT, type OptionSchemas } from "@corosync/support";
import type { SamCluster } from "../cluster/sam-cluster.ts";
import { NO_TIME_LIMIT } from "../supervision/supervision-environment.ts";
import { reportFailures, type SupervisionEvent } from "./events.ts";

/** How a program is supervised. Times are whole numbers of milliseconds below 2^31. */
export interface SupervisionOptions {
  /** An instance fails if it sends no health check for this long. With 0, it fails only by exiting. */
  readonly intervalMs: number;
  /** Whether the supervision ends when an instance fails, or starts the next one. */
  readonly recovery: "quit" | "restart";
  /**
   * Whether health checks start only in a quorate partition, and the instance is ended when quorum is lost. The
   * default is false.
   */
  readonly quorum?: boolean;
  /** Whether cmap shows the state of the program, under `resources.process.`. The default is false. */
  readonly cmap?: boolean;
  /** Whether the supervisor asks for health checks instead of waiting for them. The default is false. */
  readonly onDemand?: boolean;
  /**
   * How long SIGKILL follows after a warning or a request to end. The children that an instance leaves get the same
   * time, from its exit. The default is the interval, or 5000 without one.
   */
  readonly killAfterMs?: number;
  /** How long to wait before a failed instance is replaced. The default is 0. */
  readonly restartDelayMs?: number;
  /**
   * Makes the delay grow up to this limit: after each failure it doubles, to at least 100. It returns to `restartDelayMs`
   * when an instance has run for as long as the limit. By default the delay grows only while restarted instances fail
   * before `start`, up to 10000.
   */
  readonly maxRestartDelayMs?: number;
  /** How many times a failed instance is replaced. By default there is no limit. */
  readonly maxRestarts?: number;
  /**
   * Called with everything that happens, for a log. It replaces the default, which writes the events `restart`,
   * `giving up`, `check error` and `start overdue` to standard error. It runs in the supervisor, except for a health
   * callback's error.
   */
  readonly onEvent?: (event: SupervisionEvent) => void;
  /** How to reach the cluster. The default is the daemon of this machine. */
  readonly cluster?: SamCluster;
}

/** `completeOptions` checks the times and the policy, with the error code of libsam. */
export const SUPERVISION_OPTIONS: OptionSchemas<SupervisionOptions> = {
  intervalMs: CHECKED_LATER,
  recovery: CHECKED_LATER,
  quorum: BOOLEAN,
  cmap: BOOLEAN,
  onDemand: BOOLEAN,
  killAfterMs: CHECKED_LATER,
  restartDelayMs: CHECKED_LATER,
  maxRestartDelayMs: CHECKED_LATER,
  maxRestarts: CHECKED_LATER,
  onEvent: FUNCTION,
  cluster: OBJECT,
};

/** Time between warning and SIGKILL for programs without an interval. */
const DEFAULT_KILL_AFTER_MS = 5_000;
const MAX_INT = 0x7fff_ffff;

/** Options with their defaults. */
export type CompleteOptions = Required<Omit<SupervisionOptions, "cluster" | "maxRestartDelayMs">> & {
  readonly maxRestartDelayMs: number | null;
};

/** @throws CsError CS_ERR_INVALID_PARAM if a value is invalid */
export function completeOptions(options: SupervisionOptions): CompleteOptions {
  const { intervalMs, recovery } = options;
  const defaultKillAfterMs = intervalMs === NO_TIME_LIMIT ? DEFAULT_KILL_AFTER_MS : intervalMs;
  const complete = {
    intervalMs,
    recovery,
    quorum: options.quorum ?? false,
    cmap: options.cmap ?? false,
    onDemand: options.onDemand ?? false,
    killAfterMs: options.killAfterMs ?? defaultKillAfterMs,
    restartDelayMs: options.restartDelayMs ?? 0,
    maxRestartDelayMs: options.maxRestartDelayMs ?? null,
    maxRestarts: options.maxRestarts ?? Number.POSITIVE_INFINITY,
    onEvent: options.onEvent ?? reportFailures,
  };
  checkInteger("intervalMs", intervalMs);
  checkInteger("killAfterMs", complete.killAfterMs);
  checkInteger("restartDelayMs", complete.restartDelayMs);
  if (complete.maxRestartDelayMs !== null) checkInteger("maxRestartDelayMs", complete.maxRestartDelayMs);
  if (complete.maxRestarts !== Number.POSITIVE_INFINITY) checkInteger("maxRestarts", complete.maxRestarts);
  if (complete.maxRestartDelayMs !== null && complete.maxRestartDelayMs < complete.restartDelayMs)
    throw invalid(
      `maxRestartDelayMs must be at least restartDelayMs (${complete.restartDelayMs}), but is ${complete.maxRestartDelayMs}.`,
    );
  if (recovery !== "quit" && recovery !== "restart")
    throw invalid(`recovery must be "quit" or "restart", but is ${JSON.stringify(recovery)}.`);
  return complete;
}

function checkInteger(name: keyof SupervisionOptions, value: number): void {
  if (!Number.isInteger(value) || value < 0 || value > MAX_INT)
    throw invalid(`${name} must be an integer between 0 and ${MAX_INT}, but is ${inspect(value)}.`);
}

function invalid(advice: string): CsError {
  return new CsError("CS_ERR_INVALID_PARAM", "sam initialize", { advice });
}
