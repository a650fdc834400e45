import type { DefinedService } from "@corosync/service";
import { checkOptions, expecting, FUNCTION, OBJECT, type OptionSchemas, POSITIVE } from "@corosync/support";
import { Violation } from "./checkers/violation.ts";
import { endOf, type Fault } from "./faults/fault.ts";
import { drawPowerCut, FIRST_FAULT_MS } from "./faults/fault-schedule.ts";
import { checkedFault } from "./faults/schedule-file.ts";
import { PROFILES } from "./profile.ts";
import { SeededRandom } from "./runtime/seeded-random.ts";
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
  faults: expecting("a list of faults", Array.isArray),
  settings: OBJECT,
};

/**
 * Tests a service that was created with `defineService` on simulated clusters, in virtual time. By default, each run
 * injects random partitions, crashes, pauses and packet loss, cuts the power of all nodes once, and kills callers. A
 * crash loses or tears the node's unfinished write. The option `faults` specifies the faults instead.
 *
 * In a command, `Date` gives the virtual time, and random values derive from the run's seed.
 *
 * @example
 * ```ts
 * import assert from "node:assert/strict";
 * import { defineService } from "@corosync/service";
 * import { simulateService } from "@corosync/simulator";
 *
 * const service = defineService({
 *   name: "tickets",
 *   id: 20,
 *   requireQuorum: true,
 *   initial: () => ({ last: 0 }),
 *   commands: { next: (state) => ++state.last },
 * });
 *
 * await simulateService(service, {
 *   seeds: [1],
 *   told: () => new Set<number>(),
 *   async operate(client, _random, issued) {
 *     const ticket = await client.next();
 *     assert.ok(!issued.has(ticket), `ticket ${ticket} was issued twice`);
 *     issued.add(ticket);
 *   },
 * });
 * ```
 *
 * @throws Error that names the option or fault, if an option or fault is invalid. A fault is also invalid if it begins
 *   before the service has started on all nodes, or while its node is down.
 * @throws Error that names the seed, if a run fails. If `check` or a function of the service has failed, the error also
 *   names the node, the virtual time, and the command, timer or callback. A run fails in any of these cases:
 * - `operate` or a check fails.
 * - The nodes' states, results or events differ, for example because a command depends on a variable of its module.
 * - A state that a node loads from a journal lacks a write, for example a write to binary data that a variable of the
 *   module has kept from an earlier command.
 * - The service throws a TypeError or a similar programming error. That includes the errors with which the library
 *   refuses a promise as a result, a write in a query, or a call of `setTimeout`.
 * - A timer, a callback, `merge` or an upgrade throws any error.
 * - A node reports a loss of acknowledged commands, although no disk was lost.
 * - After the faults have ended, a node does not resume serving, or a call is never answered.
 * @throws Error if not a single call of `operate` has succeeded after all runs
 */
export async function simulateService<State, Client, Told = undefined>(
  service: DefinedService<State, Client>,
  options: ServiceSimulation<NoInfer<State>, NoInfer<Client>, Told>,
): Promise<void> {
  if (service?.definition === undefined)
    throw new TypeError("The service must be the result of defineService.");
  checkOptions(options, OPTIONS, ["operate"]);
  const { seeds = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10], nodeCount = 5, durationMs = 20_000 } = options;
  checkFaults(options.faults ?? [], nodeCount, durationMs);
  let successes = 0;
  let lastRejection: unknown;
  for (const seed of seeds) {
    const workload = new ServiceWorkload(service, options, { seed, durationMs });
    const addedFaults = drawPowerCut(new SeededRandom(seed ^ 0xc07), nodeCount, durationMs);
    await runService(workload, { nodeCount, profile: SERVICE_PROFILE, addedFaults, becomesIdle: false });
    checkFaultsFollowStart(options.faults ?? [], workload.servedAtMs);
    successes += workload.successes;
    lastRejection = workload.lastRejection ?? lastRejection;
  }
  if (successes === 0)
    throw new Error("No call of operate has succeeded, so nothing was tested.", { cause: lastRejection });
}

/** Refuses a fault that would not happen as it is written, because the run would pass without testing it. */
function checkFaults(faults: readonly Fault[], nodeCount: number, durationMs: number): void {
  for (const [index, item] of faults.entries()) {
    const where = `faults[${index}]`;
    const fault = checkedFault(item, where, nodeCount);
    if (endOf(fault) > durationMs)
      throw new Error(
        `${where}: the fault ends at ${endOf(fault)} ms, but durationMs is ${durationMs}. Raise durationMs.`,
      );
    if ("link" in fault && fault.link)
      throw new Error(`${where}: link must be 0, because the nodes have only one link`);
  }
}

/** Refuses a fault that came before the service had started, because nothing failed over, and the run tested too little. */
function checkFaultsFollowStart(faults: readonly Fault[], servedAtMs: number | null): void {
  const early = faults.findIndex(({ atMs }) => servedAtMs === null || atMs < servedAtMs);
  if (early === -1) return;
  throw new Error(
    `faults[${early}]: the fault begins before the service has started on all nodes, so it tests no failover. Raise atMs to ${FIRST_FAULT_MS} or more.`,
  );
}

/** Makes one run. @throws Error that names the seed */
export async function runService<State, Client, Told>(
  workload: ServiceWorkload<State, Client, Told>,
  cluster: Pick<SimulationOptions, "nodeCount" | "profile" | "quorum" | "addedFaults" | "becomesIdle">,
): Promise<void> {
  const { faults } = workload.options;
  const { violation, skippedFaults } = await runSimulation({
    ...workload.run,
    ...cluster,
    ...(faults && { faults, addsFinalFaults: false }),
    workload,
    check: (event) => workload.observe(event),
  });
  const skipped = faults?.findIndex((fault) => skippedFaults.includes(fault)) ?? -1;
  if (skipped !== -1)
    throw new Error(
      `faults[${skipped}]: the fault's node is already down at that time, because of another fault or the upgrade. Change atMs.`,
    );
  if (violation === null) return;
  const lines = [
    describeFailure(violation),
    workload.circumstances.get(violation),
    `To repeat this run, pass seeds: [${workload.run.seed}].`,
  ];
  throw new Error(lines.filter((line) => line !== undefined).join("\n"), { cause: violation });
}

/** An author can do nothing about a failed check of the ring, and does not know its name. */
function describeFailure(error: Error): string {
  if (!(error instanceof Violation) || error.property === "service") return error.message;
  return `The simulated cluster has failed, which is a fault of Corosync and not of your service. Please report it, with this text: ${error.message}`;
}
