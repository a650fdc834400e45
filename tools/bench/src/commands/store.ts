import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { createLab, integer, type Lab, LabProcess, list, oneOf } from "@corosync/lab";
import { benchCommand, inTurns, secondsOption } from "../bench-command.ts";
import { isInstalled, startEtcdServers } from "../peer-servers.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";
import { allReady, ask, CALLER, ETCD, instanceCommand, ROOT } from "../store/callers.ts";
import { compareCalls } from "../store/compare-calls.ts";
import { MemoryCgroup } from "../store/memory-cgroup.ts";

const PARTS = ["calls", "delete", "memory", "container"] as const;
const CONTAINER_MB = 256;
/** How long background work, such as a compaction or a garbage collection, gets to show. */
const SETTLE_MS = 5000;

/** Starts a caller on each host. @param source a checkout, or "etcd" */
async function start(lab: Lab, source: string, maxStoreBytes?: number): Promise<LabProcess[]> {
  if (source === "etcd") await startEtcdServers(lab);
  const peers = lab.hosts.map(({ address }) => address);
  const commandOf = (at: number, directory: string) =>
    source === "etcd"
      ? [...CALLER, source]
      : instanceCommand(source, join(directory, "state"), peers, at, { maxStoreBytes });
  return await allReady(lab.hosts.map((host, at) => host.spawn(commandOf(at, host.directory), source)));
}

/** Another checkout keeps its default limit, because the highest that it takes is not known. */
const limitFor = (source: string, megabytes: number) =>
  source === ROOT ? (2 * megabytes + 100) * 1e6 : undefined;

async function fillAll(caller: LabProcess, count: number, bytes: number): Promise<void> {
  if ((await ask(caller, "fill", count, bytes)) < count)
    throw new Error(`${caller.title} refused a value: ${caller.errors.lines.at(-1)}`);
}

async function measureDelete(source: string, column: string, megabytes: number): Promise<Sample[]> {
  await using lab = await createLab();
  const [deleter, writer] = await start(lab, source, limitFor(source, megabytes));
  await fillAll(deleter!, megabytes * 100, 10_000);
  await pause(SETTLE_MS);
  await ask(writer!, "startProbe");
  await ask(deleter!, "deleteTwoThirds");
  await pause(SETTLE_MS);
  const row = `ms of the longest write while two thirds of ${megabytes} MB are deleted`;
  return [{ row, column, value: await ask(writer!, "stopProbe") }];
}

async function measureMemory(source: string, column: string, sessions: number): Promise<Sample[]> {
  await using lab = await createLab();
  const callers = await start(lab, source, limitFor(source, Math.ceil(sessions / 2000)));
  const anonymousMegabytes = async () => {
    await pause(SETTLE_MS);
    const statuses = callers.map(({ pid }) => readFileSync(`/proc/${pid}/status`, "utf8"));
    return statuses.map((status) => Number(/^RssAnon:\s*(\d+)/m.exec(status)![1]) / 1024);
  };
  const samples = (row: string, values: number[]) => values.map((value) => ({ row, column, value }));
  const before = await anonymousMegabytes();
  await fillAll(callers[0]!, sessions, 150);
  const after = await anonymousMegabytes();
  return [
    ...samples("MB of anonymous memory, no sessions", before),
    ...samples(`the same just after ${sessions} sessions were written`, after),
    ...samples(
      "with sessions : with none",
      after.map((value, at) => value / before[at]!),
    ),
  ];
}

/** The instances are on loopback, because those in a lab's hosts would not see their memory limit. */
async function measureContainer(source: string, column: string, megabytes: number): Promise<Sample[]> {
  await using lab = await createLab();
  const peers = lab.numbers.map((number) => `127.0.0.${number}:45605`);
  const groups = peers.map(
    (_, at) => new MemoryCgroup(`corosync-bench-${process.pid}-${at}`, CONTAINER_MB * 1e6),
  );
  const launch = (at: number) => {
    const command = instanceCommand(source, join(lab.host(at + 1).directory, "state"), peers, at, {
      maxStoreBytes: limitFor(source, megabytes),
    });
    return new LabProcess(groups[at]!.enter(command), { title: source });
  };
  const callers = peers.map((_, at) => launch(at));
  try {
    await allReady(callers);
    const added = await ask(callers[0]!, "fill", megabytes * 100, 10_000);
    await callers[2]!.kill();
    const startMs = performance.now();
    callers[2] = launch(2);
    await allReady(callers);
    const restartMs = performance.now() - startMs;
    // Values that were under way may have been added after one that was refused.
    const served = await ask(callers[2], "readFilled", Math.min(megabytes * 100, 2 * added));
    const ended = callers.find(({ running }) => !running);
    if (ended !== undefined) throw new Error(`an instance has ended: ${JSON.stringify(ended.exit)}`);
    return [
      {
        row: `MB of ${megabytes} that are written and read back, in ${CONTAINER_MB} MB of memory`,
        column,
        value: served / 100,
      },
      { row: "seconds to restart an instance with them", column, value: restartMs / 1000 },
    ];
  } finally {
    await Promise.all(callers.map((caller) => caller.kill()));
    for (const group of groups) group[Symbol.dispose]();
  }
}

export const storeCommand = benchCommand(
  "store",
  "maps, locks and services on three nodes, compared with etcd through its JSON gateway, and with another checkout",
  { rounds: 1 },
)
  .addOption(secondsOption(0.25, 20))
  .option(
    "--rows <pattern>",
    "the rows of the part calls, as a regular expression",
    (text) => new RegExp(text),
    /./,
  )
  .option("--beside <checkout>", "also measure this built checkout, with its default limit")
  .option("--parts <parts>", "what to measure", list(oneOf(...PARTS)), [...PARTS])
  .option(
    "--delete-mb <sizes>",
    "data before the delete; etcd and the other checkout get only the first",
    list(integer(1, 10_000)),
    [100, 1000],
  )
  .option("--sessions <count>", "entries of 150 bytes", integer(1000, 10_000_000), 1_000_000)
  .option("--container-mb <size>", "data to write to instances with little memory", integer(1, 100_000), 2000)
  .action(async ({ rounds, seconds, rows, beside, parts, deleteMb, sessions, containerMb, markdown }) => {
    const sources = new Map([["ours", ROOT]]);
    if (beside !== undefined) sources.set("other checkout", resolve(beside));
    if (isInstalled("etcd")) sources.set(ETCD, "etcd");
    if (parts.includes("calls"))
      console.log(formatTable(await compareCalls(sources, { rows, rounds, seconds }), markdown));
    const samples: Sample[] = [];
    for (const part of parts.filter((each) => each !== "calls"))
      for (const [column, source] of inTurns(rounds, [...sources])) {
        if (part === "delete")
          for (const megabytes of source === ROOT ? deleteMb : deleteMb.slice(0, 1))
            samples.push(...(await measureDelete(source, column, megabytes)));
        else if (source === "etcd") continue;
        else if (part === "memory") samples.push(...(await measureMemory(source, column, sessions)));
        else samples.push(...(await measureContainer(source, column, containerMb)));
      }
    if (samples.length > 0) console.log(formatTable(sampleCells("", samples, "first"), markdown));
  });
