import { Violation } from "../checkers/violation.ts";
import { runScenario } from "../faults/scenario.ts";
import { type Cost, costOf, type HostCase } from "./lost-hosts.ts";

/** The rings on which each case runs. "C again" has another timing, and so shows what chance alone gives. */
export const RINGS = ["C", "C again", "ours", "mixed"] as const;
export type Ring = (typeof RINGS)[number];
export type Costs = Readonly<Record<Ring, Cost>>;

const FIGURES = ["fenced", "allFenced", "reset", "downSeconds"] as const;
/** By how much a sum may exceed the higher one of C. */
const SUM_FACTOR = 1.1;
/** The share of the cases that may be left out. */
const LEFT_OUT_SHARE = 0.05;
/** What C's membership rules violate at times: by a storm of joins, or a late merge. */
const VIOLATED_BY_C = ["progress", "L5"];
/**
 * The most events of one run. A storm that grows slowly stays below the simulator's other limits, and would take hours.
 * Most runs have less than half a million, and storms that C survived had up to about five million.
 */
const MAX_EVENTS = 10_000_000;

/** The case as it runs on one ring. */
export function onRing(scenario: HostCase, ring: Ring, seed: number): HostCase {
  const { senders, cTimingIds = [] } = scenario;
  return {
    maxEvents: MAX_EVENTS,
    ...scenario,
    noise: ring === "C again" ? seed + 1 : seed,
    cTimingIds: { C: senders, "C again": senders, ours: [], mixed: cTimingIds }[ring],
  };
}

/**
 * Runs a case on all rings.
 * @returns the costs, or why the case has to be left out
 * @throws Violation
 */
export async function compareRings(scenario: HostCase, seed: number): Promise<Costs | string> {
  const costs = {} as Record<Ring, Cost>;
  let reason: string | undefined;
  for (const ring of RINGS) {
    try {
      costs[ring] = costOf(scenario, await runScenario(onRing(scenario, ring, seed)));
    } catch (error) {
      if (ring === "ours" || !(error instanceof Violation && VIOLATED_BY_C.includes(error.property)))
        throw error;
      reason = `the ring "${ring}" violates ${error.message}`;
    }
  }
  return reason ?? costs;
}

/** Whether a ring has lost more healthy hosts than C, or was down for far longer. */
export function isWorse({ C, ...costs }: Costs, ring: Ring): boolean {
  if (ring === "C") return false;
  const { fenced, reset, downSeconds } = costs[ring];
  return fenced > C.fenced || reset > C.reset || downSeconds > 1.5 * C.downSeconds + 5;
}

/** The rounded sums of one ring. */
export function totalCost(cases: readonly Costs[], ring: Ring): Cost {
  const sum = (name: keyof Cost) => Math.round(cases.reduce((total, one) => total + one[ring][name], 0));
  return {
    fenced: sum("fenced"),
    allFenced: sum("allFenced"),
    reset: sum("reset"),
    downSeconds: sum("downSeconds"),
    stale: sum("stale"),
  };
}

/** Returns why a sweep fails, if it does. @param count the number of cases, including those that were left out */
export function sweepFailures(cases: readonly Costs[], count: number): string[] {
  const failures = (["ours", "mixed"] as const).flatMap((ring) =>
    FIGURES.flatMap((name) => {
      const sum = totalCost(cases, ring)[name];
      const ofC = Math.max(totalCost(cases, "C")[name], totalCost(cases, "C again")[name]);
      return sum > SUM_FACTOR * ofC ? `${name} is ${sum} in the ring "${ring}", and ${ofC} with C` : [];
    }),
  );
  if (cases.length < (1 - LEFT_OUT_SHARE) * count)
    failures.push(`only ${cases.length} of ${count} cases were compared`);
  return failures;
}
