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

/** How a command is supervised. */
export interface SuperviseOptions extends SupervisionOptions {
  /**
   * The kind of program that the command runs. With `sam`, the default, it uses this package or speaks its protocol,
   * and starts its health checks itself. With `plain` it knows nothing of SAM: it counts as running from its first
   * moment, and `probe` judges its health.
   */
  readonly program?: "sam" | "plain";
  /**
   * Checks whether a plain program is healthy, four times per interval. With `lines` the program reports its own health
   * by writing lines to the file descriptor in its variable COROSYNC_SAM_PIPE_FD. By default the program counts as
   * healthy as long as it runs.
   */
  readonly probe?: HealthProbe | "lines";
  /** How long the first health check of a plain program may take. The default is the interval. */
  readonly startTimeoutMs?: number;
  /** The environment of the command. The default is that of this process. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /**
   * Whether this process's signals are passed on to the instance while the supervision lasts. SIGTERM, SIGINT and
   * SIGQUIT then end the supervision instead of this process. The default is true. With false not even Ctrl-C reaches
   * the instance, so call `terminate` before you exit. If this process exits with 143 after it has passed on SIGTERM, it
   * ends by that signal instead, which systemd counts as a clean stop.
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
 * Runs a command under supervision. The application runs in a child, so this process survives its failures. Resolves
 * when the first instance is about to start.
 *
 * @throws TypeError or CsError CS_ERR_INVALID_PARAM for an invalid option;
 *   with `quorum` or `cmap`, any error from connecting to the daemon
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
