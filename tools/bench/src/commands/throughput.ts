import { cpus } from "node:os";
import { resolve } from "node:path";
import { type DaemonKind, integer, list, number, oneOf, pair } from "@corosync/lab";
import { BenchCluster, type BenchClusterOptions } from "../bench-cluster.ts";
import { benchCommand, kindsOption, secondsOption } from "../bench-command.ts";
import { KIND_NAMES } from "../client-command.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";
import { profileSender } from "../sending-profile.ts";

/** The message rate, per second, at which latencies are measured. */
const LATENCY_RATE = 1000;

export const throughputCommand = benchCommand(
  "throughput",
  "CPG throughput and latency on three nodes, compared with C Corosync (the default)",
)
  .option("--sizes <bytes>", "message sizes", list(integer(1, 1_000_000)), [64, 1600, 8000, 65_536])
  .addOption(secondsOption())
  .option("--warm-up <seconds>", "warm-up time of our daemons, with each kind of client", number(0, 3600), 10)
  .addOption(kindsOption())
  .option("--real-time", "run our daemons with SCHED_RR 99, which C takes by default", false)
  .option("--transport <name>", "udpu or knet", oneOf("udpu", "knet"), "udpu" as const)
  .option("--crypto <cipher/hash>", "for example aes256/sha256; C supports it only with knet", pair("/"))
  .option(
    "--totem <key=value>",
    "a key of the totem section, for both kinds; may be repeated",
    (text, before: [string, string][]) => [...before, pair("=")(text)],
    [],
  )
  .option("--vary <key=value,value...>", "compare our daemons across values of a totem key", pair("="))
  .option("--beside <checkout>", "also measure the daemons of this built checkout")
  .option("--senders <count>", "nodes that send, 1 to 3", integer(1, 3), 1)
  .option("--profile", "profile our sending daemon at every size and show where the time goes", false)
  .option("--profile-dir <folder>", "where to keep the .cpuprofile files")
  .action(async (options) => {
    const { transport, crypto, totem, profile, realTime } = options;
    const [cipher = "", hash = ""] = crypto ?? [];
    const network = { transport, ...(crypto !== undefined && { crypto: { cipher, hash } }) };
    if (profile) await showProfiles(network, options);
    else await compare({ network, totem: Object.fromEntries(totem), realTime }, options);
  });
type Options = ReturnType<typeof throughputCommand.opts>;

interface Contender extends Pick<BenchClusterOptions, "totem" | "checkout"> {
  readonly column: string;
  readonly kind: DaemonKind;
}

/** Keeps all clusters up and measures them in turn, so that changes in the machine's speed affect all alike. */
async function compare(common: BenchClusterOptions, options: Options): Promise<void> {
  const { kinds, vary, beside, markdown } = options;
  const [key = "", values = ""] = vary ?? [];
  const contenders: Contender[] =
    vary === undefined
      ? kinds.map((kind) => ({ column: KIND_NAMES[kind], kind, totem: {} }))
      : values
          .split(",")
          .map((value) => ({ column: `${key} ${value}`, kind: "ts" as const, totem: { [key]: value } }));
  if (beside !== undefined) {
    const checkout = resolve(process.env["INIT_CWD"] ?? ".", beside);
    contenders.push({ column: "other checkout", kind: "ts", totem: {}, checkout });
  }
  console.log(describeRun(common, options));
  const running: { readonly column: string; readonly cluster: BenchCluster }[] = [];
  try {
    for (const { column, kind, totem, ...own } of contenders) {
      const cluster = await BenchCluster.start(kind, {
        ...common,
        ...own,
        totem: { ...common.totem, ...totem },
      });
      running.push({ column, cluster });
    }
    console.log(formatTable(sampleCells("", await measureInTurn(running, options)), markdown));
  } finally {
    for (const { cluster } of running) await cluster[Symbol.asyncDispose]();
  }
}

async function measureInTurn(
  running: { readonly column: string; readonly cluster: BenchCluster }[],
  { rounds, sizes, seconds, senders, warmUp }: Options,
): Promise<Sample[]> {
  // Warm our daemons up: a real one runs for months, and V8 is still compiling in the first seconds.
  for (const { cluster } of running.filter(({ cluster }) => cluster.kind === "ts"))
    for (const clientKind of ["c", "ts"] as const) await cluster.latencies(clientKind, LATENCY_RATE, warmUp);
  const samples: Sample[] = [];
  for (let round = 1; round <= rounds; round++) {
    console.error(`round ${round} of ${rounds}`);
    for (const size of sizes)
      for (const { column, cluster } of running) {
        const { messagesPerSecond, senderCpuMicroseconds } = await cluster.measure(size, seconds, senders);
        samples.push({ row: `${size} B, messages a second`, column, value: messagesPerSecond });
        samples.push({ row: `${size} B, µs of CPU a message`, column, value: senderCpuMicroseconds });
      }
    // All clusters get the same clients, so that only the daemons differ.
    for (const [clientKind, sender] of [
      ["c", "C program"],
      ["ts", "Node program"],
    ] as const)
      for (const { column, cluster } of running) {
        const sorted = (await cluster.latencies(clientKind, LATENCY_RATE, seconds)).sort((a, b) => a - b);
        for (const share of [0.5, 0.99]) {
          const row = `${LATENCY_RATE} messages a second of a ${sender}, p${share * 100} of the latency, ms`;
          samples.push({ row, column, value: sorted[Math.ceil(share * sorted.length) - 1]! / 1000 });
        }
      }
    // A different cluster goes first in each round.
    running.push(running.shift()!);
  }
  return samples;
}

async function showProfiles(
  network: NonNullable<BenchClusterOptions["network"]>,
  options: Options,
): Promise<void> {
  for (const size of options.sizes) {
    console.log(`\n${size} B: the sending daemon's busy time of ${options.seconds} s`);
    const tables = await profileSender(size, options.seconds, options.profileDir, { network });
    for (const [title, times] of Object.entries(tables)) {
      const rows = times.map(({ name, milliseconds, fraction }) => [
        options.markdown ? `\`${name}\`` : name,
        `${(fraction * 100).toFixed(1)} %`,
        `${milliseconds.toFixed(0)} ms`,
      ]);
      console.log(`\n${formatTable([[title, "self time", ""], ...rows], options.markdown)}`);
    }
  }
}

function describeRun({ network, totem, realTime }: BenchClusterOptions, options: Options): string {
  const processors = cpus();
  const { senders, rounds, seconds } = options;
  const { cipher = "no", hash = "crypto" } = network?.crypto ?? {};
  return [
    `3 nodes in namespaces, ${network?.transport}, ${cipher} ${hash}`,
    ...(realTime === true ? ["our daemons with C's real-time priority"] : []),
    ...Object.entries(totem ?? {}).map(([key, value]) => `${key}: ${value}`),
    `clients on ${senders} of them that send and count their own deliveries`,
    `${rounds} rounds of ${seconds} s`,
    `Node ${process.versions.node}`,
    `${processors.length} × ${processors[0]?.model.trim() ?? "CPU"}\n`,
  ].join(", ");
}
