/**
 * `store-stall etcd|nats` writes a key every 10 ms, and prints what tools/lab/c/cpg-stall.c prints. It does not wait
 * for one write before the next, so the stall is that of the servers and not the client's request timeout.
 */
import { once } from "node:events";
import { median } from "../sample-table.ts";
import { EtcdStore } from "../store/etcd-store.ts";
import { openNatsStore } from "../store/nats-store.ts";

const store = process.argv[2] === "etcd" ? new EtcdStore() : await openNatsStore();
await store.set("stall", "0");
const delaysMs: number[] = [];
let lastMs = performance.now();
let stallMs = 0;

function noteGap(): void {
  stallMs = Math.max(stallMs, performance.now() - lastMs);
  lastMs = performance.now();
}

setInterval(() => {
  const sentMs = performance.now();
  store.set("stall", `${sentMs}`).then(
    () => {
      noteGap();
      delaysMs.push(lastMs - sentMs);
    },
    // A write that fails shows as part of the stall.
    () => undefined,
  );
}, 10);
console.log("ready");
await once(process.stdin.resume(), "end");
noteGap();
console.log(`stall ${stallMs} median ${median(delaysMs)}`);
process.exit(0);
