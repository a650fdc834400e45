/**
 * jobs-instance CHECKOUT OPTIONS
 *
 * Opens an embedded instance with the packages of a checkout, the options of `openCluster` in JSON, and the service of
 * jobs. It prints "ready" when the service serves, and answers each line of its input with "done" and JSON.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { callRate } from "../store/write-load.ts";
import type { Span } from "./jobs-service.ts";

/** The size of a record without its note, and the size of the records that one call adds. */
const RECORD_BYTES = 93;
const BYTES_PER_CALL = 1e6;
/** Every state has this many jobs. */
const RETRIED_JOBS = 10;
const CALLERS = 64;
const PROBE_INTERVAL_MS = 10;
const PADDING = "x".repeat(100_000);
/** A call waits for the state, however long that takes. */
const UNLIMITED = { signal: new AbortController().signal };
const LOCAL = { ...UNLIMITED, local: true };

/** Returns the bytes that this host's interfaces have received, except for loopback. */
function receivedBytes(): number {
  const counters = readFileSync("/proc/net/dev", "utf8").matchAll(/^ *(?! |lo:)\S+: *(\d+)/gm);
  return counters.reduce((sum, [, bytes]) => sum + Number(bytes), 0);
}

const bytesAtStart = receivedBytes();
const [checkout = "", options = ""] = process.argv.slice(2);
const file = createRequire(join(checkout, "package.json")).resolve("@corosync/embedded");
const { openCluster }: typeof import("@corosync/embedded") = await import(pathToFileURL(file).href);
const url = new URL(`./jobs-service.js?${new URLSearchParams({ checkout })}`, import.meta.url);
const { service }: typeof import("./jobs-service.ts") = await import(url.href);

await using cluster = await openCluster({ ...JSON.parse(options), services: [url] });
const jobs = cluster.service(service);
const retry = () => jobs.retry(Math.floor(Math.random() * RETRIED_JOBS), UNLIMITED);
const nowMs = () => performance.timeOrigin + performance.now();
let probe: { isRunning: boolean; readonly loops: Promise<void>[]; readonly calls: Span[] } | undefined;

const COMMANDS = {
  async fill({ megabytes, noteLength }: { megabytes: number; noteLength: number }) {
    const count = Math.round(BYTES_PER_CALL / (RECORD_BYTES + noteLength));
    for (let call = 0; call < (1e6 * megabytes) / BYTES_PER_CALL; call++)
      await jobs.add({ count, noteLength }, UNLIMITED);
    return null;
  },
  rate: (seconds: number) => callRate({ set: retry, read: retry }, "set", CALLERS, 0, seconds),
  retry,
  /** Times one call after another. @param pads true if a second caller makes the journal grow meanwhile */
  startProbe(pads: boolean) {
    const started = { isRunning: true, loops: [] as Promise<void>[], calls: [] as Span[] };
    const repeat = async (call: () => Promise<unknown>) => {
      while (started.isRunning) await call();
    };
    const timed = async () => {
      const startMs = nowMs();
      await retry();
      started.calls.push([startMs, nowMs()]);
      await pause(PROBE_INTERVAL_MS);
    };
    started.loops.push(repeat(timed), ...(pads ? [repeat(() => jobs.ignore(PADDING, UNLIMITED))] : []));
    probe = started;
    return null;
  },
  async stopProbe() {
    probe!.isRunning = false;
    await Promise.all(probe!.loops);
    return probe!.calls.toSorted((a, b) => b[1] - b[0] - (a[1] - a[0])).slice(0, 500);
  },
  collections: () => jobs.collections(undefined, LOCAL),
  async usage() {
    const { userCPUTime, systemCPUTime, maxRSS } = await jobs.usage(undefined, LOCAL);
    const cpuMs = (userCPUTime + systemCPUTime) / 1000;
    return { cpuMs, peakMb: maxRSS / 1024, receivedKb: (receivedBytes() - bytesAtStart) / 1000 };
  },
};
export type InstanceCommands = typeof COMMANDS;

await jobs.ignore("", UNLIMITED);
console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [name, argument]: [keyof InstanceCommands, never] = JSON.parse(line);
  console.log(`done ${JSON.stringify(await COMMANDS[name](argument))}`);
}
