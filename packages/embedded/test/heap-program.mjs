// Repeats each public stream and call, with one signal that never aborts. Prints whether the heap levels off.

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { setImmediate as nextTurn } from "node:timers/promises";
import { connect } from "@corosync/client";
import { openCluster } from "@corosync/embedded";
import * as ipc from "@corosync/ipc";
import { service as lockService } from "@corosync/lock";
import { replicatedMap } from "@corosync/replica";
import { defineService } from "@corosync/service";
import { createMemoryNetwork, createRing } from "@corosync/totem";

const CALLS_PER_ROUND = 100;
const MAX_ROUNDS = 30;
const HEALTH_TIMEOUT_MS = 500;
const MAX_BYTES_PER_CALL = 20;

const service = defineService({
  name: "echo",
  id: 20,
  requireQuorum: true,
  initial: () => ({}),
  commands: { echo: (_state, _argument, { emit }) => emit({ type: "echo" }) },
  queries: { one: () => 1 },
});
const { signal } = new AbortController();
const options = { signal };
const bytes = new Uint8Array(16);

const socketDirectory = process.argv[2];
const stopped = await openCluster({ socketDirectory });
const disconnected = await connect({ socketDirectory, reconnect: { initialMs: 3_600_000 } });
await Promise.all([new Promise((resolve) => disconnected.on("disconnected", resolve)), stopped.close()]);

const cluster = await openCluster({ services: [service] });
const { cpg, cmap, cfg, quorum, votequorum } = cluster;
const echo = cluster.service(service);
const locks = cluster.service(lockService);
const map = await replicatedMap(cluster, "map");
const members = [1, 2].map((nodeId) => ({ nodeId, addresses: [""] }));
const ring = await createRing({ nodeId: 1, members, transport: createMemoryNetwork().transport });
const serverName = randomUUID();
await ipc.listen(serverName, { request: (_request, client) => client.sendEvent(1) });
const client = await ipc.connect(serverName);
const [direct, batched, merged, quiet] = await Promise.all(
  ["a", "b", "c", "d"].map((name) => cpg.join(name)),
);
let counter = 0;

/** Returns a call that causes an event and reads one. */
const stream = (events, cause) => () => Promise.all([events.next(), cause()]);
const openAndClose = (open) => async () => (await open()).close();

/** Returns a call that begins a wait and aborts it. */
const aborted = (wait) => async () => {
  const aborter = new AbortController();
  const waiting = wait(aborter.signal).catch((error) => {
    if (error !== "aborted") throw error;
  });
  await nextTurn();
  aborter.abort("aborted");
  await waiting;
};

async function drain(iterable) {
  for await (const _ of iterable);
}

const CALLS = {
  "group.events": stream(direct.events(options), () => direct.multicast(bytes, options)),
  "group.batches": stream(batched.batches(options), () => batched.multicastBatch([bytes], options)),
  "membership.events": stream((await cluster.membership({ groups: [merged] })).events(options), () =>
    merged.multicast(bytes),
  ),
  "cmap events": stream((await cmap.track("test.key")).events(options), () =>
    cmap.set("test.key", "u32", ++counter, signal),
  ),
  "service events": stream((await echo.subscribe()).events(options), () => echo.echo(undefined, options)),
  "map.changes": stream(map.changes(options), () => map.set("key", ++counter, options)),
  "ring.events": stream(ring.events(options), () => ring.multicast(bytes, options)),
  "ring waits": () => Promise.all([ring.whenSafe(ring.ringId), ring.waitForMembers(1, options)]),
  "ipc request": () => client.request(1, bytes, options),
  "ipc connect": openAndClose(() => ipc.connect(serverName, options)),
  "cpg.join": openAndClose(() => cpg.join("e", { signal, pid: ++counter })),
  "cmap.track": openAndClose(() => cmap.track("test.key", options)),
  "cfg.trackShutdown": openAndClose(() => cfg.trackShutdown(signal)),
  membership: openAndClose(() => cluster.membership(options)),
  subscribe: openAndClose(() => echo.subscribe(options)),
  listeners: () => direct.on("message", () => undefined, options)(),
  queries: () =>
    Promise.all([
      cpg.membership("a", signal),
      drain(cpg.groups(options)),
      drain(cmap.entries("test.", options)),
      cfg.nodeStatus(1, signal),
      quorum.isQuorate(signal),
      votequorum.information(),
      cluster.membershipHistory(signal),
      echo.one(undefined, options),
      map.read("key", options),
      locks.status("lock", signal),
    ]),
  "locks.acquire": async () => (await locks.acquire("lock", options)).release(),
  "aborted group.events": aborted((signal) => drain(quiet.events({ signal }))),
  "aborted map.changes": aborted((signal) => drain(map.changes({ signal }))),
  "aborted ring.events": aborted((signal) => drain(ring.events({ signal }))),
  "aborted ring.waitForMembers": aborted((signal) => ring.waitForMembers(2, { signal })),
  "aborted call without a daemon": aborted((signal) => disconnected.cpg.localNodeId(signal)),
  health: () => cluster.health({ timeoutMs: HEALTH_TIMEOUT_MS }),
};

async function heapBytes() {
  await nextTurn();
  globalThis.gc();
  return process.memoryUsage().heapUsed;
}

/** Caches fill at first, so the heap counts as level once two rounds in a row are within the limit. */
async function growthOf(call) {
  const growth = [];
  let before = await heapBytes();
  while (growth.length < MAX_ROUNDS) {
    for (let count = 0; count < CALLS_PER_ROUND; count++) await call();
    // A check stays in memory until its timeout. This one expires after them all.
    if (call === CALLS.health) await once(AbortSignal.timeout(HEALTH_TIMEOUT_MS), "abort");
    const after = await heapBytes();
    growth.push(Math.round((after - before) / CALLS_PER_ROUND));
    before = after;
    if (growth.length >= 2 && Math.max(...growth.slice(-2)) < MAX_BYTES_PER_CALL)
      return { isLevel: true, growth };
  }
  return { isLevel: false, growth };
}

for (const [name, call] of Object.entries(CALLS)) {
  const { isLevel, growth } = await growthOf(call);
  console.log(`${isLevel ? "level" : "grows"}: ${name}, bytes per call: ${growth.join(" ")}`);
}
console.log("done");
process.exit();
