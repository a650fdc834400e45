/**
 * consumer-caller ours|etcd
 *
 * Writes orders, and waits after each write until its event has arrived. It answers each line "set CALLERS SECONDS" of
 * its input with "done" and the events a second. Our consumer acknowledges every event. etcd's watch stores no position.
 */
import { createInterface } from "node:readline";
import { connect } from "@corosync/client";
import { EtcdStore } from "../store/etcd-store.ts";
import { callRate } from "../store/write-load.ts";
import { orderOf, service } from "./orders-service.ts";

interface Events extends AsyncDisposable {
  write(id: string): Promise<unknown>;
}

/** Starts to read the events, and calls `arrived` with the id of each order. */
type Open = (arrived: (id: string) => void) => Promise<Events>;

async function ours(): Promise<Open> {
  const orders = (await connect()).service(service);
  return async (arrived) => {
    const subscription = await orders.subscribe({ consumer: "bench" });
    void (async () => {
      for await (const delivery of subscription) {
        if (delivery.type === "missed") throw new Error(delivery.reason);
        arrived(delivery.event.order.id);
        delivery.acknowledge();
      }
    })();
    return { write: (id) => orders.place(orderOf(id)), [Symbol.asyncDispose]: () => subscription.close() };
  };
}

function etcd(): Open {
  const store = new EtcdStore();
  // A watch that is no longer needed must get no further events, so each run has a prefix of its own.
  return async (arrived) => {
    const prefix = `${crypto.randomUUID()}/`;
    const changes = await store.watch(prefix, { isPrefix: true });
    void (async () => {
      for await (const { result } of changes)
        for (const { kv } of result.events)
          arrived(JSON.parse(Buffer.from(kv.value, "base64").toString()).id);
    })();
    return {
      write: (id) => store.set(prefix + id, JSON.stringify(orderOf(id))),
      [Symbol.asyncDispose]: async () => undefined,
    };
  };
}

const open = process.argv[2] === "etcd" ? etcd() : await ours();
for await (const line of createInterface({ input: process.stdin })) {
  const [, callers, seconds] = line.split(" ");
  const waiting = new Map<string, () => void>();
  const events = await open((id) => waiting.get(id)?.());
  const set = (id: string) =>
    Promise.all([new Promise<void>((resolve) => waiting.set(id, resolve)), events.write(id)]);
  const rate = await callRate({ set, read: set }, "set", Number(callers), 0, Number(seconds));
  await events[Symbol.asyncDispose]();
  console.log(`done ${rate}`);
}
