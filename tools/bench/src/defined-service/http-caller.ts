/**
 * http-caller ours|etcd fetch|node:http URL
 *
 * Does what orders-caller does, but through the gateway at URL. With fetch, our side uses the remote client, which gives
 * each command an idempotency key. The other three combinations send plain JSON without a key.
 */
import { Agent, type IncomingMessage, request } from "node:http";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { createRemoteClient } from "@corosync/service/remote";
import { callRate } from "../store/write-load.ts";
import { orderOf, type service } from "./orders-service.ts";

const [server, httpClient, url = ""] = process.argv.slice(2);
const agent = new Agent({ keepAlive: true });
const POST = { method: "POST", headers: { "content-type": "application/json" } };
const base64 = (text: string) => Buffer.from(text).toString("base64");

async function send(path: string, body: string): Promise<[status: number | undefined, body: string]> {
  if (httpClient === "fetch") {
    // The remote client has the same two options, with which fetch is faster.
    const response = await fetch(url + path, { ...POST, body, redirect: "error", window: null });
    return [response.status, await response.text()];
  }
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url + path, { ...POST, agent }, resolve)
      .on("error", reject)
      .end(body);
  });
  return [response.statusCode, await text(response)];
}

async function post(path: string, body: unknown) {
  const [status, answer] = await send(path, JSON.stringify(body));
  if (status !== 200) throw new Error(`${path}: ${answer}`);
  return JSON.parse(answer);
}

function open(): Record<"set" | "read", (id: string) => Promise<unknown>> {
  if (server === "etcd")
    return {
      set: (id) => post("/v3/kv/put", { key: base64(id), value: base64(JSON.stringify(orderOf(id))) }),
      async read(id) {
        const { kvs } = await post("/v3/kv/range", { key: base64(id) });
        return kvs && JSON.parse(Buffer.from(kvs[0].value, "base64").toString());
      },
    };
  if (httpClient !== "fetch")
    return { set: (id) => post("/put", orderOf(id)), read: (id) => post("/get", id) };
  const orders = createRemoteClient<typeof service>({ urls: [url] });
  return { set: (id) => orders.put(orderOf(id)), read: (id) => orders.get(id) };
}

const store = open();
for await (const line of createInterface({ input: process.stdin })) {
  const [call, callers, seconds] = line.split(" ");
  console.log(`done ${await callRate(store, call as "set" | "read", Number(callers), 0, Number(seconds))}`);
}
