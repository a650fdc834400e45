import { join } from "node:path";
import { createLab, type Host, type Lab, type LabProcess } from "@corosync/lab";
import { benchCommand, secondsOption } from "../bench-command.ts";
import { isInstalled, startEtcdServers, startNatsServers } from "../peer-servers.ts";
import { processorMs } from "../processor-time.ts";
import type { CallRate } from "../replica/write-load.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";

const CALLERS = [1, 64];
const STEADY = { perSecond: 200, seconds: 2 };
const NODES = [1, 2, 3];
const LIMIT = { timeoutMs: 60_000 };
const BENCH = join(import.meta.dirname, "../../dist/replica/replica-bench.js");

/** The program on each host that uses a store, and the store's own processes. */
interface Store {
  readonly writers: readonly LabProcess[];
  readonly servers: readonly LabProcess[];
}

async function startWriter(host: Host, ...args: string[]): Promise<LabProcess> {
  const writer = host.spawn([process.execPath, BENCH, ...args], args[0]);
  await writer.waitForLog(/^ready/, LIMIT);
  return writer;
}

async function measure(writer: LabProcess, call: string, count: number, seconds: number): Promise<CallRate> {
  return JSON.parse((await writer.ask(`${call} ${count} ${seconds}`, /^rate /, LIMIT)).slice("rate ".length));
}

async function startNats(lab: Lab): Promise<Store> {
  const servers = await startNatsServers(lab);
  // The first writer makes the bucket.
  const writers: LabProcess[] = [];
  for (const host of lab.hosts) writers.push(await startWriter(host, "nats"));
  return { writers, servers };
}

async function startEtcd(lab: Lab): Promise<Store> {
  const servers = await startEtcdServers(lab);
  return { writers: await Promise.all(lab.hosts.map((host) => startWriter(host, "etcd"))), servers };
}

/** Starts all stores on the same hosts. */
async function startStores(lab: Lab, storage: boolean): Promise<Map<string, Store>> {
  const { hosts } = lab;
  lab.writeConfig();
  const daemons = hosts.map((host) => host.start("ts").process);
  await lab.waitForRing();
  const startMap = async (servers: LabProcess[], argumentsOf: (host: Host) => string[]): Promise<Store> => ({
    writers: await Promise.all(hosts.map((host) => startWriter(host, ...argumentsOf(host)))),
    servers,
  });
  // The daemons have the usual port.
  const peers = hosts.map(({ address }) => `${address}:5415`);
  const stores = new Map([["map", await startMap(daemons, () => ["map"])]]);
  stores.set(
    "embedded",
    await startMap([], ({ number, directory }) => [
      "embedded",
      join(directory, "instance"),
      peers[number - 1]!,
      ...peers,
    ]),
  );
  if (storage)
    stores.set("on disk", await startMap(daemons, ({ directory }) => ["map", join(directory, "map")]));
  if (isInstalled("etcd")) stores.set("etcd", await startEtcd(lab));
  if (isInstalled("nats-server")) stores.set("NATS", await startNats(lab));
  return stores;
}

/** @param node the host of the callers that run in one program; it matters whether they are beside the leader */
async function measureRound(
  stores: ReadonlyMap<string, Store>,
  node: number,
  seconds: number,
): Promise<Sample[]> {
  const samples: Sample[] = [];
  const total = async (writers: readonly LabProcess[], call: string, count: number, length = seconds) => {
    const rates = await Promise.all(writers.map((writer) => measure(writer, call, count, length)));
    return rates.reduce((sum, { perSecond }) => sum + perSecond, 0);
  };
  const measureRow = async (row: string, figureOf: (store: Store) => Promise<number>, leftOut = "") => {
    for (const [column, store] of stores)
      if (column !== leftOut) samples.push({ row, column, value: await figureOf(store) });
  };
  for (const count of CALLERS)
    await measureRow(`writes a second, ${count} on each node`, ({ writers }) => total(writers, "set", count));
  const one = ({ writers }: Store) => [writers[node - 1]!];
  for (const count of CALLERS)
    await measureRow(`writes a second, ${count} on one node`, (store) => total(one(store), "set", count));
  const medianMs = async (store: Store, call: string) =>
    (await measure(one(store)[0]!, call, 50, seconds)).medianMs;
  await measureRow("median ms of a write, at 50 a second", (store) => medianMs(store, "steady"));
  await measureRow("median ms of a read, at 50 a second", (store) => medianMs(store, "steady-read"), "NATS");
  // A read of NATS may be answered by a replica that is behind.
  for (const count of CALLERS)
    await measureRow(
      `reads a second, ${count} on one node`,
      (store) => total(one(store), "read", count),
      "NATS",
    );
  await measureRow(`processor ms of a write, at ${STEADY.perSecond} a second`, async (store) => {
    const processes = [...store.writers, ...store.servers];
    const beforeMs = processorMs(processes);
    const rate = await total(store.writers, "steady", STEADY.perSecond / NODES.length, STEADY.seconds);
    return (processorMs(processes) - beforeMs) / (rate * STEADY.seconds);
  });
  return samples;
}

export const replicaCommand = benchCommand(
  "replica",
  "writes and reads of a replicated map on three nodes, compared with NATS KV and etcd",
  { rounds: 3 },
)
  .addOption(secondsOption(1, 50))
  .option("--storage", "also with a map that is kept on disk", false)
  .action(async ({ seconds, rounds, storage, markdown }) => {
    await using lab = await createLab(NODES.length);
    const stores = await startStores(lab, storage);
    // The first round does not count: V8 compiles the daemons and all clients during it.
    await measureRound(stores, 1, seconds);
    const samples: Sample[] = [];
    for (let round = 0; round < rounds; round++)
      samples.push(...(await measureRound(stores, NODES[round % NODES.length]!, seconds)));
    const withoutRatios = sampleCells("", samples).map((row) => row.slice(0, stores.size + 1));
    console.log(formatTable(withoutRatios, markdown));
  });
