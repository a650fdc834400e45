import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import {
  buildSites,
  type ConfigOptions,
  createLab,
  type DaemonKind,
  integer,
  list,
  oneOf,
  stallOf,
  watchStall,
} from "@corosync/lab";
import { compareWithC, FAULT_MS, KNOWN_CASES, runScenario } from "@corosync/simulator/internal";
import { benchCommand } from "../bench-command.ts";
import { runBesideBusyPrograms, simulateBadDay } from "../faults/endurance.ts";
import { FAULT_CASES, type FaultCase, type Figure } from "../faults/fault-cases.ts";
import { SLOW_LINK_CASES } from "../faults/slow-link-cases.ts";
import { measureUnstableNode } from "../faults/unstable-node.ts";
import { unstableTables } from "../faults/unstable-tables.ts";
import { isInstalled, startEtcdServers, startNatsServers } from "../peer-servers.ts";
import { formatTable, median, type Sample, summary } from "../sample-table.ts";

/** The kind of daemon on each node. In the mixed ring only node 2 is ours. */
const RINGS = {
  C: () => "c",
  ours: () => "ts",
  mixed: (node) => (node === 2 ? "ts" : "c"),
} as const satisfies Record<string, (node: number) => DaemonKind>;

/** The command of each store, how its servers start, and the line with which a server says that it leads. */
const STORES = {
  etcd: { command: "etcd", start: startEtcdServers, leads: /became leader at term/ },
  NATS: { command: "nats-server", start: startNatsServers, leads: /new stream leader for/ },
} as const;

const COLUMNS = ["C", "ours", "mixed", "etcd", "NATS"] as const;
const ENCRYPTED_KNET: ConfigOptions = {
  transport: "knet",
  crypto: { cipher: "aes256", hash: "sha256" },
  votequorum: true,
};
const STORE_STALL = join(import.meta.dirname, "../../dist/faults/store-stall.js");
/** In the first seconds C multiplies the timeout of a link by up to ten (spec knet 5.5), and Node compiles our code. */
const WARM_UP_MS = 10_000;
const STORE_WATCH_MS = 15_000;
/** The lab's links share one cable, so they cannot differ in delay. */
const LINK_CASE = "the fast link stops losing packets, and the other has a round trip of 200 ms";

async function measureRing(
  fault: FaultCase,
  kindOf: (node: number) => DaemonKind,
): Promise<Record<Figure, number>> {
  const { nodeCount = 3, senders = { nodes: [1, 2], intervalMs: 10, bytes: 8 } } = fault;
  await using lab = await createLab(nodeCount);
  const config = { ...ENCRYPTED_KNET, ...fault.config };
  if (config.links === 2) await lab.addLink(1);
  if (fault.far !== undefined) {
    const line = { between: [0, 1], delayMs: fault.far.roundTripMs / 2 } as const;
    await buildSites(lab, { nodes: [[], fault.far.hosts], lines: [line] });
  }
  lab.writeConfig(config);
  const numbers = lab.hosts.map(({ number }) => number);
  const nodes = lab.hosts.map((host) => host.start(kindOf(host.number)));
  await Promise.all(nodes.map((node) => node.waitForMembers(numbers, 120_000)));
  const endWarmUp = await watchStall([lab.host(1)]);
  await pause(WARM_UP_MS);
  await endWarmUp();
  const end = await watchStall(
    senders.nodes.map((node) => lab.host(node)),
    senders.intervalMs,
    senders.bytes,
  );
  await pause(500);
  const formed = nodes.map(({ ring }) => ring.formedCount);
  const beganMs = performance.now();
  await fault.inject(lab, { number: nodeCount, kill: () => lab.node(nodeCount).kill() }, config);
  const faultMs = performance.now() - beganMs;
  if (fault.seconds === undefined) await lab.node(1).waitForMembers(numbers.slice(0, -1), 120_000);
  await pause((fault.seconds ?? 1) * 1000);
  const { stallMs, medianMs } = await end();
  const rings = Math.max(...nodes.map(({ ring }, i) => ring.formedCount - formed[i]!));
  return { stall: stallMs, "stall after the repair": stallMs - faultMs, "median delay": medianMs, rings };
}

/** @returns the milliseconds in which a store completes no write, after the fault has hit its leader */
async function measureStore(fault: FaultCase, name: keyof typeof STORES): Promise<number> {
  await using lab = await createLab();
  const servers = await STORES[name].start(lab);
  const write = (number: number) =>
    stallOf([lab.host(number).spawn([process.execPath, STORE_STALL, name.toLowerCase()])]);
  // The first writer makes the bucket of NATS, which then elects its leader.
  const endFirst = await write(1);
  await pause(500);
  await endFirst();
  const leaders = servers.filter(({ errors }) => errors.lines.some((line) => STORES[name].leads.test(line)));
  if (leaders.length !== 1) throw new Error(`${leaders.length} servers of ${name} have been the leader`);
  const number = servers.indexOf(leaders[0]!) + 1;
  const end = await write((number % 3) + 1);
  await pause(500);
  await fault.inject(lab, { number, kill: () => leaders[0]!.kill("SIGKILL") }, {});
  await pause(STORE_WATCH_MS);
  return (await end()).stallMs;
}

/** This machine cannot run 32 daemons without slowing them down, so they are simulated. */
async function simulateSilence(nodeCount: number): Promise<number> {
  const { stallMs } = await runScenario({
    nodeCount,
    profile: { links: 1, delayMs: 0.05, jitterMs: 0.05, failureTimeoutMs: 800 },
    faults: [{ kind: "partition", sides: [[nodeCount - 1]], atMs: FAULT_MS, forMs: 1e9 }],
    seconds: 2,
  });
  return stallMs;
}

function cells(samples: readonly Sample[]): string[][] {
  const rows = [...new Set(samples.map(({ row }) => row))].map((row) => {
    const values = (column: string) =>
      samples.filter((sample) => sample.row === row && sample.column === column).map(({ value }) => value);
    const ratio = (column: string, peer: string) =>
      values(column).length > 0 && values(peer).some((value) => value > 0)
        ? (median(values(column)) / median(values(peer))).toFixed(3)
        : "-";
    return [
      row,
      ...COLUMNS.map((column) => summary(values(column))),
      ratio("ours", "C"),
      ratio("mixed", "C"),
      ratio("ours", "etcd"),
    ];
  });
  return [["stall in ms", ...COLUMNS, "ours : C", "mixed : C", "ours : etcd"], ...rows];
}

export const faultsCommand = benchCommand(
  "faults",
  "how long clients stall when a daemon, host or link fails, compared with C, etcd and NATS",
  { rounds: 1 },
)
  .option("--only <text>", "run only the rows whose title contains this text, such as 'unstable'", "")
  .option("--contenders <names>", "the columns to measure", list(oneOf(...COLUMNS)), [...COLUMNS])
  .option("--mixed", "also run the events of an unstable host in mixed rings", false)
  .option("--jobs <count>", "clusters with an unstable host that run at a time", integer(1, 100), 10)
  .option("--endurance", "instead, count false exclusions in a simulated day and ten busy minutes", false)
  .action(async ({ rounds, only, contenders, mixed, jobs, endurance, markdown }) => {
    if (endurance) {
      console.log(`a simulated day of 5 % loss and 100 ms of jitter: ${await simulateBadDay()} new rings`);
      const { rings, stallMs } = await runBesideBusyPrograms(ENCRYPTED_KNET);
      console.log(`ten minutes with all processors busy: ${rings} new rings, longest stall ${stallMs} ms`);
      return;
    }
    const columns = contenders.filter(
      (column) => (column !== "etcd" && column !== "NATS") || isInstalled(STORES[column].command),
    );
    const samples: Sample[] = [];
    const record = (row: string, column: string, value: number): void => {
      console.error(`${row}, ${column}: ${value.toFixed(1)}`);
      samples.push({ row, column, value });
    };
    for (const fault of [...FAULT_CASES, ...SLOW_LINK_CASES].filter(({ title }) => title.includes(only)))
      for (let round = 0; round < rounds; round++)
        for (const column of columns) {
          if (column === "etcd" || column === "NATS") {
            if (fault.withStores) record(fault.title, column, await measureStore(fault, column));
          } else if (column !== "C" || !fault.withoutC) {
            const measured = await measureRing(fault, RINGS[column]);
            for (const figure of fault.figures ?? ["stall"])
              record(fault.figures ? `${fault.title}: ${figure}` : fault.title, column, measured[figure]);
          }
        }
    for (const nodeCount of [3, 32]) {
      const row = `simulated: one of ${nodeCount} hosts goes silent, with \`failure_timeout: 800\``;
      if (row.includes(only) && columns.includes("ours"))
        record(row, "ours", await simulateSilence(nodeCount));
    }
    const row = `simulated: ${LINK_CASE}: median delay`;
    if (row.includes(only)) {
      const { ours, c } = await compareWithC(KNOWN_CASES[LINK_CASE]);
      record(row, "C", c.medianDelayMs);
      record(row, "ours", ours.medianDelayMs);
    }
    if (samples.length > 0) console.log(formatTable(cells(samples), markdown));
    const runs = await measureUnstableNode({ only, contenders, rounds, mixed, jobs });
    for (const table of unstableTables(runs)) console.log(`\n${formatTable(table, markdown)}`);
    if (runs.some(({ figures }) => figures === null)) process.exitCode = 1;
  });
