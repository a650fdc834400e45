import { inspect } from "node:util";
import { CsError } from "@corosync/client";
import { BOOLEAN, CHECKED_LATER, FUNCTION, OBJECT, type OptionSchemas } from "@corosync/support";
import type { SamCluster } from "../cluster/sam-cluster.ts";
import { NO_TIME_LIMIT } from "../supervision/supervision-environment.ts";
import { reportFailures, type SupervisionEvent } from "./events.ts";

/**
 * The options that `sam.initialize` and `supervise` have in common. All times are whole numbers of milliseconds below
 * 2^31.
 */
export interface SupervisionOptions {
  /**
   * The health check interval in milliseconds. The supervised process has failed if it sends no health check for this
   * long. With 0, there is no time limit, and the process fails only by exiting.
   */
  readonly intervalMs: number;
  /**
   * What the supervisor does when the supervised process fails: `quit` ends the supervision, and `restart` starts the
   * program again.
   */
  readonly recovery: "quit" | "restart";
  /**
   * If true, health checks start only when this node has quorum, and the supervised process is ended when quorum is
   * lost. Defaults to false.
   */
  readonly quorum?: boolean;
  /**
   * If true, the program's state is published in the daemon's configuration map (cmap), under `resources.process.`.
   * Defaults to false.
   */
  readonly cmap?: boolean;
  /**
   * If true, the supervisor requests each health check, instead of waiting for the program to send one. Defaults to
   * false.
   */
  readonly onDemand?: boolean;
  /**
   * The time in milliseconds between the warning signal, or a request to terminate, and SIGKILL. Child processes that
   * the supervised process leaves behind get the same time, counted from its exit. Defaults to `intervalMs`, or to 5000
   * if `intervalMs` is 0.
   */
  readonly killAfterMs?: number;
  /** The delay in milliseconds before a failed program is restarted. Defaults to 0. */
  readonly restartDelayMs?: number;
  /**
   * The upper limit in milliseconds for an exponentially growing restart delay. After each failure the delay doubles,
   * and becomes at least 100 ms. The delay returns to `restartDelayMs` once the program has run for
   * `maxRestartDelayMs`.
   *
   * By default, the delay grows only while the restarted program keeps failing before it calls `start`, up to 10000 ms.
   */
  readonly maxRestartDelayMs?: number;
  /** The maximum number of times that a failed program is restarted. By default there is no limit. */
  readonly maxRestarts?: number;
  /**
   * Called with each event of the supervision, for logging. The default handler writes the events `restart`,
   * `giving up`, `check error` and `start overdue` to standard error; setting this option replaces that handler.
   *
   * The function runs in the supervisor process. The exception is the `check error` of a health callback, which is
   * reported in the supervised process.
   */
  readonly onEvent?: (event: SupervisionEvent) => void;
  /** The connection to the cluster that the options `quorum` and `cmap` use. Defaults to the daemon on this machine. */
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

/** The supervision options after the defaults have been filled in. */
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
