import { CsError } from "@corosync/client";
import {
  BOOLEAN,
  checkArgument,
  checkOptions,
  expecting,
  NOT_NEGATIVE,
  OBJECT,
  type OptionSchemas,
  STRING,
  STRINGS,
} from "@corosync/support";
import { daemonCluster } from "../cluster/daemon-cluster.ts";
import { ProcessKeys } from "../cluster/process-keys.ts";
import { QuorumWatch } from "../cluster/quorum-watch.ts";
import type { SamCluster } from "../cluster/sam-cluster.ts";
import { SignalForwarder } from "./forward-signals.ts";
import type { HealthProbe } from "./health-probes.ts";
import { Supervisor, type SupervisorStart } from "./supervisor.ts";
import {
  type CompleteOptions,
  completeOptions,
  SUPERVISION_OPTIONS,
  type SupervisionOptions,
} from "./supervisor-options.ts";

/** Options of `supervise`. */
export interface SuperviseOptions extends SupervisionOptions {
  /**
   * The kind of program that the command runs. Defaults to `sam`.
   *
   * - `sam`: the program uses this package or implements its protocol, and starts its health checks itself.
   * - `plain`: the program knows nothing of SAM. It counts as running as soon as it is spawned, and `probe` decides
   *   whether it is healthy.
   */
  readonly program?: "sam" | "plain";
  /**
   * How the health of a `plain` program is checked. A function is called four times per interval. With `"lines"`, the
   * program reports its own health by writing lines to the file descriptor that its environment variable
   * COROSYNC_SAM_PIPE_FD names. By default, the program counts as healthy for as long as it runs.
   */
  readonly probe?: HealthProbe | "lines";
  /**
   * The time in milliseconds within which a `plain` program must pass its first health check. Defaults to `intervalMs`.
   */
  readonly startTimeoutMs?: number;
  /** The environment variables of the command. Defaults to `process.env`. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /**
   * Whether signals that this process receives are forwarded to the supervised process. Defaults to true.
   *
   * If true, SIGTERM, SIGINT and SIGQUIT end the supervision instead of ending this process. If this process exits with
   * code 143 after it has forwarded SIGTERM, it terminates by that signal instead, which systemd counts as a clean
   * stop.
   *
   * If false, not even Ctrl-C reaches the supervised process, so call `terminate` before you exit.
   */
  readonly forwardSignals?: boolean;
}

const OPTIONS: OptionSchemas<SuperviseOptions> = {
  ...SUPERVISION_OPTIONS,
  program: expecting('"sam" or "plain"', (value) => value === "sam" || value === "plain"),
  probe: expecting('a function or "lines"', (value) => typeof value === "function" || value === "lines"),
  startTimeoutMs: NOT_NEGATIVE,
  env: OBJECT,
  forwardSignals: BOOLEAN,
};

/** The default probe. A program that has exited is not probed. */
const alwaysHealthy: HealthProbe = () => Promise.resolve(true);

/** What `startSupervisor` needs. It derives the rest of a `SupervisorStart` from this. */
interface StartOptions
  extends Omit<SupervisorStart, "policy" | "quorum" | "keys">,
    Pick<CompleteOptions, "recovery" | "cmap"> {
  readonly cluster: SamCluster;
  readonly forwardSignals: boolean;
}

/**
 * Runs a command in a child process, and restarts or ends the command when it fails. The calling process is the
 * supervisor, and survives failures of the command. Resolves when the command is about to start for the first time.
 *
 * @example
 * ```ts
 * import { supervise } from "@corosync/sam";
 *
 * const supervisor = await supervise("/usr/sbin/nginx", ["-g", "daemon off;"], {
 *   program: "plain",
 *   intervalMs: 5000,
 *   recovery: "restart",
 *   maxRestarts: 10,
 *   probe: async (signal) => (await fetch("http://127.0.0.1/health", { signal })).ok,
 * });
 * const { exitCode, restarts } = await supervisor.outcome;
 * console.log(`nginx ended with ${exitCode} after ${restarts} restarts`);
 * ```
 *
 * @throws TypeError or CsError CS_ERR_INVALID_PARAM for an invalid option. With the option `quorum` or `cmap`, any
 *   error from connecting to the daemon is thrown too.
 */
export async function supervise(
  command: string,
  args: readonly string[],
  options: SuperviseOptions,
): Promise<Supervisor> {
  checkArgument("command", command, STRING);
  checkArgument("args", args, STRINGS);
  checkOptions(options, OPTIONS, ["intervalMs", "recovery"]);
  const complete = completeOptions(options);
  const cluster = options.cluster ?? daemonCluster();
  const quorum = complete.quorum ? await QuorumWatch.open(cluster) : null;
  return startSupervisor(quorum, {
    ...complete,
    command,
    args,
    health: options.program === "plain" ? (options.probe ?? alwaysHealthy) : "commands",
    startTimeoutMs: options.startTimeoutMs ?? complete.intervalMs,
    env: options.env ?? process.env,
    forwardSignals: options.forwardSignals ?? true,
    cluster,
  });
}

/**
 * Registers with cmap if the options ask for it, and starts the first instance.
 * @param quorum is closed by the supervisor, or here if this function throws
 */
export async function startSupervisor(quorum: QuorumWatch | null, start: StartOptions): Promise<Supervisor> {
  let forwarder: SignalForwarder | null = null;
  try {
    const nowNs = () => process.hrtime.bigint();
    const policy = { recovery: start.recovery, quorum: quorum !== null, cmap: start.cmap };
    const keys = start.cmap
      ? await ProcessKeys.register(start.cluster, process.pid, policy, start.intervalMs, nowNs)
      : null;
    // Signals are caught only now, so that they can still end this process while the daemon does not answer.
    // The handlers must be in place before the constructor of `Supervisor` spawns the first instance. They run only in a
    // later turn of the event loop, so they cannot use `supervisor` before it is assigned.
    if (start.forwardSignals)
      forwarder = new SignalForwarder({
        terminate: (signal) => void supervisor.terminate(signal),
        pass: (signal, target) => supervisor.pass(signal, target),
      });
    const supervisor: Supervisor = new Supervisor({ ...start, policy, quorum, keys });
    void supervisor.outcome.then(() => forwarder?.stop());
    return supervisor;
  } catch (error) {
    forwarder?.stop();
    await quorum?.close();
    throw error instanceof CsError ? error : new CsError("CS_ERR_LIBRARY", "sam register", { cause: error });
  }
}
