/**
 * orders-caller [etcd]
 *
 * Writes and reads orders, in the service of this host's daemon or in its etcd. It answers each line
 * "set|read CALLERS SECONDS" of its input with "done" and the calls a second. Both kinds of reads are linearizable,
 * which is the default of etcd and of a service with `requireQuorum`.
 */
import { createInterface } from "node:readline";
import { connect } from "@corosync/client";
import { EtcdStore } from "../store/etcd-store.ts";
import { callRate } from "../store/write-load.ts";
import { orderOf, service } from "./orders-service.ts";

async function open(): Promise<Record<"set" | "read", (id: string) => Promise<unknown>>> {
  if (process.argv[2] === "etcd") {
    const etcd = new EtcdStore();
    return { set: (id) => etcd.set(id, JSON.stringify(orderOf(id))), read: (id) => etcd.read(id) };
  }
  const orders = (await connect()).service(service);
  return { set: (id) => orders.put(orderOf(id)), read: (id) => orders.get(id) };
}

const store = await open();
for await (const line of createInterface({ input: process.stdin })) {
  const [call, callers, seconds] = line.split(" ");
  console.log(`done ${await callRate(store, call as "set" | "read", Number(callers), 0, Number(seconds))}`);
}
