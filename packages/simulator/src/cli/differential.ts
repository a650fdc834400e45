import { parseArgs } from "node:util";
import { compareWithC, describeComparison, ReferenceViolation } from "../differential/compare.ts";
import { KNOWN_CASES } from "../differential/known-cases.ts";
import { randomCase } from "../differential/random-case.ts";
import { runScenario, type Scenario } from "../faults/scenario.ts";
import { readNumber } from "./command-line.ts";

const USAGE = `usage: simulate:differential [OPTION]...
Compares a ring of our nodes with one that has the timing of C. Figures are shown as "ours : C".
  --seed S         the first random case (default: 1)
  --seeds COUNT    the number of random cases (default: 1)
  --known TEXT     instead, the known cases whose title contains TEXT
  --timings COUNT  the least number of timings of each case (default: 1)
  --trace ours|c   print the case, and the events of one timing instead of comparing
  --noise N        the timing to trace (default: 0)`;

const text = (value: string) => ({ type: "string", default: value }) as const;

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      seed: text("1"),
      seeds: text("1"),
      timings: text("1"),
      noise: text("0"),
      known: { type: "string" },
      trace: { type: "string" },
      help: { type: "boolean" },
    },
  });
  if (values.help) return console.log(USAGE);
  const { known, trace } = values;
  if (trace !== undefined && trace !== "ours" && trace !== "c")
    throw new Error(`--trace must be "ours" or "c", but is "${trace}"`);
  const [first, count, timings, noise] = (["seed", "seeds", "timings", "noise"] as const).map((name) =>
    readNumber(name, values[name], { min: name === "noise" ? 0 : 1, max: 1e6, isInteger: true }),
  ) as [number, number, number, number];
  const cases: [string, Scenario][] =
    known === undefined
      ? Array.from({ length: count }, (_, i) => [`seed ${first + i}`, randomCase(first + i)])
      : Object.entries(KNOWN_CASES).filter(([title]) => title.includes(known));
  if (cases.length === 0) throw new Error(`No known case has "${known}" in its title`);
  let failed = 0;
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
    if (comparison instanceof Error || comparison.worse.length > 0) failed++;
    const result =
      comparison instanceof Error ? `FAILED ${comparison.message}` : describeComparison(comparison);
    console.log(`${title}: ${result}`);
  }
  if (trace === undefined) console.log(`${cases.length - failed} of ${cases.length} cases passed`);
  if (failed > 0) process.exitCode = 1;
}

// The reader of the trace may have seen enough and closed the pipe.
process.stdout.on("error", () => process.exit());
await main().catch((error: Error) => {
  console.error(`${error.message}\nUse --help to list the options.`);
  process.exitCode = 2;
});
