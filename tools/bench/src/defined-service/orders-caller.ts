/**
 * orders-caller etcd|CHECKOUT
 *
 * Writes and reads orders, in the service of this host's daemon or in its etcd. It answers each line
 * "set|read CALLERS SECONDS" of its input with "done" and the calls a second. Both kinds of reads are linearizable,
 * which is the default of etcd and of a service with `requireQuorum`.
 */
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { EtcdStore } from "../store/etcd-store.ts";
import { callRate } from "../store/write-load.ts";
import { orderOf, service } from "./orders-service.ts";

async function open(): Promise<Record<"set" | "read", (id: string) => Promise<unknown>>> {
  if (process.argv[2] === "etcd") {
    const etcd = new EtcdStore();
    return { set: (id) => etcd.set(id, JSON.stringify(orderOf(id))), read: (id) => etcd.read(id) };
  }
  // An older daemon refuses the requests of a newer client, so the client comes from the daemon's checkout.
  const { resolve } = createRequire(join(process.argv[2] ?? "", "package.json"));
  const load = (name: string) => import(pathToFileURL(resolve(name)).href);
  const { connect }: typeof import("@corosync/client") = await load("@corosync/client");
  const { defineService } = await load("@corosync/service");
  const orders = (await connect()).service<ReturnType<typeof service.createClient>>(
    defineService(service.definition),
  );
  return { set: (id) => orders.put(orderOf(id)), read: (id) => orders.get(id) };
}

const store = await open();
for await (const line of createInterface({ input: process.stdin })) {
  const [call, callers, seconds] = line.split(" ");
  console.log(`done ${await callRate(store, call as "set" | "read", Number(callers), 0, Number(seconds))}`);
}
