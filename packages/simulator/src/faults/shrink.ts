import { Violation } from "../checkers/violation.ts";
import { runSimulation, type SimulationOptions, type SimulationResult } from "../simulation.ts";
import type { Fault } from "./fault.ts";
import { minimize } from "./minimize.ts";

/** Whether a run with these faults still fails in the same way. */
export type StillFails = (faults: readonly Fault[]) => Promise<boolean>;

/**
 * Looks for a shorter schedule that still fails. It leaves out ever smaller groups of faults, as long as
 * `stillFails` agrees, and then rounds the times of the rest. The result fails, but need not be the shortest.
 *
 * @param mayTry whether `stillFails` may be called again
 */
export async function shrinkFaults(
  faults: readonly Fault[],
  stillFails: StillFails,
  mayTry: () => boolean,
): Promise<readonly Fault[]> {
  let current = await minimize(faults, stillFails, mayTry);
  for (const digits of [0, 1, 3]) {
    const rounded = current.map((fault) => roundFault(fault, digits));
    if (!mayTry() || JSON.stringify(rounded) === JSON.stringify(current)) break;
    if (await stillFails(rounded)) {
      current = rounded;
      break;
    }
  }
  return current;
}

/** Rounds the numbers of a fault to `digits` places after the point; probabilities and rates keep three. */
function roundFault(fault: Fault, digits: number): Fault {
  const rounded = Object.entries(fault).map(([name, value]) => [
    name,
    typeof value === "number" ? Number(value.toFixed(name.endsWith("Ms") ? digits : 3)) : value,
  ]);
  return Object.fromEntries(rounded) as Fault;
}

const HOUR_MS = 3_600_000;
/** The maximum number of runs in one search. */
const RUNS_MAX = 300;
/**
 * How many random sequences each schedule is tried with. Leaving out one fault changes everything random
 * after it.
 */
const NOISES = 4;

export interface Shrunk {
  readonly faults: readonly Fault[];
  readonly hours: number;
  readonly noise: number;
  readonly result: SimulationResult;
}

/**
 * Looks for fewer faults and a shorter run that break the same property.
 * @param hours length of the failed run
 */
export async function shrinkFailure(
  options: SimulationOptions,
  hours: number,
  failed: SimulationResult,
): Promise<Shrunk> {
  const { reader: _reader, ...quiet } = options;
  const property = propertyOf(failed.violation);
  let shortest: Shrunk = { faults: failed.faults, hours, noise: options.noise ?? 0, result: failed };
  // A failure that comes after the last fault shows only when the cluster may settle.
  const settles = failed.virtualMs >= hours * HOUR_MS ? "cluster" : "nothing";
  let runsLeft = RUNS_MAX;
  const fails = async (faults: readonly Fault[], length: number, noise: number): Promise<boolean> => {
    runsLeft--;
    // Computed from hours as the command line does it, so that the command gives the same run.
    const durationMs = length * HOUR_MS;
    const result = await runSimulation({ ...quiet, faults, noise, durationMs, settles });
    if (propertyOf(result.violation) !== property) return false;
    shortest = { faults, hours: length, noise, result };
    return true;
  };
  const failsWithAnyNoise = async (faults: readonly Fault[]): Promise<boolean> => {
    const first = shortest.noise;
    if (await fails(faults, shortest.hours, first)) return true;
    for (let noise = 0; noise < NOISES && runsLeft > 0; noise++)
      if (noise !== first && (await fails(faults, shortest.hours, noise))) return true;
    return false;
  };
  const endToFailure = async (): Promise<void> => {
    const { faults, result, noise } = shortest;
    const length = Math.max(0.0001, Math.ceil((result.virtualMs / HOUR_MS) * 1e5) / 1e5);
    const before = faults.filter(({ atMs }) => atMs <= result.virtualMs);
    if (length < shortest.hours) await fails(before, length, noise);
  };
  await endToFailure();
  await shrinkFaults(shortest.faults, failsWithAnyNoise, () => runsLeft > 0);
  await endToFailure();
  return shortest;
}

/** Names the property that was violated, to distinguish failures. */
function propertyOf(violation: Error | null): string {
  if (violation === null) return "none";
  return violation instanceof Violation ? violation.property : violation.message;
}
