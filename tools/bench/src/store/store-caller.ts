/**
 * store-caller etcd | CHECKOUT OPTIONS
 *
 * Opens the etcd of this host, or an embedded instance with the packages of a checkout and the options of `openCluster`
 * in JSON. It prints "ready", and answers each line of its input with "done" and a number.
 */
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { EtcdStore } from "./etcd-store.ts";
import { callRate, callSteadily, fill, probeCommands, readFilled, type SharedStore } from "./write-load.ts";

async function openMap(checkout: string, options: string): Promise<SharedStore> {
  const { resolve } = createRequire(join(checkout, "package.json"));
  const load = (name: string) => import(pathToFileURL(resolve(name)).href);
  const { openCluster }: typeof import("@corosync/embedded") = await load("@corosync/embedded");
  const { replicatedMap }: typeof import("@corosync/replica") = await load("@corosync/replica");
  return await replicatedMap(await openCluster(JSON.parse(options)), "bench");
}

const [source = "", options = ""] = process.argv.slice(2);
const store = source === "etcd" ? new EtcdStore() : await openMap(source, options);

const medianMs = async (call: "set" | "read", seconds: number) =>
  (await callSteadily(store, call, AbortSignal.timeout(seconds * 1000))).medianMs;
const COMMANDS = {
  writeRate: (callers: number, bytes: number, seconds: number) =>
    callRate(store, "set", callers, bytes, seconds),
  readRate: (callers: number, seconds: number) => callRate(store, "read", callers, 0, seconds),
  writeMs: (seconds: number) => medianMs("set", seconds),
  readMs: (seconds: number) => medianMs("read", seconds),
  fill: (count: number, bytes: number) => fill(store, count, bytes),
  readFilled: (count: number) => readFilled(store, count),
  deleteTwoThirds: () => store.clear({ prefix: "old" }).then(() => 0),
  ...probeCommands(store),
};
export type CallerCommands = typeof COMMANDS;

console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...args] = line.split(" ");
  const command: (...args: number[]) => Promise<number> = COMMANDS[name as keyof CallerCommands];
  console.log(`done ${await command(...args.map(Number))}`);
}
