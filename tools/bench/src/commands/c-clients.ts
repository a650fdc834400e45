import { BenchCluster } from "../bench-cluster.ts";
import { benchCommand, inTurns, secondsOption } from "../bench-command.ts";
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
  for (const [operation, value] of ratesIn(await cluster.measureCmap(seconds)))
    samples.push({ row: MAP_TITLES[operation] ?? operation, column, value });
  return samples;
}

export const cClientsCommand = benchCommand("c-clients", "how fast C programs are served, compared with C")
  .addOption(secondsOption())
  .action(async ({ rounds, seconds, markdown }) => {
    await using ours = await BenchCluster.start("ts", { cClient: true });
    await using theirs = await BenchCluster.start("c");
    const samples: Sample[] = [];
    for (const cluster of inTurns(rounds, [ours, theirs])) samples.push(...(await measure(cluster, seconds)));
    console.log(formatTable(sampleCells("a C program, times a second", samples), markdown));
  });
