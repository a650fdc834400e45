/**
 * `store-filler SESSIONS …` is an instance that answers each line of its input with "done" and a number. "hold" opens
 * 100 maps and takes its share of 1,000 locks, "fill" saves the sessions, "expire" lets them all expire at one time,
 * "pause" gives the longest pause of its event loop in ms since the last such line, and "memory" its resident MB.
 * "quiet" and "watch" stop and start the measuring of pauses, which itself takes processor time.
 */
import { monitorEventLoopDelay } from "node:perf_hooks";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { leader } from "@corosync/lock";
import { replicatedMap } from "@corosync/replica";
import { openInstance } from "./open-instance.ts";

const BATCH = 500;
const sessionCount = Number(process.argv[2]);
const pauses = monitorEventLoopDelay({ resolution: 5 });
pauses.enable();
const cluster = await openInstance();
const sessions = await replicatedMap(cluster, "sessions");
const times = (count: number, each: (i: number) => Promise<unknown>) =>
  Promise.all(Array.from({ length: count }, (_, i) => each(i)));

async function forEachSession(call: (key: string, i: number) => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  for (let first = 0; first < sessionCount; first += BATCH)
    await times(BATCH, (i) => call(`session:${first + i}`, first + i));
  return performance.now() - startMs;
}

const COMMANDS: Record<string, () => Promise<number>> = {
  hold: async () => {
    await times(100, (i) => replicatedMap(cluster, `map ${i}`));
    return (await times(334, (i) => leader(cluster, `${process.argv[4]} ${i}`))).length;
  },
  fill: async () => {
    const fillMs = await forEachSession((key, user) => sessions.set(key, { user, data: "x".repeat(100) }));
    return (1000 * sessionCount) / fillMs;
  },
  expire: async () => {
    const endMs = performance.now() + 1000 + sessionCount / 15;
    await forEachSession((key) => sessions.touch(key, Math.max(0, endMs - performance.now())));
    while (sessions.replicated.usage.bytes > 2 ** 20) await delay(100);
    return performance.now() - endMs;
  },
  pause: async () => {
    const longestMs = pauses.max / 1e6;
    pauses.reset();
    return longestMs;
  },
  quiet: async () => Number(pauses.disable()),
  watch: async () => Number(pauses.enable()),
  memory: async () => process.memoryUsage.rss() / 2 ** 20,
};
console.log("ready");
for await (const line of createInterface({ input: process.stdin }))
  console.log(`done ${await COMMANDS[line]!()}`);
