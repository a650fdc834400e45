import { Option } from "@commander-js/extra-typings";
import {
  type Comparison,
  compareWithC,
  describeComparison,
  ReferenceViolation,
} from "../differential/compare.ts";
import { KNOWN_CASES } from "../differential/known-cases.ts";
import { randomCase } from "../differential/random-case.ts";
import { isMuchWorse, judgeSweep } from "../differential/sweep-verdict.ts";
import { runScenario, type Scenario } from "../faults/scenario.ts";
import { integer, newParser } from "./command-line.ts";

async function main(): Promise<void> {
  const {
    seed: first,
    seeds: count,
    slow,
    known,
    timings,
    trace,
    noise,
  } = newParser("npm test -- differential")
    .description(
      'Compares a ring of this implementation with a ring that has the timing of C Corosync. Figures are shown as "ours : C".',
    )
    .option("--seed <S>", "the seed of the first random case", integer("seed", 0, 2 ** 32 - 1), 1)
    .option("--seeds <COUNT>", "the number of random cases", integer("seeds", 1, 1e6), 1)
    .option("--slow", "generate cases with slow processors, some of them with 16 nodes", false)
    .option("--known <TEXT>", "run the known cases whose title contains TEXT, instead of random cases")
    .option(
      "--timings <COUNT>",
      "run each case with at least this many random timings",
      integer("timings", 1, 1e6),
      1,
    )
    .addOption(
      new Option("--trace <RING>", "print the case, and the events of one run on this ring").choices([
        "ours",
        "c",
      ]),
    )
    .option("--noise <N>", "the number of the random timing that --trace runs", integer("noise", 0, 1e6), 0)
    .parse()
    .opts();
  const cases: [string, Scenario][] =
    known === undefined
      ? Array.from({ length: count }, (_, i) => [
          `seed ${first + i}`,
          randomCase(first + i, { isSlow: slow }),
        ])
      : Object.entries(KNOWN_CASES).filter(([title]) => title.includes(known));
  if (cases.length === 0) throw new Error(`No known case has "${known}" in its title`);
  let failed = 0;
  const comparisons: Comparison[] = [];
  for (const [title, scenario] of cases) {
    if (trace !== undefined) {
      console.log(`${title}: ${JSON.stringify(scenario)}`);
      const cTiming = trace === "c" ? (scenario.nodeCount ?? 3) : 0;
      await runScenario(
        { ...scenario, noise, profile: { ...scenario.profile, cTiming } },
        { line: console.log },
      );
      continue;
    }
    const comparison = await compareWithC(scenario, timings).catch((error: Error) => error);
    if (comparison instanceof ReferenceViolation) {
      console.log(
        `${title}: not compared, because the ring with the timing of C violates ${comparison.message}`,
      );
      continue;
    }
    const isViolation = comparison instanceof Error;
    console.log(`${title}: ${isViolation ? `FAILED ${comparison.message}` : describeComparison(comparison)}`);
    if (!isViolation) comparisons.push(comparison);
    if (isViolation || (known !== undefined && comparison.worse.length > 0)) failed++;
    if (known === undefined && (isViolation || isMuchWorse(comparison)))
      console.log(
        `  To repeat: npm test -- differential${slow ? " --slow" : ""} --seed ${scenario.seed} --seeds 1`,
      );
  }
  if (trace !== undefined) return;
  const checks = [
    ...(known === undefined ? judgeSweep(comparisons) : []),
    { text: `${failed} of ${cases.length} cases failed`, passed: failed === 0 },
  ];
  for (const { text, passed } of checks) console.log(`${passed ? "ok" : "FAILED"}: ${text}`);
  if (checks.some(({ passed }) => !passed)) process.exitCode = 1;
}

// The reader of the trace may have seen enough and closed the pipe.
process.stdout.on("error", () => process.exit());
await main().catch((error: Error) => {
  console.error(`${error.message}\nUse --help to list the options.`);
  process.exitCode = 2;
});
