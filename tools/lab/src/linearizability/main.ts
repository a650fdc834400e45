#!/usr/bin/env node
import { integer, labProgram, number, runProgram } from "../lab-program.ts";
import { runLinearizability } from "./run.ts";

const program = labProgram("npm test -- linearizability")
  .description(
    "Reads and writes of a replicated map and a service under kills, pauses, partitions, wrong clocks and power cuts",
  )
  .option("--minutes <count>", "length of the run", number(0, 120), 10)
  .option("--seed <number>", "chooses the faults", integer(0, 2 ** 32 - 1), 1)
  .option("--c-daemons", "run on C Corosync, without the service", false)
  .option("--embedded", "run on embedded instances, without daemons", false)
  .option("--memory", "keep the map in memory, and never cut the power of all hosts", false)
  .action(async ({ minutes, seed, cDaemons, embedded, memory }) => {
    const kinds = embedded ? null : Array(3).fill(cDaemons ? "c" : "ts");
    const options = { kinds, storage: embedded || !memory, seed, seconds: minutes * 60, report: console.log };
    const { faults, histories } = await runLinearizability(options);
    for (const { target, reads, writes, unknownWrites, problems } of histories) {
      for (const problem of problems.slice(0, 20)) console.log(problem);
      const verdict = problems.length === 0 ? "linearizable" : `${problems.length} problems`;
      console.log(
        `${target}: ${faults} faults, ${reads} reads, ${writes} writes, ${unknownWrites} of unknown outcome: ${verdict}`,
      );
      if (problems.length > 0) process.exitCode = 1;
    }
  });
await runProgram(program);
