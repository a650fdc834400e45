#!/usr/bin/env node
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { integer, labProgram, runProgram } from "../lab-program.ts";
import { raisePriority, runCase } from "./case-run.ts";
import { type Comparison, compareWithC, describeComparison, sweepFailures } from "./compare.ts";
import { labCase } from "./lab-case.ts";
import { randomUnstableCase } from "./unstable-case.ts";

/** The seeds that are multiples of this draw lasting and repeating faults, which take four times as long. */
const UNSTABLE_EVERY = 4;
const UNSTABLE_SECONDS = 90;

/** Compares one seed, and saves the log of each run. Returns null if a run has failed. */
async function compareSeed(seed: number, folder: string): Promise<Comparison | null> {
  const drawn = seed % UNSTABLE_EVERY === 0 ? randomUnstableCase(seed, UNSTABLE_SECONDS) : labCase(seed);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "case.json"), `${JSON.stringify(drawn)}\n`);
  const comparison = await compareWithC(async (contender, round) => {
    const { log, ...figures } = await runCase(drawn, contender);
    writeFileSync(join(folder, `${round}-${contender.name.replaceAll(" ", "-")}.log`), `${log.join("\n")}\n`);
    return figures;
  }).catch((error: Error) => error);
  const failed = comparison instanceof Error;
  console.log(`seed ${seed}: ${failed ? `FAILED: ${comparison.message}` : describeComparison(comparison)}`);
  if (failed || comparison.worse.length > 0)
    console.log(`  To repeat: npm test -- comparison --seed ${seed} --seeds 1`);
  return failed ? null : comparison;
}

const program = labProgram("npm test -- comparison")
  .description("Compares our daemons with C's on random networks, under random loads and faults.")
  .option("--seed <number>", "the first seed", integer(0, 2 ** 32 - 1), 1)
  .option("--seeds <count>", "number of consecutive seeds", integer(1, 1000), 40)
  .option("--jobs <count>", "seeds that run at a time, each in three labs", integer(1, 100), 2)
  .option("--keep <folder>", "save the cases and the daemons' logs there, by seed", "test-logs/comparison")
  .action(async ({ seed: first, seeds: count, jobs, keep }) => {
    raisePriority();
    // The jobs share this iterator.
    const seeds = Array.from({ length: count }, (_, i) => first + i).values();
    const results: (Comparison | null)[] = [];
    const job = async (): Promise<void> => {
      for (const seed of seeds) results.push(await compareSeed(seed, join(keep, String(seed))));
    };
    await Promise.all(Array.from({ length: jobs }, job));
    const compared = results.filter((result) => result !== null);
    const failures = sweepFailures(compared);
    console.log(`${compared.length} of ${count} seeds were compared`);
    for (const failure of failures) console.log(`FAILED: ${failure}`);
    if (compared.length < count || failures.length > 0) process.exitCode = 1;
  });
await runProgram(program);
