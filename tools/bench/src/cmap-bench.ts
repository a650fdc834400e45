/**
 * cmap-bench --seconds S [--warmup S] [--tracked N]
 *
 * Sends requests to the configuration map as fast as one client can, and prints a line for each kind of request:
 *   result OPERATION CALLS SECONDS
 * `get` and `set` wait for each response; `get-pipelined` and `set-pipelined` keep many requests in flight; `tracked`
 * sets N tracked keys in turn and counts the resulting events.
 * This is the counterpart of tools/lab/c/cmap-bench.c, which has the first two.
 */
import { type Cmap, connect } from "@corosync/client";
import { numberArguments } from "./number-arguments.ts";

const KEY = "bench.value";
/** The number of pipelined calls in flight. */
const IN_FLIGHT = 512;

/** Makes one round of calls and returns their number. */
type Round = () => Promise<number>;

async function measure(
  operation: string,
  round: Round,
  seconds: number,
  warmupSeconds: number,
): Promise<void> {
  const warm = performance.now() + warmupSeconds * 1000;
  while (performance.now() < warm) await round();
  let calls = 0;
  const start = performance.now();
  const end = start + seconds * 1000;
  while (performance.now() < end) calls += await round();
  const elapsedSeconds = (performance.now() - start) / 1000;
  process.stdout.write(`result ${operation} ${calls} ${elapsedSeconds.toFixed(6)}\n`);
}

/** A round of 64 sequential calls. The clock is read only between rounds. */
function sequential(call: (i: number) => Promise<unknown>): Round {
  return async () => {
    for (let i = 0; i < 64; i++) await call(i);
    return 64;
  };
}

function pipelined(call: (i: number) => Promise<unknown>): Round {
  const calls = Array.from({ length: IN_FLIGHT }, (_, i) => i);
  return async () => {
    await Promise.all(calls.map(call));
    return IN_FLIGHT;
  };
}

async function tracked(cmap: Cmap, count: number): Promise<Round> {
  const names = Array.from({ length: count }, (_, i) => `bench.tracked.${i}`);
  const tracking = await cmap.track(names);
  let events = 0;
  let wanted = 0;
  let reached: () => void = () => undefined;
  const countOne = () => {
    if (++events === wanted) reached();
  };
  for (const type of ["add", "modify", "delete"] as const) tracking.on(type, countOne);
  let next = 0;
  let value = 0;
  return async () => {
    wanted = events + IN_FLIGHT;
    const all = new Promise<void>((resolve) => {
      reached = resolve;
    });
    const sets: Promise<void>[] = [];
    for (let i = 0; i < IN_FLIGHT; i++) sets.push(cmap.set(names[next++ % count]!, "u32", value++ >>> 0));
    await Promise.all(sets);
    await all;
    return IN_FLIGHT;
  };
}

const {
  seconds,
  warmup,
  tracked: trackedKeys,
} = numberArguments({ seconds: Number.NaN, warmup: 0.3, tracked: 10_000 });
await using cluster = await connect({ services: ["cmap"] });
const { cmap } = cluster;
await cmap.set(KEY, "u32", 0);
let value = 0;
const operations: readonly (readonly [string, Round])[] = [
  ["get", sequential(() => cmap.get(KEY))],
  ["set", sequential(() => cmap.set(KEY, "u32", value++ >>> 0))],
  ["get-pipelined", pipelined(() => cmap.get(KEY))],
  ["set-pipelined", pipelined(() => cmap.set(KEY, "u32", value++ >>> 0))],
  ["tracked", await tracked(cmap, trackedKeys)],
];
for (const [operation, round] of operations) await measure(operation, round, seconds, warmup);
