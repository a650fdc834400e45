/**
 * replica-bench map [DIRECTORY] | nats | etcd
 *
 * Opens a store and prints "ready". For each line "WRITERS SECONDS" of its input it writes for so long, and prints
 * "rate" with the result as JSON.
 */
import { createInterface } from "node:readline";
import { connect } from "@corosync/client";
import { replicatedMap } from "@corosync/replica";
import { EtcdStore } from "./etcd-store.ts";
import { openNatsStore } from "./nats-store.ts";
import { measureWrites, type SharedStore } from "./write-load.ts";

const [kind, storage] = process.argv.slice(2);

async function open(): Promise<SharedStore> {
  if (kind === "nats") return openNatsStore();
  if (kind === "etcd") return new EtcdStore();
  const cluster = await connect();
  return storage === undefined
    ? replicatedMap(cluster, "memory")
    : replicatedMap(cluster, "disk", { storage });
}

const store = await open();
console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [writers, seconds] = line.split(" ").map(Number);
  console.log(`rate ${JSON.stringify(await measureWrites(store, writers!, seconds!))}`);
}
