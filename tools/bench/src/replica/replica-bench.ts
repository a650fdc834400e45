/**
 * replica-bench map [DIRECTORY] | embedded NODE ADDRESS... | nats | etcd
 *
 * Opens a store and prints "ready". For each line "set WRITERS SECONDS", "read READERS SECONDS" or "steady RATE
 * SECONDS" of its input it works for so long, and prints "rate" with the result as JSON.
 */
import { createInterface } from "node:readline";
import { connect } from "@corosync/client";
import { openCluster } from "@corosync/embedded";
import { replicatedMap } from "@corosync/replica";
import { udpu } from "@corosync/totem";
import { EtcdStore } from "./etcd-store.ts";
import { openNatsStore } from "./nats-store.ts";
import { measureCalls, type SharedStore, writeSteadily } from "./write-load.ts";

const [kind, ...args] = process.argv.slice(2);

async function open(): Promise<SharedStore> {
  if (kind === "nats") return openNatsStore();
  if (kind === "etcd") return new EtcdStore();
  if (kind === "embedded") {
    const members = args.slice(1).map((address, i) => ({ nodeId: i + 1, addresses: [address] }));
    const options = {
      nodeId: Number(args[0]),
      members,
      transport: udpu({ port: 5415 }),
      ringIdDirectory: "/run",
    };
    return replicatedMap(await openCluster(options), "embedded");
  }
  const [storage] = args;
  const cluster = await connect();
  return storage === undefined
    ? replicatedMap(cluster, "memory")
    : replicatedMap(cluster, "disk", { storage });
}

const store = await open();
console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [call, count, seconds] = line.split(" ");
  const rate = await (call === "steady"
    ? writeSteadily(store, Number(count), Number(seconds))
    : measureCalls(store, call as "set" | "read", Number(count), Number(seconds)));
  console.log(`rate ${JSON.stringify(rate)}`);
}
