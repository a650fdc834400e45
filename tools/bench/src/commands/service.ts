import { execFileSync } from "node:child_process";
import { resolve } from "node:path";
import { createLab, integer, type Lab, list, oneOf } from "@corosync/lab";
import { benchCommand, inTurns, secondsOption } from "../bench-command.ts";
import { ratesIn } from "../client-command.ts";
import { KINDS, measureLargeState } from "../defined-service/large-state.ts";
import {
  measureConsumer,
  measureHttpCallers,
  measureWaitingCallers,
} from "../defined-service/waiting-callers.ts";
import { isInstalled } from "../peer-servers.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";

const built = (file: string) => resolve(import.meta.dirname, "../../dist", file);
const ROOT = resolve(import.meta.dirname, "../../../..");
const PARTS = ["commands", "waiting", "http", "consumer", "state", "large-state"] as const;
const BESIDE_ETCD = [
  { part: "http", title: "calls a second over HTTP", measure: measureHttpCallers },
  { part: "consumer", title: "events a second", measure: measureConsumer },
] as const;
const CLIENTS = [
  { column: "commands", program: built("defined-service/command-bench.js") },
  { column: "messages of a group", program: built("cpg-bench.js") },
];

export const serviceCommand = benchCommand(
  "service",
  "Commands and queries of a service of defineService, compared with CPG and etcd, and its calls with a large state",
  { rounds: 3 },
)
  .option(
    "--sizes <bytes>",
    "sizes of a message, and of a command's string",
    list(integer(1, 100_000)),
    [64, 1000, 8000],
  )
  .option("--state-mb <sizes>", "sizes of the large state", list(integer(1, 1000)), [20, 200])
  .option("--state-kinds <kinds>", "what the large state consists of", list(oneOf(...KINDS)), [...KINDS])
  .option("--state-nodes <counts>", "numbers of nodes that hold the large state", list(integer(1, 3)), [1, 3])
  .addOption(secondsOption())
  .option("--parts <parts>", "what to measure", list(oneOf(...PARTS)), [...PARTS])
  .option(
    "--beside <checkout>",
    "also measure the parts waiting, state and large-state with this built checkout",
  )
  .action(async ({ parts, beside, ...options }) => {
    if (parts.includes("commands")) await compareWithGroup(options);
    const checkouts = new Map([["ours", ROOT]]);
    if (beside !== undefined) checkouts.set("other checkout", resolve(beside));
    if (parts.includes("waiting")) {
      const sources = new Map(checkouts);
      if (isInstalled("etcd")) sources.set("etcd (JSON over HTTP)", "etcd");
      const rates: Sample[] = [];
      for (const [column, source] of inTurns(options.rounds, [...sources]))
        rates.push(...(await measureWaitingCallers(source, column, options.seconds)));
      console.log(formatTable(sampleCells("calls a second", rates, "first"), options.markdown));
    }
    for (const { part, title, measure } of BESIDE_ETCD) {
      if (!parts.includes(part)) continue;
      const rates: Sample[] = [];
      for (const source of inTurns(options.rounds, isInstalled("etcd") ? [ROOT, "etcd"] : [ROOT]))
        rates.push(...(await measure(source, options.seconds)));
      console.log(formatTable(sampleCells(title, rates, "first"), options.markdown));
    }
    if (parts.includes("state")) {
      const costs = [...inTurns(options.rounds, [...checkouts])].flatMap(measureState);
      console.log(formatTable(sampleCells("a state of 100,000 entries", costs, "first"), options.markdown));
    }
    if (!parts.includes("large-state")) return;
    for (const nodes of options.stateNodes) {
      const samples: Sample[] = [];
      for (const megabytes of options.stateMb)
        for (const kind of options.stateKinds)
          for (const [name, checkout] of inTurns(options.rounds, [...checkouts])) {
            const column = `${megabytes} MB of ${kind}${checkout === ROOT ? "" : `, ${name}`}`;
            const rows = await measureLargeState(checkout, { megabytes, kind, nodes });
            for (const [row, value] of rows) samples.push({ row, column, value });
          }
      console.log(formatTable(sampleCells(`nodes: ${nodes}`, samples), options.markdown));
    }
  });

function measureState([column, checkout]: [string, string]): Sample[] {
  const args = ["--expose-gc", built("defined-service/state-bench.js"), checkout];
  const rows: Record<string, number> = JSON.parse(execFileSync(process.execPath, args, { encoding: "utf8" }));
  return Object.entries(rows).map(([row, value]) => ({ row, column, value }));
}

async function compareWithGroup(options: {
  sizes: number[];
  rounds: number;
  seconds: number;
  markdown: boolean;
}): Promise<void> {
  const { sizes, rounds, seconds, markdown } = options;
  const lab = await createLab(3);
  try {
    const crypto = { cipher: "aes256", hash: "sha256" };
    lab.writeConfig({ transport: "knet", crypto, service: built("defined-service/settings-service.js") });
    for (const host of lab.hosts) host.start("ts");
    await lab.waitForRing();
    const samples: Sample[] = [];
    for (const { column, program } of inTurns(rounds, CLIENTS))
      for (const size of sizes) {
        const args = `--size ${size} --seconds ${seconds} --warmup 1`.split(" ");
        const output = await lab
          .host(1)
          .run([process.execPath, program, ...args], { timeoutMs: seconds * 1000 + 30_000 });
        samples.push({ row: `${size} B, a second`, column, value: ratesIn(output)[0]![1] });
      }
    console.log(formatTable(sampleCells("", samples), markdown));
    console.log(`\n${await measureJoin(lab)}`);
  } finally {
    await lab.teardown();
  }
}

/** Restarts a node when the state is large, and returns what a program on another node has noticed. */
async function measureJoin(lab: Lab): Promise<string> {
  const limit = { timeoutMs: 120_000 };
  await lab.host(3).node.kill("SIGTERM");
  await using program = lab.host(1).spawn([process.execPath, built("defined-service/join-bench.js")]);
  await program.waitForLog(/^filled/, limit);
  lab.host(3).start("ts");
  return await program.waitForLog(/^While a node joins/, limit);
}
