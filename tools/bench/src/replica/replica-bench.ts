/**
 * replica-bench map [DIRECTORY] | embedded DIRECTORY SELF PEER... | nats | etcd
 *
 * Opens a store and prints "ready". For each line "set WRITERS SECONDS", "read READERS SECONDS", "steady RATE SECONDS"
 * or "steady-read RATE SECONDS" of its input it works for so long, and prints "rate" with the result as JSON.
 */
import { createInterface } from "node:readline";
import { connect } from "@corosync/client";
import { replicatedMap } from "@corosync/replica";
import { openInstance } from "../service/open-instance.ts";
import { EtcdStore } from "./etcd-store.ts";
import { openNatsStore } from "./nats-store.ts";
import { callSteadily, measureCalls, type SharedStore } from "./write-load.ts";

const [kind, ...args] = process.argv.slice(2);

async function open(): Promise<SharedStore> {
  if (kind === "nats") return openNatsStore();
  if (kind === "etcd") return new EtcdStore();
  if (kind === "embedded") return replicatedMap(await openInstance(), "embedded");
  const [storage] = args;
  const cluster = await connect();
  return storage === undefined
    ? replicatedMap(cluster, "memory")
    : replicatedMap(cluster, "disk", { store: "disk", storage });
}

const store = await open();
console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [call, count, seconds] = line.split(" ");
  const rate = await (call!.startsWith("steady")
    ? callSteadily(store, call === "steady" ? "set" : "read", Number(count), Number(seconds))
    : measureCalls(store, call as "set" | "read", Number(count), Number(seconds)));
  console.log(`rate ${JSON.stringify(rate)}`);
}
