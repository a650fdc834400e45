#!/usr/bin/env node
import { integer, labProgram, list, number, runProgram } from "../lab-program.ts";
import { runChurn } from "./churn-run.ts";
import { checkChurn } from "./verdict.ts";

const positive = number(Number.MIN_VALUE, Number.MAX_VALUE);
const program = labProgram("npm test -- churn")
  .option(
    "--warm-up <count>",
    "unmeasured membership changes at the start, ten a second",
    integer(0, 1e6),
    3000,
  )
  .option("--minutes <count>", "duration of the measured membership changes", positive, 60)
  .option("--period <ms>", "interval between changes, and between clients", positive, 1000)
  .option("--idle <seconds>", "idle time before and after the changes", positive, 60)
  .option("--sample <seconds>", "interval between samples", positive, 5)
  .option(
    "--collect <daemons>",
    "which of the daemons 1, 2 and 3 collect garbage before each sample; 0 for none",
    list(integer(0, 3)),
    [1],
  )
  .option("--max-idle <MB>", "limit on the resident memory of an idle daemon", positive, 120)
  .option(
    "--used-growth <bytes>",
    "limit on the growth of live memory per change, for daemons that collect garbage",
    positive,
    100,
  )
  .option(
    "--growth <MB>",
    "limit on the growth of resident memory per hour, for the other daemons",
    positive,
    2,
  )
  .action(async (options) => {
    const result = await runChurn({
      warmUpChanges: options.warmUp,
      changes: Math.ceil((options.minutes * 60_000) / options.period),
      periodMs: options.period,
      idleSeconds: options.idle,
      sampleMs: options.sample * 1000,
      collected: options.collect,
      note: (line) => console.log(line),
    });
    const { lines, findings } = checkChurn(result, {
      idleBytes: options.maxIdle * 1e6,
      usedBytesPerChange: options.usedGrowth,
      residentBytesPerHour: options.growth * 1e6,
    });
    for (const line of lines) console.log(line);
    if (findings.length > 0) process.exitCode = 1;
  });
await runProgram(program);
