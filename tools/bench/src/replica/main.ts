#!/usr/bin/env node
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import {
  createLab,
  type Host,
  type Lab,
  type LabProcess,
  labProgram,
  number,
  runProgram,
  whole,
} from "@corosync/lab";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";
import type { WriteRate } from "./write-load.ts";

const WRITERS = [1, 64, 512];
const WRITERS_ON_EACH = [1, 64];
const NODES = [1, 2, 3];
const LIMIT = { timeoutMs: 60_000 };
const BENCH = join(import.meta.dirname, "../../dist/replica/replica-bench.js");

async function startWriter(host: Host, ...words: string[]): Promise<LabProcess> {
  const writer = host.spawn([process.execPath, BENCH, ...words], words[0]);
  await writer.waitForLog(/^ready/, LIMIT).catch((cause) => {
    throw new Error(writer.errors.tail(), { cause });
  });
  return writer;
}

async function measure(writer: LabProcess, writers: number, seconds: number): Promise<WriteRate> {
  const from = writer.log.lines.length;
  writer.write(`${writers} ${seconds}`);
  return JSON.parse((await writer.waitForLog(/^rate /, { from, ...LIMIT })).slice("rate ".length));
}

async function startNats({ hosts }: Lab): Promise<LabProcess[]> {
  const route = ({ address }: Host) => `nats://${address}:6222`;
  const servers = hosts.map((host) =>
    host.spawn([
      ...["nats-server", "-n", `n${host.number}`, "-js", "-sd", join(host.directory, "nats")],
      ...["--cluster_name", "bench", "--cluster", route(host), "--routes", hosts.map(route).join(",")],
    ]),
  );
  for (const { errors } of servers) await errors.waitFor(/new .*metadata leader/, LIMIT);
  // The first writer makes the bucket.
  const writers: LabProcess[] = [];
  for (const host of hosts) writers.push(await startWriter(host, "nats"));
  return writers;
}

async function startEtcd({ hosts }: Lab): Promise<LabProcess[]> {
  const peer = ({ address }: Host) => `http://${address}:2380`;
  const servers = hosts.map((host) =>
    host.spawn([
      ...["etcd", "--name", `e${host.number}`, "--data-dir", join(host.directory, "etcd")],
      ...["--listen-peer-urls", peer(host), "--initial-advertise-peer-urls", peer(host)],
      ...["--initial-cluster", hosts.map((other) => `e${other.number}=${peer(other)}`).join(",")],
    ]),
  );
  for (const { errors } of servers) await errors.waitFor(/ready to serve client requests/, LIMIT);
  return Promise.all(hosts.map((host) => startWriter(host, "etcd")));
}

function isInstalled(program: string): boolean {
  const found = spawnSync(program, ["--version"]).error === undefined;
  if (!found) console.error(`${program} is not installed, and takes no part.`);
  return found;
}

/** Starts all stores on the same hosts. @returns by the name of each store, its writer on every host */
async function startStores(lab: Lab, storage: boolean): Promise<Map<string, LabProcess[]>> {
  lab.writeConfig();
  for (const host of lab.hosts) host.start("ts");
  for (const host of lab.hosts) await host.node.waitForMembers(NODES);
  const stores = new Map([["map", await Promise.all(lab.hosts.map((host) => startWriter(host, "map")))]]);
  const onDisk = (host: Host) => startWriter(host, "map", join(host.directory, "map"));
  if (storage) stores.set("map on disk", await Promise.all(lab.hosts.map(onDisk)));
  if (isInstalled("etcd")) stores.set("etcd", await startEtcd(lab));
  if (isInstalled("nats-server")) stores.set("NATS", await startNats(lab));
  return stores;
}

/** Measures each store from each host, because it matters whether a writer is beside the leader, then from all. */
async function measureRound(stores: ReadonlyMap<string, LabProcess[]>, seconds: number): Promise<Sample[]> {
  const samples: Sample[] = [];
  for (const count of WRITERS)
    for (const node of NODES)
      for (const [column, writers] of stores) {
        const { writesPerSecond, medianMs } = await measure(writers[node - 1]!, count, seconds);
        samples.push({ row: `${count} at once, writes a second`, column, value: writesPerSecond });
        samples.push({ row: `${count} at once, median ms`, column, value: medianMs });
      }
  for (const count of WRITERS_ON_EACH)
    for (const [column, writers] of stores) {
      const rates = await Promise.all(writers.map((writer) => measure(writer, count, seconds)));
      const value = rates.reduce((sum, { writesPerSecond }) => sum + writesPerSecond, 0);
      samples.push({ row: `${count} on each node, writes a second`, column, value });
    }
  return samples;
}

const program = labProgram("npm run bench:replica --")
  .description(
    "Writes of 64 bytes to a replicated map on three daemons, beside NATS KV and etcd on the same hosts",
  )
  .option("--seconds <count>", "length of one measurement", number(0.1, 50), 1)
  .option("--rounds <count>", "measurements from each host", whole(1, 100), 2)
  .option("--storage", "also with a map that is kept on disk", false)
  .option("--markdown", "print a table for a document", false)
  .action(async ({ seconds, rounds, storage, markdown }) => {
    await using lab = await createLab(undefined, { hostCount: NODES.length });
    const stores = await startStores(lab, storage);
    // The first round does not count: V8 compiles the daemons and all clients during it.
    await measureRound(stores, seconds);
    const samples: Sample[] = [];
    for (let round = 0; round < rounds; round++) samples.push(...(await measureRound(stores, seconds)));
    console.log(formatTable(sampleCells("writers", samples), markdown));
  });
await runProgram(program);
