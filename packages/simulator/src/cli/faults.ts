import { Option } from "@commander-js/extra-typings";
import { drawnFault, FAULT_KINDS } from "../differential/drawn-fault.ts";
import {
  type Costs,
  compareRings,
  isWorse,
  onRing,
  RINGS,
  type Ring,
  sweepFailures,
  totalCost,
} from "../differential/fault-sweep.ts";
import { runScenario } from "../faults/scenario.ts";
import { integer, newParser } from "./command-line.ts";

const byRing = <T>(value: (ring: Ring) => T) => Object.fromEntries(RINGS.map((ring) => [ring, value(ring)]));
const brief = (cases: readonly Costs[]) =>
  byRing((ring) => Object.values(totalCost(cases, ring)).join(" / "));

async function main(): Promise<void> {
  const {
    seed: first,
    seeds,
    only,
    trace,
  } = newParser("npm test -- faults")
    .description(
      "Generates random faults, and compares what they cost in fenced hosts and downtime on three rings: one of C Corosync nodes, one of this implementation, and a mixed one.",
    )
    .option("--seed <S>", "the seed of the first case", integer("seed", 0, 2 ** 32 - 1), 1)
    .option("--seeds <COUNT>", "the number of cases", integer("seeds", 1, 1e6), 1)
    .addOption(
      new Option("--only <KIND...>", "run only the cases with these kinds of fault").choices(FAULT_KINDS),
    )
    .addOption(
      new Option("--trace <RING>", "print the first case, and its events on this ring").choices(RINGS),
    )
    .parse()
    .opts();
  if (trace !== undefined) {
    const scenario = onRing(drawnFault(first), trace, first);
    console.log(JSON.stringify(scenario));
    await runScenario(scenario, { line: console.log });
    return;
  }
  const byKind = new Map((only ?? FAULT_KINDS).map((kind) => [kind, [] as Costs[]]));
  const failures: string[] = [];
  let count = 0;
  console.log(
    "Figures: healthy hosts fenced / all hosts fenced / healthy hosts reset / seconds without service / C nodes quorate beyond the bound",
  );
  for (let seed = first; seed < first + seeds; seed++) {
    const scenario = drawnFault(seed);
    if (!byKind.has(scenario.kind)) continue;
    count++;
    const title = `seed ${seed} (${scenario.kind})`;
    const costs = await compareRings(scenario, seed).catch((error: Error) => error);
    if (costs instanceof Error)
      failures.push(`${title}: ${costs.message}\n  To repeat: npm test -- faults --seed ${seed} --seeds 1`);
    else if (typeof costs === "string") console.log(`${title} is left out, because ${costs}`);
    else {
      byKind.get(scenario.kind)!.push(costs);
      if (isWorse(costs, "ours") || isWorse(costs, "mixed"))
        console.log(`${title} is worse than with C Corosync: ${JSON.stringify(brief([costs]))}`);
    }
  }
  if (count === 0)
    throw new Error("None of these seeds generates a fault of the kinds given with --only. Raise --seeds.");
  const all = [...byKind.values()].flat();
  console.table({
    ...Object.fromEntries([...byKind].map(([kind, cases]) => [kind, brief(cases)])),
    [`all ${all.length}`]: brief(all),
    "worse than C": byRing((ring) => all.filter((costs) => isWorse(costs, ring)).length),
  });
  for (const failure of [...failures, ...sweepFailures(all, count)]) {
    console.log(`FAILED: ${failure}`);
    process.exitCode = 1;
  }
}

// The reader of the trace may have seen enough and closed the pipe.
process.stdout.on("error", () => process.exit());
await main().catch((error: Error) => {
  console.error(`${error.message}\nUse --help to list the options.`);
  process.exitCode = 2;
});
