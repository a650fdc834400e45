import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createLab, type DaemonKind, type Host, integer } from "@corosync/lab";
import { benchCommand, inTurns, secondsOption } from "../bench-command.ts";
import { KIND_NAMES } from "../client-command.ts";
import { processorMs } from "../processor-time.ts";
import { formatTable, median, type Sample, sampleCells } from "../sample-table.ts";

const SCRAPES = 50;
const EXPORTER = resolve(import.meta.dirname, "../../../../apps/tools/bin/corosync-exporter.cjs");
const LOAD = resolve(import.meta.dirname, "../../dist/page/page-load.js");

interface Options {
  readonly nodes: number;
  readonly pages: number;
  readonly seconds: number;
}

/** Measures the CPU usage of a process over the next `seconds`, as a percentage of one processor. */
async function cpuPercent(pid: number, seconds: number): Promise<number> {
  const beforeMs = processorMs([{ pid }]);
  await sleep(seconds * 1000);
  return ((processorMs([{ pid }]) - beforeMs) / (seconds * 1000)) * 100;
}

async function measure(kind: DaemonKind, { nodes, pages, seconds }: Options): Promise<Sample[]> {
  await using lab = await createLab(nodes);
  await lab.addLink(1);
  lab.writeConfig({ transport: "knet", links: 2, votequorum: true });
  for (const { number } of lab.hosts) lab.host(number).start(kind);
  await lab.waitForRing();
  const host: Host = lab.host(1);
  const { pid } = host.node.process;
  const alone = await cpuPercent(pid, seconds);
  const exporter = host.spawn([process.execPath, EXPORTER, "--ui"], "exporter");
  const address = (await exporter.errors.waitFor(/^The page is at /)).slice("The page is at ".length);
  const counts = ["--pages", String(pages), "--seconds", String(seconds + 1), "--scrapes", String(SCRAPES)];
  const load = host.spawn([process.execPath, LOAD, address, ...counts], "pages");
  await load.waitForLog(/^open$/);
  const [watched, serving] = await Promise.all([cpuPercent(pid, seconds), cpuPercent(exporter.pid, seconds)]);
  await load.waitForExit("its measurements");
  const scrapesMs = load.log.lines
    .filter((line) => line.startsWith("scrape"))
    .map((line) => Number(line.slice(7)))
    .sort((a, b) => a - b);
  await exporter.kill("SIGTERM");
  return Object.entries({
    "CPU of the daemon, no page open, %": alone,
    "CPU of the daemon, all pages open, %": watched,
    "CPU of the exporter, all pages open, %": serving,
    "scrape of the metrics, p50, ms": median(scrapesMs),
    "scrape of the metrics, p95, ms": scrapesMs[Math.floor(SCRAPES * 0.95)]!,
  }).map(([row, value]) => ({ row, column: KIND_NAMES[kind], value }));
}

export const pageCommand = benchCommand(
  "page",
  "the cost of open pages of corosync-exporter --ui, and the time of a scrape",
  { rounds: 1 },
)
  .option("--nodes <count>", "nodes of the cluster, with two links each", integer(1, 100), 3)
  .option("--pages <count>", "open pages", integer(1, 100), 10)
  .addOption(secondsOption(10, 100))
  .action(async ({ rounds, markdown, ...options }) => {
    const samples: Sample[] = [];
    for (const kind of inTurns(rounds, ["ts", "c"] as const)) samples.push(...(await measure(kind, options)));
    console.log(formatTable(sampleCells("", samples), markdown));
  });
