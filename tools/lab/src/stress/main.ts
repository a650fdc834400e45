#!/usr/bin/env node
import { join } from "node:path";
import { Option } from "@commander-js/extra-typings";
import { integer, labProgram, number, oneOf, runProgram } from "../lab-program.ts";
import { runStress } from "./stress-run.ts";

const program = labProgram("npm test -- stress")
  .option("--minutes <count>", "duration of the faults in each run", number(0, 10_000), 5)
  .option("--runs <count>", "number of runs, with consecutive seeds", integer(1, 10_000), 1)
  .option(
    "--seed <number>",
    "seed of the first run",
    integer(0, 2 ** 32 - 1),
    Math.floor(Math.random() * 1e9),
  )
  .option("--mix <letters>", "daemons of hosts 1, 2, 3, ...: c is Corosync 3.1.7, t ours", "ctctt")
  .option("--transport <name>", "knet (two encrypted links) or udpu", oneOf("knet", "udpu"), "knet" as const)
  .option("--token <ms>", "token timeout", integer(100, 60_000), 1000)
  .addOption(
    new Option("--churn", "let a node and clients come and go instead, and look for memory leaks")
      .default(false)
      .conflicts(["mix", "transport"]),
  )
  .option("--no-synchrony-with-c", "require of C nodes only the same order of messages")
  .option("--keep <folder>", "save the output of daemons and clients there, by seed", "test-logs/stress")
  .option("--debug", "debug lines in the daemons' logs", false)
  .option("--quiet", "do not print each fault", false)
  .action(
    async ({
      minutes,
      runs,
      seed: first,
      mix,
      transport,
      token,
      keep,
      debug,
      quiet,
      churn,
      synchronyWithC,
    }) => {
      for (let seed = first; seed < first + runs; seed++) {
        console.log(`seed ${seed}`);
        const { findings, messages, rings } = await runStress({
          seed,
          minutes,
          mix: [...(churn ? "ttt" : mix)].map((letter) => (letter === "t" ? "ts" : "c")),
          transport: churn ? "udpu" : transport,
          churn,
          synchronyWithC,
          tokenTimeoutMs: token,
          debug,
          keepIn: join(keep, String(seed)),
          note: (line) => {
            if (!quiet) console.log(line);
          },
        });
        console.log(`${messages} messages, ${rings} rings, ${findings.length} findings`);
        for (const finding of findings) console.log(`- ${finding}`);
        if (findings.length > 0) process.exitCode = 1;
      }
    },
  );
await runProgram(program);
