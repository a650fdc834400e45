import { expect, it } from "vitest";
import { Violation } from "../src/checkers/violation.ts";
import { ReferenceViolation } from "../src/differential/compare.ts";
import { compareLostHosts } from "../src/differential/lost-hosts.ts";
import { maintenanceCase } from "../src/differential/maintenance-case.ts";
import { checkUnstableCase, type Scenario, unstableCase } from "../src/index.ts";

/** The nightly suites `maintenance` and `unstable` raise it. */
const SEED_COUNT = Number(process.env["HOST_SEEDS"] ?? 6);
/** A few new seeds cannot be judged by a share, so only a whole sweep draws them. */
const FIRST_SEED = process.env["HOST_SEEDS"] ? Number(process.env["TEST_SEED"]) : 1;
/** By how much the sum of the lost hosts may exceed that of C. */
const HOSTS_FACTOR = 1.1;
/** The time limits. A violation of any other property fails the sweep at once. */
const TIME_LIMITS = ["L5", "U1", "U2"];
/** The share of the cases that may miss a time limit. About 1 % do, and 6 % without the quarantine. */
const SLOW_SHARE = 0.02;
/** No case may miss a time limit by more than this factor. */
const HARD_LIMIT_FACTOR = 2;
const TIMEOUT_MS = SEED_COUNT * 100_000;

/** Checks each seed, and then the share of the worse cases and the sums of the hosts that were compared with C. */
async function sweep<Case extends Scenario>(
  suite: string,
  worseShare: number,
  draw: (seed: number) => Case,
  check: (scenario: Case, compare: (scenario: Case) => Promise<void>) => Promise<unknown>,
): Promise<void> {
  const sums = { ours: 0, c: 0, slowCases: 0 };
  const worseSeeds = new Set<number>();
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEED_COUNT; seed++) {
    const report = (text: string) => {
      worseSeeds.add(seed);
      console.log(
        `${text}\n  To repeat: TEST_SEED=${seed} HOST_SEEDS=1 npm test -- long -t "sweep of ${suite}"`,
      );
    };
    const compare = async (scenario: Case) => {
      try {
        const { ours, c, isWorse } = await compareLostHosts(scenario);
        sums.ours += ours.fenced;
        sums.c += c.fenced;
        if (isWorse) report(`U4: more hosts are lost than with C: ${JSON.stringify({ ours, c })}`);
      } catch (error) {
        if (!(error instanceof ReferenceViolation)) throw error;
        console.log(`Seed ${seed} is not compared, because the ring of C violates ${error.message}`);
      }
    };
    await check(draw(seed), compare).catch(async (error: Error) => {
      report(error.message);
      if (!(error instanceof Violation && TIME_LIMITS.includes(error.property))) throw error;
      sums.slowCases++;
      // The violation has ended the run before its remaining checks.
      await check({ ...draw(seed), limitFactor: HARD_LIMIT_FACTOR }, compare);
    });
  }
  console.log(
    `${suite}: ${worseSeeds.size} of ${SEED_COUNT} cases are worse; hosts lost ${sums.ours} : ${sums.c}`,
  );
  expect(worseSeeds.size).toBeLessThanOrEqual(worseShare * SEED_COUNT);
  expect(sums.slowCases).toBeLessThanOrEqual(SLOW_SHARE * SEED_COUNT);
  expect(sums.ours).toBeLessThanOrEqual(HOSTS_FACTOR * sums.c);
}

it(
  "a sweep of maintenance events costs no more hosts than with C (spec totem 6.8)",
  () => sweep("maintenance", 0.02, maintenanceCase, (scenario, compare) => compare(scenario)),
  TIMEOUT_MS,
);

it(
  "a sweep of unstable minorities does not stop the majority (spec totem 6.8)",
  () =>
    sweep("unstable", 0.05, unstableCase, (scenario, compare) =>
      // A ring with a C member has no quarantine, so it can only be compared with C.
      scenario.cTimingIds?.length ? compare(scenario) : checkUnstableCase(scenario),
    ),
  TIMEOUT_MS,
);
