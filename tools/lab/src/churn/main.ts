#!/usr/bin/env node
import { integer, labProgram, list, number, runProgram } from "../lab-program.ts";
import { runChurn } from "./churn-run.ts";
import { judgeChurn } from "./verdict.ts";

const positive = number(Number.MIN_VALUE, Number.MAX_VALUE);
const program = labProgram("npm run churn --")
  .option(
    "--warm-up <count>",
    "of changes before that, ten a second, that are not judged",
    integer(0, 1e6),
    3000,
  )
  .option("--minutes <count>", "of membership changes", positive, 60)
  .option("--period <ms>", "from one change to the next, and from one client to the next", positive, 1000)
  .option("--rest <seconds>", "of rest before and after", positive, 60)
  .option("--sample <seconds>", "from one sample to the next", positive, 5)
  .option(
    "--collect <daemons>",
    "of 1, 2 and 3, that collect garbage before each sample; 0: none",
    list(integer(0, 3)),
    [1],
  )
  .option("--most <MB>", "that a daemon at rest may have in memory", positive, 120)
  .option(
    "--used-growth <bytes>",
    "a change by which what is in use may grow, where garbage is collected",
    positive,
    100,
  )
  .option("--growth <MB>", "an hour by which what is in memory may grow, where it is not", positive, 2)
  .action(async (options) => {
    const result = await runChurn({
      warmUpChanges: options.warmUp,
      changes: Math.ceil((options.minutes * 60_000) / options.period),
      periodMs: options.period,
      restSeconds: options.rest,
      sampleMs: options.sample * 1000,
      collected: options.collect,
      note: (line) => console.log(line),
    });
    const { lines, findings } = judgeChurn(result, {
      restBytes: options.most * 1e6,
      usedBytesPerChange: options.usedGrowth,
      residentBytesPerHour: options.growth * 1e6,
    });
    for (const line of lines) console.log(line);
    if (findings.length > 0) process.exitCode = 1;
  });
await runProgram(program);
