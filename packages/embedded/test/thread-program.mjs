/**
 * thread-program.mjs SCENARIO DIRECTORY PORT PORT
 *
 * Nodes in threads of their own, from the build as users have it. Prints what happened, as JSON.
 */
import { execFile, execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { closeSync, mkdtempSync, open, openSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { isMainThread, parentPort, Worker } from "node:worker_threads";
import { openCluster, packetPath } from "@corosync/embedded";
import { leader } from "@corosync/lock";
import { replicatedMap } from "@corosync/replica";
import { pino } from "pino";

const [, , scenario, directory, port, secondPort] = process.argv;

const self = `127.0.0.1:${port}`;
const options = { self, peers: [self], insecure: true, stateDirectory: directory ?? "" };

/** @param {unknown} error */
function summary(error) {
  const { name, code = null, message } = /** @type {Error & { code?: string }} */ (error);
  return { name, code, message };
}

/** The thread throws while a group is joined. */
async function fails() {
  const warning = new Promise((resolve) => {
    process.once("warning", resolve);
  });
  /** @type {import("node:worker_threads").Worker | undefined} The store's thread starts before the node's. */
  let last;
  process.on("worker", (worker) => {
    last = worker;
  });
  const cluster = await openCluster(options);
  const group = await cluster.cpg.join("greetings");
  // The thread throws when it reads the type of this message.
  last?.postMessage(null);
  const end = await group.closed;
  const later = await cluster.cpg.join("greetings").catch(summary);
  await cluster.close();
  // This fails if the thread has left its socket open.
  await once(createSocket("udp4").bind(Number(port), "127.0.0.1").unref(), "listening");
  return [summary(end), summary(await warning), later];
}

/** Two instances on one address, opened from self and peers. The program blocks for far longer than the timeout. */
async function peers() {
  const list = [`localhost:${port}`, `localhost:${secondPort}`];
  /** @type {string[]} */
  const lines = [];
  const logger = pino({}, { write: (line) => lines.push(JSON.parse(line).subsys) });
  const clusters = await Promise.all(
    list.map((self) => {
      const stateDirectory = mkdtempSync(`${directory}/state-`);
      return openCluster({
        self,
        peers: list,
        secret: "s".repeat(32),
        stateDirectory,
        logger,
        leaseMs: 6000,
      });
    }),
  );
  const [one] = /** @type {[typeof clusters[0]]} */ (clusters);
  while (!(await one.health()).ready) await delay(20);
  const before = await one.membershipHistory();
  const maps = await Promise.all(clusters.map((cluster) => replicatedMap(cluster, "map")));
  const lock = await leader(one, "job");
  // The write leaves this thread at the end of the turn. It needs both instances, whose program then computes.
  const writing = maps[0]?.set("key", "value");
  await new Promise(setImmediate);
  const endMs = performance.now() + 10_000;
  // The default lease would be over by now.
  while (performance.now() < endMs - 7000);
  const { held } = lock;
  while (performance.now() < endMs);
  const values = maps.map((map) => map.get("key"));
  await writing;
  const { ready } = await one.health({ timeoutMs: 20_000 });
  const rings = ((await one.membershipHistory())?.length ?? 0) - (before?.length ?? 0);
  await Promise.all(clusters.map((cluster) => cluster.close()));
  return { ready, rings, values, held, logs: lines.includes("TOTEM") };
}

/** Errors of the thread reach the program, and a signal ends the wait for a port. */
async function aborted() {
  const missing = await openCluster({ ...options, stateDirectory: `${directory}/none` }).catch(summary);
  const first = await openCluster(options);
  const signal = AbortSignal.timeout(1000);
  const second = await openCluster({ ...options, waitForPortMs: 60_000, signal }).catch(summary);
  await first.close();
  return [missing, second];
}

async function opens() {
  await (await openCluster(options)).close();
  return "closed";
}

/** Opening a named pipe for reading or for writing alone hangs. @param {string} path */
function makePipe(path) {
  // The node would create a file that is missing for a moment.
  execFileSync("mkfifo", [`${path}.pipe`]);
  renameSync(`${path}.pipe`, path);
}

/** The node starts, writes and stops while the program holds all threads of Node's pool. */
async function busyPool() {
  const pipe = `${directory}/pipe`;
  makePipe(pipe);
  for (let i = 0; i < 8; i++) open(pipe, "r", (_error, descriptor) => closeSync(descriptor));
  const name = `localhost:${port}`;
  const cluster = await openCluster({ ...options, self: name, peers: [name] });
  const total = await (await replicatedMap(cluster, "map")).increment("total");
  await cluster.close();
  openSync(pipe, "r+");
  return total;
}

/** Closes the node when its input ends. By then, the lookup of the other instance's name is hanging. */
async function hangingLookup() {
  const cluster = await openCluster({ ...options, peers: [self, `localhost:${secondPort}`] });
  await once(process.stdin.resume(), "end");
  await cluster.close();
  return "closed";
}

/** The write of a ring id hangs. */
async function stalledDisk() {
  /** @type {string[]} */
  const lines = [];
  const cluster = await openCluster({ ...options, logger: pino({}, { write: (line) => lines.push(line) }) });
  makePipe(`${directory}/${readdirSync(`${directory}`).find((name) => name.startsWith("ringid_"))}`);
  await cluster.cmap.set("runtime.force_gather", "str", "yes");
  while (!lines.some((line) => line.includes("is stalled"))) await delay(20);
  const warning = once(process, "warning");
  await cluster.close();
  const [{ message }] = await warning;
  process.on("exit", () => console.log(JSON.stringify(message)));
}

/** Keeps the node's thread busy with datagrams, so that it is reading its socket when this function returns. */
async function flood() {
  const socket = createSocket("udp4").unref();
  socket.connect(Number(port), "127.0.0.1");
  await once(socket, "connect");
  // The kernel queues these faster than the node can find out that they are not authentic.
  for (let i = 0; i < 100; i++) socket.send(Buffer.alloc(60_020, 0xfe));
}

/** The program exits without closing its node, in a way that skips the node's `exit` listener. @param {() => void} exit */
async function exitsWhileFlooded(exit) {
  await openCluster({ ...options, insecure: false, secret: "s".repeat(32) });
  console.log(JSON.stringify(await packetPath()));
  await flood();
  exit();
}

const exitsInFirstListener = () =>
  exitsWhileFlooded(() => process.prependListener("exit", () => process.exit(3)).exit());

const throwsInHandler = () =>
  exitsWhileFlooded(() => {
    const fail = () => {
      throw new Error("a fault of the program");
    };
    process.on("uncaughtException", fail);
    fail();
  });

/** The program exits, and skips the node's listener, as soon as the node's thread has begun to load koffi. */
async function exitsWhileLoading() {
  void openCluster(options);
  while (!readFileSync("/proc/self/maps", "latin1").includes("koffi.node")) await new Promise(setImmediate);
  process.prependListener("exit", () => process.exit(3)).exit();
}

const LAST_MESSAGES = 3000;

/** Opens one of two instances, and joins a group. @param {string | undefined} ownPort */
async function joinOrders(ownPort) {
  const peers = [port, secondPort].map((each) => `127.0.0.1:${each}`);
  const stateDirectory = mkdtempSync(`${directory}/state-`);
  const cluster = await openCluster({ ...options, self: `127.0.0.1:${ownPort}`, peers, stateDirectory });
  return { cluster, group: await cluster.cpg.join("orders") };
}

/** Counts the messages of another program, which exits directly after it has sent them. */
async function receivesLast() {
  const args = [import.meta.filename, "sendsAndExits", ...process.argv.slice(3)];
  const sending = promisify(execFile)(process.execPath, args);
  const { cluster, group } = await joinOrders(port);
  let count = 0;
  for await (const event of group) {
    if (event.type === "message") count++;
    if (event.type === "membership" && count > 0 && event.left.length > 0) break;
  }
  await cluster.close();
  return { count, errors: (await sending).stderr };
}

async function sendsAndExits() {
  const { group } = await joinOrders(secondPort);
  for await (const event of group) if (event.type === "membership" && event.members.length === 2) break;
  await group.multicast(Buffer.alloc(1));
  for await (const event of group) if (event.type === "message") break;
  for (let sent = 1; sent < LAST_MESSAGES; sent++) await group.multicast(Buffer.alloc(1000));
  process.exit();
}

/** A worker thread of the program opens a node, and is terminated. */
async function terminated() {
  if (!isMainThread) {
    await openCluster(options);
    parentPort?.postMessage(await packetPath());
    await new Promise(() => {});
  }
  const worker = new Worker(import.meta.filename, { argv: process.argv.slice(2) });
  const [path] = await once(worker, "message");
  await flood();
  await worker.terminate();
  return path;
}

const scenarios = {
  peers,
  aborted,
  fails,
  opens,
  busyPool,
  hangingLookup,
  stalledDisk,
  exitsInFirstListener,
  throwsInHandler,
  exitsWhileLoading,
  terminated,
  receivesLast,
  sendsAndExits,
};
const result = await scenarios[/** @type {keyof typeof scenarios} */ (scenario)]();
if (result !== undefined) console.log(JSON.stringify(result));
