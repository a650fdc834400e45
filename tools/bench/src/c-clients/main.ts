#!/usr/bin/env node
import { loadavg } from "node:os";
import { labProgram, number, runProgram, whole } from "@corosync/lab";
import { BenchCluster } from "../bench-cluster.ts";
import { KIND_NAMES, ratesIn } from "../client-command.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";

/** The message sizes of upstream's cpgbench, in bytes. */
const SIZES = [64, 320, 1600, 8000, 40_000, 200_000, 1_000_000];
const MAP_TITLES: Readonly<Record<string, string>> = {
  get: "gets a key of the configuration map",
  set: "sets one",
  connect: "connects and disconnects",
};

async function measure(cluster: BenchCluster, seconds: number): Promise<Sample[]> {
  const column = KIND_NAMES[cluster.kind];
  const samples: Sample[] = [];
  for (const size of SIZES) {
    const { messagesPerSecond } = await cluster.measure(size, seconds);
    samples.push({ row: `multicasts ${size} B and gets it`, column, value: messagesPerSecond });
  }
  for (const [way, value] of ratesIn(await cluster.askMap(seconds)))
    samples.push({ row: MAP_TITLES[way] ?? way, column, value });
  return samples;
}

const program = labProgram("npm run bench:c-clients --")
  .option("--rounds <count>", "with each kind of daemon; medians are shown", whole(1, 1000), 5)
  .option("--seconds <count>", "length of one measurement", number(0.1, 1000), 1)
  .option("--markdown", "print a table for a document", false)
  .action(async ({ rounds, seconds, markdown }) => {
    await using ours = await BenchCluster.start("ts", { cClient: true });
    await using theirs = await BenchCluster.start("c");
    const samples: Sample[] = [];
    for (let round = 1; round <= rounds; round++) {
      console.error(`round ${round} of ${rounds}, load ${loadavg()[0]?.toFixed(1)}`);
      // The clusters take turns at going first.
      for (const cluster of round % 2 === 1 ? [ours, theirs] : [theirs, ours])
        samples.push(...(await measure(cluster, seconds)));
    }
    console.log(formatTable(sampleCells("a C program, times a second", samples), markdown));
  });
await runProgram(program);
