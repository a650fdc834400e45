#!/usr/bin/env node
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createLab, type DaemonKind, type Host, labProgram, number, runProgram, whole } from "@corosync/lab";
import { cpuSeconds } from "../bench-cluster.ts";
import { formatTable, median } from "../sample-table.ts";

const SCRAPES = 50;
const TITLES = [
  "processor of the daemon, nobody watches",
  "processor of the daemon, all pages open",
  "processor of the exporter, all pages open",
  "a scrape of the metrics: median, and 19 of 20 within",
];
const EXPORTER = resolve(import.meta.dirname, "../../../../apps/tools/bin/corosync-exporter.cjs");
const LOAD = resolve(import.meta.dirname, "../../dist/page/page-load.js");

interface Options {
  readonly nodes: number;
  readonly pages: number;
  readonly seconds: number;
}

/** Measures the CPU usage of a process over the next `seconds`, as a percentage of one processor. */
async function share(pid: number, seconds: number): Promise<string> {
  const before = cpuSeconds(pid);
  await sleep(seconds * 1000);
  return `${(((cpuSeconds(pid) - before) / seconds) * 100).toFixed(1)} %`;
}

/** @returns a cell for each of `TITLES` */
async function measure(kind: DaemonKind, { nodes, pages, seconds }: Options): Promise<string[]> {
  await using lab = await createLab(undefined, { hostCount: nodes });
  await lab.addLink(1);
  lab.writeConfig({ transport: "knet", links: 2, votequorum: true });
  for (const { number } of lab.hosts) lab.host(number).start(kind);
  const numbers = lab.hosts.map(({ number }) => number);
  await Promise.all(numbers.map((number) => lab.node(number).waitForMembers(numbers)));
  const host: Host = lab.host(1);
  const { pid } = host.node.process;
  const alone = await share(pid, seconds);
  const exporter = host.spawn([process.execPath, EXPORTER, "--ui"], "exporter");
  const address = (await exporter.errors.waitFor(/^The page is at /)).slice("The page is at ".length);
  const counts = ["--pages", String(pages), "--seconds", String(seconds + 1), "--scrapes", String(SCRAPES)];
  const load = host.spawn([process.execPath, LOAD, address, ...counts], "pages");
  await load.waitForLog(/^open$/);
  const [watched, serving] = await Promise.all([share(pid, seconds), share(exporter.pid, seconds)]);
  await load.waitForExit("its measurements");
  const scrapesMs = load.log.lines
    .filter((line) => line.startsWith("scrape"))
    .map((line) => Number(line.slice(7)))
    .sort((a, b) => a - b);
  await exporter.kill("SIGTERM");
  return [
    alone,
    watched,
    serving,
    `${median(scrapesMs).toFixed(1)} ms, ${scrapesMs[Math.floor(SCRAPES * 0.95)]!.toFixed(1)} ms`,
  ];
}

const program = labProgram("npm run bench:page --")
  .option("--nodes <count>", "of the cluster, with two links each", whole(1, 100), 3)
  .option("--pages <count>", "that are open", whole(1, 100), 10)
  .option("--seconds <count>", "length of one measurement", number(0.1, 100), 10)
  .option("--markdown", "print a table for a document", false)
  .action(async ({ markdown, ...options }) => {
    const [ours, theirs] = [await measure("ts", options), await measure("c", options)];
    const rows = TITLES.map((title, row) => [title, ours[row]!, theirs[row]!]);
    console.log(formatTable([["", "our daemon", "C daemon"], ...rows], markdown));
  });
await runProgram(program);
