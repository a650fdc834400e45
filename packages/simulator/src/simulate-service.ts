import type { DefinedService } from "@corosync/service";
import { checkOptions, expecting, FUNCTION, OBJECT, type OptionSchemas, POSITIVE } from "@corosync/support";
import { Violation } from "./checkers/violation.ts";
import { PROFILES } from "./profile.ts";
import { runSimulation, type SimulationOptions } from "./simulation.ts";
import { type ServiceSimulation, ServiceWorkload } from "./workloads/service-workload.ts";

/**
 * Every fault of `chaos`, with more partitions, and no other load. No disk is lost: a cluster that has lost them all
 * cannot know that it had a state, and the author's assertions would be blamed.
 */
export const SERVICE_PROFILE = { ...PROFILES.chaos, partitions: 0.5, load: 0, amnesia: 0 };

const OPTIONS: OptionSchemas<ServiceSimulation<unknown, unknown>> = {
  operate: FUNCTION,
  told: FUNCTION,
  check: FUNCTION,
  checkAtEnd: FUNCTION,
  upgradeFrom: expecting("the result of defineService", (value) => "definition" in Object(value)),
  seeds: expecting("a list of integers", (value) => Array.isArray(value) && value.every(Number.isInteger)),
  nodeCount: POSITIVE,
  durationMs: POSITIVE,
  settings: OBJECT,
};

/**
 * Runs a service of `defineService` on simulated clusters, under partitions, crashes, pauses, packet loss and killed
 * callers.
 *
 * @throws Error that names the seed, when `operate` or a check fails; nodes differ; a query changes the state; the
 *   service throws a TypeError or the like, returns a promise, or uses a clock, a timer or random numbers of its own; a
 *   call is never answered; or no call succeeds
 */
export async function simulateService<State, Client, Told = undefined>(
  service: DefinedService<State, Client>,
  options: ServiceSimulation<NoInfer<State>, NoInfer<Client>, Told>,
): Promise<void> {
  if (service?.definition === undefined)
    throw new TypeError("The service must be the result of defineService.");
  checkOptions(options, OPTIONS, ["operate"]);
  const { seeds = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10], nodeCount = 5, durationMs = 20_000 } = options;
  let successes = 0;
  let lastRejection: unknown;
  for (const seed of seeds) {
    const workload = new ServiceWorkload(service, options, { seed, durationMs });
    await runService(workload, { nodeCount, profile: SERVICE_PROFILE, becomesIdle: false });
    successes += workload.successes;
    lastRejection = workload.lastRejection ?? lastRejection;
  }
  if (successes === 0)
    throw new Error("No call of operate has succeeded, so nothing was tested.", { cause: lastRejection });
}

/** Makes one run. @throws Error that names the seed */
export async function runService<State, Client, Told>(
  workload: ServiceWorkload<State, Client, Told>,
  cluster: Pick<SimulationOptions, "nodeCount" | "profile" | "quorum" | "becomesIdle">,
): Promise<void> {
  const { violation } = await runSimulation({
    ...workload.run,
    ...cluster,
    workload,
    check: (event) => workload.observe(event),
  });
  if (violation === null) return;
  throw new Error(`${describeFailure(violation)}\nTo repeat this run, pass seeds: [${workload.run.seed}].`, {
    cause: violation,
  });
}

/** An author can do nothing about a failed check of the ring, and does not know its name. */
function describeFailure(error: Error): string {
  if (!(error instanceof Violation) || error.property === "service") return error.message;
  return `The simulated cluster has failed, which is a fault of Corosync and not of your service. Please report it, with this text: ${error.message}`;
}
