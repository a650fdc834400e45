import { abortable, type ServiceStatus, whenAborted } from "@corosync/engine";
import { summaryOf } from "@corosync/engine/internal";
import { checkOptions, NOT_NEGATIVE } from "@corosync/support";
import {
  type CheckedServices,
  isQuorate,
  lockWarning,
  noQuorumReason,
  quarantineNotice,
  ringReason,
} from "./node-checks.ts";

/** The result of `health`. */
export interface Health {
  /**
   * The answer for a liveness probe. The value does not depend on other nodes. It is false if restarting the program
   * would help, which is the case when:
   *
   * - the option `reconnect` is not set, and the program's node has stopped, or has been failing to answer these checks
   *   for 10 seconds;
   * - the storage of a replicated state has failed;
   * - the cluster object has been closed.
   */
  readonly live: boolean;
  /**
   * The answer for a readiness probe: true if the program can make writes. That requires all of the following:
   *
   * - The node has quorum.
   * - The ring is delivering messages.
   * - Every replicated state is writable.
   * - No service is joining, waiting or stopped.
   *
   * Quorum is checked only if the node has the quorum service, and the ring only if the node has the cpg service. A
   * node that was started with `startExecutive` may lack either.
   */
  readonly ready: boolean;
  /** The reasons why the program is not ready. The list is empty exactly when `ready` is true. */
  readonly reasons: string[];
  /**
   * Problems that need attention but do not affect `ready`, such as a nearly full store, a quarantined node, or a
   * quorate ring that grants no locks. Absent if there are no such problems.
   */
  readonly warnings?: string[];
  /**
   * The status of each service on this node that was created with `defineService`. Empty if the node does not answer.
   */
  readonly services: ServiceStatus[];
}

/** Options of `health`. */
export interface HealthOptions {
  /**
   * The time in milliseconds after which the check reports "not ready". Defaults to 800, because Kubernetes waits 1 s
   * for a probe by default.
   */
  readonly timeoutMs?: number;
}

/**
 * A problem that a readiness check reports:
 *
 * - A string is the reason why the program is not ready.
 * - `{ live: false, reason }` means that the program will not become ready until it is restarted.
 * - `{ warning }` needs attention, but leaves the program ready.
 */
export type Unready =
  string | { readonly live: false; readonly reason: string } | { readonly warning: string };

/**
 * A custom check for `Cluster.health`. The function returns the problem that it found, or null if the program is ready.
 * It must return immediately when `signal` aborts. If it throws, the program is not ready, and the error's message is
 * the reason.
 */
export type ReadinessCheck = (signal: AbortSignal) => Unready | null | Promise<Unready | null>;

const TIMEOUT_MS = 800;
/** How long a node may fail to answer and still count as live, since it may merely be short of processor time. */
const SILENCE_MS = 10_000;
/** All services synchronize in each new ring. A rollout that adds or removes one must continue while it is inactive. */
const READY_STATES: readonly ServiceStatus["state"][] = ["serving", "synchronizing", "inactive"];

/** How far `close` of a cluster has got. */
export type ClusterState = "open" | "closing" | "closed";

interface MonitoredCluster {
  /** Whether the program outlives the loss of its node. */
  readonly reconnects: boolean;
  state(): ClusterState;
}

/** Decides whether a program is live and ready. It does nothing between checks. */
export class HealthMonitor {
  readonly #services: CheckedServices;
  readonly #cluster: MonitoredCluster;
  readonly #checks = new Set<ReadinessCheck>();
  /** The checks in progress, by their timeout. */
  readonly #running = new Map<number, Promise<Health>>();
  /** When the node first failed to answer a check, unless it has answered since. */
  #silentSinceMs: number | null = null;

  constructor(services: CheckedServices, cluster: MonitoredCluster) {
    this.#services = services;
    this.#cluster = cluster;
  }

  add(check: ReadinessCheck): () => void {
    this.#checks.add(check);
    return () => void this.#checks.delete(check);
  }

  async check(options: HealthOptions = {}): Promise<Health> {
    checkOptions(options, { timeoutMs: NOT_NEGATIVE });
    const { timeoutMs = TIMEOUT_MS } = options;
    let running = this.#running.get(timeoutMs);
    if (running === undefined) {
      running = this.#run(timeoutMs).finally(() => this.#running.delete(timeoutMs));
      this.#running.set(timeoutMs, running);
    }
    return await running;
  }

  async #run(timeoutMs: number): Promise<Health> {
    const health = this.#cluster.state() === "open" ? await this.#probe(timeoutMs) : null;
    // `close` may have been called during the probe.
    const state = this.#cluster.state();
    if (health !== null && state === "open") return health;
    return notReady(`the cluster is ${state}`, { live: state === "closing" });
  }

  /** Asks the node for its quorum, which shows whether it answers at all, and only then runs the checks. */
  async #probe(timeoutMs: number): Promise<Health> {
    const { reconnects } = this.#cluster;
    const signal = AbortSignal.timeout(timeoutMs);
    let quorate: boolean;
    try {
      quorate = await abortable(isQuorate(this.#services, signal), signal);
      this.#silentSinceMs = null;
    } catch (error) {
      if (!signal.aborted)
        return notReady(`this node has stopped: ${messageOf(error)}`, { live: reconnects });
      this.#silentSinceMs ??= performance.now();
      const live = reconnects || performance.now() - this.#silentSinceMs < SILENCE_MS;
      return notReady(`this node did not answer within ${timeoutMs} ms`, { live });
    }
    const node: ReadinessCheck = async () => {
      if (!quorate) return await noQuorumReason(this.#services, signal);
      // The lock service learns of a new quorum through the ring, so its state is read after the ring has delivered.
      const reason = await ringReason(this.#services, signal, timeoutMs);
      return reason ?? (await lockWarning(this.#services, signal));
    };
    const quarantine: ReadinessCheck = () => quarantineNotice(this.#services, quorate, signal);
    const checking = [node, quarantine, ...this.#checks].map((check) => runCheck(check, signal));
    const defined = await definedServices(this.#services, signal);
    return healthOf(await Promise.all(checking), defined);
  }
}

/** The services that were made with `defineService`. If they could not be read, there are none, and `error` says why. */
interface DefinedServices {
  readonly services: ServiceStatus[];
  readonly error: string | null;
}

function definedServices(
  { serviceStatus, optional }: CheckedServices,
  signal: AbortSignal,
): Promise<DefinedServices> {
  const reading = optional.ask("cmap", serviceStatus(signal), signal);
  return abortable(reading, signal).then(
    (services) => ({ services: services?.map(summaryOf) ?? [], error: null }),
    (error) => ({ services: [], error: messageOf(error) }),
  );
}

function healthOf(outcomes: readonly (Unready | null)[], { services, error }: DefinedServices): Health {
  const { live, reasons, warnings } = summarize(outcomes);
  for (const service of services) {
    if (!READY_STATES.includes(service.state)) reasons.push(describeService(service));
    else if (service.state === "inactive") warnings.push(describeService(service));
  }
  // This error is reported only on its own, because a node that is too slow for the other checks also causes it.
  if (error !== null && reasons.length === 0)
    reasons.push(`the status of the services could not be read: ${error}`);
  return { live, ready: reasons.length === 0, reasons, services, ...(warnings.length > 0 && { warnings }) };
}

function summarize(
  outcomes: readonly (Unready | null)[],
): Required<Pick<Health, "live" | "reasons" | "warnings">> {
  const reasons: string[] = [];
  const warnings: string[] = [];
  let live = true;
  for (const outcome of outcomes) {
    if (typeof outcome === "string") {
      reasons.push(outcome);
      continue;
    }
    if (!outcome) continue;
    if ("warning" in outcome) warnings.push(outcome.warning);
    if ("reason" in outcome) {
      reasons.push(outcome.reason);
      if (!outcome.live) live = false;
    }
  }
  return { live, reasons, warnings };
}

/** Runs a check. One that ignores the signal is abandoned one turn after the abort, when the others have answered. */
async function runCheck(check: ReadinessCheck, signal: AbortSignal): Promise<Unready | null> {
  const abandoned = new Promise<string>((resolve) => {
    whenAborted(signal, () => setTimeout(resolve, 0, "a readiness check did not answer in time"));
  });
  try {
    return await Promise.race([check(signal), abandoned]);
  } catch (error) {
    return messageOf(error);
  }
}

function describeService({ name, state, reason }: ServiceStatus): string {
  const text = `the service "${name}" is ${state}`;
  return reason ? `${text}: ${reason}` : text;
}

function notReady(reason: string, { live }: Pick<Health, "live">): Health {
  return { live, ready: false, reasons: [reason], services: [] };
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
