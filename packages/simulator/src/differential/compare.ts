import { Violation } from "../checkers/violation.ts";
import { runScenario, type Scenario, type ScenarioOutcome } from "../faults/scenario.ts";

/**
 * The differential check: a scenario runs on a ring of our nodes and on one with the timing of C, and ours must not do
 * worse. Single runs vary, so a difference counts only if it shows in the mean of many timings.
 */

/** What is compared. */
export interface Figures {
  /** The most rings that one node installed. */
  readonly rings: number;
  readonly stallMs: number;
  readonly deliveries: number;
  /** Over several timings this is the longest time and not the mean, because fencing relies on a bound. */
  readonly bothQuorateMs: number;
  readonly medianDelayMs: number;
}

/** The mean figures of both rings. */
export interface Comparison {
  readonly timings: number;
  readonly ours: Figures;
  readonly c: Figures;
  /** The figures in which ours is worse. */
  readonly worse: readonly (keyof Figures)[];
}

/** The ring with the timing of C has violated a property, for example by a storm of joins, and ours has not. */
export class ReferenceViolation extends Error {}

/** Runs a scenario with the timing of C on all nodes. @throws ReferenceViolation */
export function runReference(scenario: Scenario): Promise<ScenarioOutcome> {
  const cTimingIds = Array.from({ length: scenario.nodeCount ?? 3 }, (_, i) => i + 1);
  return runScenario({ ...scenario, cTimingIds }).catch((error: Error) => {
    throw error instanceof Violation ? new ReferenceViolation(error.message, { cause: error }) : error;
  });
}

/** The numbers of timings after which the check ends if ours is not worse. */
const STAGES = [1, 4, 12];

/** Each rule has an absolute allowance, below which a difference says nothing. */
const IS_WORSE = {
  rings: (ours, c) => ours > c + 0.5,
  stallMs: (ours, c) => ours > 1.2 * c + 10,
  medianDelayMs: (ours, c) => ours > 1.2 * c + 10,
  deliveries: (ours, c) => ours < 0.9 * c,
  bothQuorateMs: (ours, c) => ours > 1.2 * c + 50,
} satisfies Record<keyof Figures, (ours: number, c: number) => boolean>;

/**
 * Runs a scenario on both rings.
 * @param leastTimings how many timings to run even if ours does well
 * @throws Violation when a checker finds one in our ring; ReferenceViolation
 */
export async function compareWithC(scenario: Scenario, leastTimings = 1): Promise<Comparison> {
  const runs = { ours: [] as Figures[], c: [] as Figures[] };
  for (let timings = 1; ; timings++) {
    const noise = timings - 1;
    const outcome = await runScenario({ ...scenario, noise });
    const reference = await runReference({ ...scenario, noise });
    if (!reference.hadStarted)
      throw new ReferenceViolation("liveness: it delivers nothing before the faults begin");
    runs.ours.push(figuresOf(outcome));
    runs.c.push(figuresOf(reference));
    const isLast = timings >= STAGES.at(-1)!;
    if (timings < leastTimings || !(isLast || STAGES.includes(timings) || timings === leastTimings)) continue;
    const [ours, c] = [mean(runs.ours), mean(runs.c)];
    const names = Object.keys(IS_WORSE) as (keyof typeof IS_WORSE)[];
    const worse = names.filter((name) => IS_WORSE[name](ours[name], c[name]));
    if (worse.length === 0 || isLast) return { timings, ours, c, worse };
  }
}

function figuresOf({ rings, stallMs, deliveries, bothQuorateMs, medianDelayMs }: ScenarioOutcome): Figures {
  const counts = rings.map(({ nodeId }) => rings.filter((ring) => ring.nodeId === nodeId).length);
  return { rings: Math.max(0, ...counts), stallMs, deliveries, bothQuorateMs, medianDelayMs };
}

function mean(runs: readonly Figures[]): Figures {
  const of = (name: keyof Figures) => runs.reduce((sum, run) => sum + run[name], 0) / runs.length;
  return {
    rings: of("rings"),
    stallMs: of("stallMs"),
    deliveries: of("deliveries"),
    bothQuorateMs: Math.max(...runs.map((run) => run.bothQuorateMs)),
    medianDelayMs: of("medianDelayMs"),
  };
}

/** Shows each figure as "ours : C". */
export function describeComparison({ timings, ours, c, worse }: Comparison): string {
  const pair = (name: keyof Figures, digits = 0) =>
    `${ours[name].toFixed(digits)} : ${c[name].toFixed(digits)}`;
  return [
    worse.length === 0 ? "not worse" : `WORSE in ${worse.join(", ")}`,
    `rings ${pair("rings", 1)}`,
    `stall ${pair("stallMs")} ms`,
    `median delay ${pair("medianDelayMs")} ms`,
    `deliveries ${pair("deliveries")}`,
    `both quorate ${pair("bothQuorateMs")} ms`,
    `timings ${timings}`,
  ].join("; ");
}
