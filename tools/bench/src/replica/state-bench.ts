/**
 * The programs of `npm run bench -- join`. They print their figures as lines of JSON.
 *
 *     state-bench fill MEGABYTES       fills the map, prints "ready", and serves a file of the same size over TCP
 *     state-bench write                writes one value after the other, and reports on each line of its input
 *     state-bench copy MEGABYTES HOST  copies that file from HOST
 *     state-bench join MEGABYTES       joins the map
 */
import { randomBytes } from "node:crypto";
import { appendFileSync, createReadStream, createWriteStream, rmSync, statSync } from "node:fs";
import { connect as connectTcp, createServer } from "node:net";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { createInterface } from "node:readline";
import { pipeline } from "node:stream/promises";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@corosync/client";
import { type ReplicatedMap, replicatedMap } from "@corosync/replica";

const PORT = 7000;
const VALUE_BYTES = 1000;
const VALUES_IN_UPDATE = 200;
const UPDATES_UNDERWAY = 8;
/** The writer is there to notice stalls. Without pauses it would take most of the machine from copy and join. */
const WRITE_PAUSE_MS = 10;
const COPY_BUFFER = { highWaterMark: 1024 * 1024 };
/** Each host of a lab has this directory for itself. */
const FILE = "/var/lib/corosync/state-bench";

const [role, megabytes = "0", host = ""] = process.argv.slice(2);
const valueCount = (Number(megabytes) * 1e6) / VALUE_BYTES;

async function openMap(): Promise<ReplicatedMap<string>> {
  return await replicatedMap<string>(await connect(), "large", {
    nodes: [1, 3],
    maxStoreBytes: 1.5 * 2 ** 30,
  });
}

async function fill(): Promise<void> {
  const map = await openMap();
  let next = 0;
  const write = async () => {
    while (next < valueCount) {
      const first = next;
      next += VALUES_IN_UPDATE;
      const random = randomBytes((VALUES_IN_UPDATE * VALUE_BYTES) / 2).toString("hex");
      appendFileSync(FILE, random);
      const values = Array.from({ length: Math.min(VALUES_IN_UPDATE, valueCount - first) }, (_, i) => [
        `key ${first + i}`,
        random.slice(i * VALUE_BYTES, (i + 1) * VALUE_BYTES),
      ]);
      await map.update({ set: Object.fromEntries(values) });
    }
  };
  await Promise.all(Array.from({ length: UPDATES_UNDERWAY }, write));
  createServer((socket) => createReadStream(FILE, COPY_BUFFER).pipe(socket)).listen(PORT, () =>
    console.log("ready"),
  );
}

async function write(): Promise<void> {
  const map = await openMap();
  let sinceMs = performance.now();
  let writes = 0;
  let longestMs = 0;
  createInterface({ input: process.stdin }).on("line", () => {
    console.log(JSON.stringify({ rate: (writes * 1000) / (performance.now() - sinceMs), longestMs }));
    sinceMs = performance.now();
    writes = 0;
    longestMs = 0;
  });
  for (;;) {
    const startMs = performance.now();
    await map.set("beat", `${startMs}`);
    longestMs = Math.max(longestMs, performance.now() - startMs);
    writes++;
    await pause(WRITE_PAUSE_MS);
  }
}

/** The copy is not encrypted, and does not wait for the disk. */
async function copy(): Promise<void> {
  const startMs = performance.now();
  await pipeline(connectTcp({ host, port: PORT }), createWriteStream(FILE, COPY_BUFFER));
  const copyMs = performance.now() - startMs;
  if (statSync(FILE).size < valueCount * VALUE_BYTES) throw new Error("the copy is incomplete");
  rmSync(FILE);
  console.log(JSON.stringify({ copyMs }));
}

async function join(): Promise<void> {
  const delay = monitorEventLoopDelay();
  delay.enable();
  const beforeJoinMs = performance.now();
  const map = await openMap();
  const joinMs = performance.now() - beforeJoinMs;
  if (map.size < valueCount) throw new Error(`${map.size} of ${valueCount} values are there`);
  // The last pause counts when it is over.
  await pause(50);
  const residentMegabytes = process.resourceUsage().maxRSS / 1000;
  console.log(JSON.stringify({ joinMs, pauseMs: delay.max / 1e6, residentMegabytes }));
  await map.close();
  process.exit(0);
}

if (role === "fill") await fill();
else if (role === "write") await write();
else if (role === "copy") await copy();
else await join();
