/**
 * command-bench --size BYTES --seconds S [--warmup S]
 *
 * Like cpg-bench, but calls a command of a service whose argument has a string of that size, and counts the results.
 */
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@corosync/client";
import { numberArguments } from "../number-arguments.ts";
import { service } from "./settings-service.ts";

const CALLERS = 2000;

const { size, seconds, warmup } = numberArguments({ size: Number.NaN, seconds: Number.NaN, warmup: 0.3 });
const settings = (await connect()).service(service);
const value = "x".repeat(size);
let results = 0;

async function callForever(key: number): Promise<never> {
  for (; ; results++) await settings.set({ key, value });
}

for (let key = 0; key < CALLERS; key++) void callForever(key);
await pause(warmup * 1000);
const [before, start] = [results, performance.now()];
await pause(seconds * 1000);
const elapsedSeconds = (performance.now() - start) / 1000;
process.stdout.write(`result ${size} ${results - before} ${elapsedSeconds.toFixed(6)}\n`, () =>
  process.exit(0),
);
