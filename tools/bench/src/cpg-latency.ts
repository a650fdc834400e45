/**
 * cpg-latency --count N --interval MS
 *
 * The twin of tools/lab/c/cpg-latency.c on @corosync/client: sends N small messages, one each interval, or later if
 * the one before is not yet delivered to itself; prints one line:
 *   latency MICROSECONDS MICROSECONDS ...
 */
import { setTimeout as pause } from "node:timers/promises";
import { type CpgReceiver, connect } from "@corosync/client";
import { numberArguments } from "./number-arguments.ts";

const MESSAGE_BYTES = 64;

async function measure(count: number, intervalMs: number): Promise<void> {
  let deliver = () => {};
  const receiver: CpgReceiver = {
    message(_nodeId, pid) {
      if (pid === process.pid) deliver();
    },
  };
  await using cluster = await connect();
  const group = await cluster.cpg.join("cpg_latency", { receiver });
  const message = new Uint8Array(MESSAGE_BYTES);
  const latencies: number[] = [];
  const startMs = performance.now();
  for (let i = 1; i <= count; i++) {
    const waitMs = startMs + i * intervalMs - performance.now();
    if (waitMs > 0) await pause(waitMs);
    const start = performance.now();
    const delivered = new Promise<void>((resolve) => {
      deliver = resolve;
    });
    await group.multicast(message);
    await delivered;
    latencies.push((performance.now() - start) * 1000);
  }
  console.log(["latency", ...latencies.map((latency) => latency.toFixed(0))].join(" "));
}

const { count, interval } = numberArguments({ count: Number.NaN, interval: Number.NaN });
await measure(count, interval);
