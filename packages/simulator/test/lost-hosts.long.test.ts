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
/** The share of the cases that may miss a limit of our own. About 1 % do, and 6 % without the quarantine. */
const BEYOND_LIMIT_SHARE = 0.02;
const TIMEOUT_MS = SEED_COUNT * 100_000;
/** These say that a case was slow, or cost a host or a packet. A violation of any other property fails the sweep. */
const COUNTED = /^(U\d|L5|K2)$/;

/** Checks each seed, and then the share of the worse cases and the sums of the hosts that were compared with C. */
async function sweep(
  suite: string,
  worseShare: number,
  check: (seed: number, compare: (scenario: Scenario) => Promise<void>) => Promise<unknown>,
): Promise<void> {
  const sums = { ours: 0, c: 0, worseCases: 0, beyondLimit: 0 };
  const compare = async (scenario: Scenario) => {
    const { ours, c, isWorse } = await compareLostHosts(scenario);
    sums.ours += ours.fenced;
    sums.c += c.fenced;
    if (isWorse) throw new Violation("U4", `more hosts are lost than with C: ${JSON.stringify({ ours, c })}`);
  };
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEED_COUNT; seed++)
    await check(seed, compare).catch((error: Error) => {
      if (error instanceof ReferenceViolation)
        return console.log(`Seed ${seed} is not compared, because the ring of C violates ${error.message}`);
      console.log(
        `${error.message}\n  To repeat: TEST_SEED=${seed} HOST_SEEDS=1 npm test -- long -t "sweep of ${suite}"`,
      );
      if (!(error instanceof Violation && COUNTED.test(error.property))) throw error;
      sums.worseCases++;
      if (error.property !== "U4") sums.beyondLimit++;
    });
  console.log(
    `${suite}: ${sums.worseCases} of ${SEED_COUNT} cases are worse; hosts lost ${sums.ours} : ${sums.c}`,
  );
  expect(sums.worseCases).toBeLessThanOrEqual(worseShare * SEED_COUNT);
  expect(sums.beyondLimit).toBeLessThanOrEqual(BEYOND_LIMIT_SHARE * SEED_COUNT);
  expect(sums.ours).toBeLessThanOrEqual(HOSTS_FACTOR * sums.c);
}

it(
  "a sweep of maintenance events costs no more hosts than with C (spec totem 6.8)",
  () => sweep("maintenance", 0.02, (seed, compare) => compare(maintenanceCase(seed))),
  TIMEOUT_MS,
);

it(
  "a sweep of unstable minorities does not stop the majority (spec totem 6.8)",
  () =>
    sweep("unstable", 0.05, (seed, compare) => {
      const scenario = unstableCase(seed);
      // A ring with a C member has no quarantine, so it can only be compared with C.
      return scenario.cTimingIds?.length ? compare(scenario) : checkUnstableCase(scenario);
    }),
  TIMEOUT_MS,
);
