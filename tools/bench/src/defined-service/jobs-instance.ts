/**
 * jobs-instance CHECKOUT OPTIONS
 *
 * Opens an embedded instance with the packages of a checkout, the options of `openCluster` in JSON, and the service of
 * jobs. It prints "ready" when the service serves, and answers each line of its input with "done" and a number.
 */
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { callRate, probeCommands } from "../store/write-load.ts";

const JOBS_PER_CALL = 10_000;
const CALLERS = 64;
/** The first call waits for the state, however long that takes. */
const UNLIMITED = { signal: new AbortController().signal };

const [checkout = "", options = ""] = process.argv.slice(2);
const file = createRequire(join(checkout, "package.json")).resolve("@corosync/embedded");
const { openCluster }: typeof import("@corosync/embedded") = await import(pathToFileURL(file).href);
const url = new URL(`./jobs-service.js?${new URLSearchParams({ checkout })}`, import.meta.url);
const { service }: typeof import("./jobs-service.ts") = await import(url.href);

await using cluster = await openCluster({ ...JSON.parse(options), services: [url] });
const jobs = cluster.service(service);
const retry = () => jobs.retry(Math.floor(Math.random() * JOBS_PER_CALL));
const load = { set: retry, read: retry };

const COMMANDS = {
  fill: async (count: number) => {
    for (let added = 0; added < count; added += JOBS_PER_CALL) await jobs.add(JOBS_PER_CALL);
    return count;
  },
  rate: (seconds: number) => callRate(load, "set", CALLERS, 0, seconds),
  ...probeCommands(load),
};
export type InstanceCommand = keyof typeof COMMANDS;

await jobs.add(0, UNLIMITED);
console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [name, argument] = line.split(" ");
  console.log(`done ${await COMMANDS[name as InstanceCommand](Number(argument))}`);
}
