import { resolve } from "node:path";
import { BenchCluster, C_CLIENT_CLUSTER } from "../bench-cluster.ts";
import { benchCommand, inTurns, secondsOption } from "../bench-command.ts";
import { KIND_NAMES } from "../client-command.ts";
import { formatTable, median, type Sample, sampleCells } from "../sample-table.ts";

/** The message sizes of upstream's cpgbench, in bytes. */
const SIZES = [64, 320, 1600, 8000, 40_000, 200_000, 1_000_000];
const MAP_TITLES: Readonly<Record<string, string>> = {
  get: "gets a key of the configuration map",
  set: "sets one",
  connect: "connects and disconnects",
};
/** A message waits for the token, which rests on node 1, so its delay depends on the node. */
const HOSTS = [1, 2, 3];
const LATENCY_RATE = 1000;
/** The sizes of the files that pmxcfs sends to a node that was away, in bytes. */
const FILE_SIZES = [2048, 16_384, 1_048_576];
const NO_FILES = { files: 0, fileBytes: 0 };
/** V8 is still compiling our daemon's code during the first 15 to 30 seconds of writes. */
const WARM_UP_SECONDS = 30;
const REPORTED_SECONDS = [1, 2, 5, 10, 20];

/** Writes until the daemons are warm, and returns the rates of some seconds on the way. */
async function measureStart(cluster: BenchCluster, column: string): Promise<Sample[]> {
  const samples: Sample[] = [];
  for (let second = 1; second <= WARM_UP_SECONDS; second++) {
    const { writesPerSecond } = await cluster.measureFileSystem(2, { ...NO_FILES, seconds: 1 });
    const row = `pmxcfs writes on node 2, second ${second} after the start`;
    if (REPORTED_SECONDS.includes(second)) samples.push({ row, column, value: writesPerSecond });
  }
  return samples;
}

async function measureRates(cluster: BenchCluster, column: string, seconds: number): Promise<Sample[]> {
  const samples: Sample[] = [];
  for (const host of HOSTS) {
    const { writesPerSecond } = await cluster.measureFileSystem(host, { ...NO_FILES, seconds });
    samples.push({ row: `pmxcfs writes on node ${host}, warm`, column, value: writesPerSecond });
  }
  for (const fileBytes of FILE_SIZES) {
    const value = await cluster.measureStateTransfer(fileBytes);
    samples.push({ row: `pmxcfs sends its state: a file of ${fileBytes} B`, column, value });
  }
  for (const size of SIZES) {
    const { messagesPerSecond } = await cluster.measure(size, seconds);
    samples.push({ row: `multicasts ${size} B and gets it`, column, value: messagesPerSecond });
  }
  for (const [operation, row] of Object.entries(MAP_TITLES))
    samples.push({ row, column, value: await cluster.measureRequests(operation, seconds) });
  return samples;
}

async function measureLatencies(cluster: BenchCluster, column: string, seconds: number): Promise<Sample[]> {
  const samples: Sample[] = [];
  for (const host of HOSTS) {
    const value = median(await cluster.latencies("c", LATENCY_RATE, seconds, host));
    samples.push({ row: `on node ${host}`, column, value });
  }
  return samples;
}

export const cClientsCommand = benchCommand("c-clients", "how fast C programs are served, compared with C")
  .addOption(secondsOption())
  .option("--beside <checkout>", "also measure the daemons of this built checkout")
  .action(async ({ rounds, seconds, markdown, beside }) => {
    const contenders = (["ts", "c"] as const).map((kind) => ({
      kind,
      column: KIND_NAMES[kind],
      options: C_CLIENT_CLUSTER,
    }));
    if (beside !== undefined) {
      const checkout = resolve(process.env["INIT_CWD"] ?? ".", beside);
      contenders.push({ kind: "ts", column: "other checkout", options: { ...C_CLIENT_CLUSTER, checkout } });
    }
    const rates: Sample[] = [];
    const latencies: Sample[] = [];
    for (const { kind, column, options } of inTurns(rounds, contenders)) {
      await using cluster = await BenchCluster.start(kind, options);
      rates.push(...(await measureStart(cluster, column)), ...(await measureRates(cluster, column, seconds)));
      latencies.push(...(await measureLatencies(cluster, column, seconds)));
    }
    console.log(formatTable(sampleCells("a C program, times a second", rates, "first"), markdown));
    const title = `median latency at ${LATENCY_RATE} messages a second, µs`;
    console.log(`\n${formatTable(sampleCells(title, latencies, "first"), markdown)}`);
  });
