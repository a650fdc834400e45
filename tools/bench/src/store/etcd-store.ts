import { execFile } from "node:child_process";
import { Agent, type IncomingMessage, request } from "node:http";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { orderOf } from "../defined-service/orders-service.ts";
import type { Operations } from "./operations.ts";

/** The most operations that etcd takes in one transaction by default. */
const TRANSACTION_KEYS = 128;
const LEASE_SECONDS = 600;

/** `btoa` is far slower for long values. */
const base64 = (text: string) => Buffer.from(text).toString("base64");
const decode = (text: string) => Buffer.from(text, "base64").toString();
const pair = (key: string, value: string) => ({ key: base64(key), value: base64(value) });
const range = (prefix: string) => ({ key: base64(prefix), range_end: base64(`${prefix}\x7f`) });

interface Answer {
  readonly ID: string;
  readonly key: string;
  readonly kvs?: readonly { readonly key: string; readonly value: string }[];
}

/** Uses the etcd of this host through its JSON gateway, which is slower than gRPC. */
export class EtcdStore implements Operations {
  readonly #agent = new Agent({ keepAlive: true });
  /** etcd tells the contenders for a lock apart by their leases. */
  readonly #lockLeases: string[] = [];
  #lastLease = "";

  set(key: string, value: string) {
    return this.#post("kv/put", pair(key, value));
  }

  /** A key expires on its own only if it has its own lease. */
  async setWithTtl(key: string, value: string) {
    this.#lastLease = await this.#grant();
    await this.#post("kv/put", { ...pair(key, value), lease: this.#lastLease });
  }

  touch() {
    return this.#post("lease/keepalive", { ID: this.#lastLease });
  }

  /** A range request is linearizable unless it says otherwise. */
  async read(key: string) {
    return (await this.#range({ key: base64(key) }))[0]?.[1];
  }

  get(key: string) {
    return this.#range({ key: base64(key), serializable: true });
  }

  delete(key: string) {
    return this.#post("kv/deleterange", { key: base64(key) });
  }

  compareAndSet(key: string, expected: string, value: string) {
    return this.#putAll([[key, value]], [{ target: "VALUE", ...pair(key, expected) }]);
  }

  update(keys: readonly string[], value: string) {
    return this.#putAll(keys.map((key) => [key, value]));
  }

  list(prefix: string) {
    return this.#range(range(prefix));
  }

  clear({ prefix }: { readonly prefix: string }) {
    return this.#post("kv/deleterange", range(prefix));
  }

  async watch(key: string, { isPrefix = false } = {}) {
    const input = await this.#send("watch", { create_request: isPrefix ? range(key) : { key: base64(key) } });
    const changes = (async function* () {
      using _ = { [Symbol.dispose]: () => input.on("error", () => undefined).destroy() };
      for await (const line of createInterface({ input })) yield JSON.parse(line);
    })();
    // The first answer says that the watch has been created.
    await changes.next();
    return changes;
  }

  async dump(prefix: string) {
    return (await this.list(prefix)).map((entry) => JSON.stringify(entry));
  }

  restore(lines: readonly string[]) {
    const batches = Map.groupBy(lines, (_, i) => Math.floor(i / TRANSACTION_KEYS));
    return Promise.all(batches.values().map((batch) => this.#putAll(batch.map((line) => JSON.parse(line)))));
  }

  async lock(name: string, caller: number) {
    this.#lockLeases[caller] ??= await this.#grant();
    const { key } = await this.#post("lock/lock", { name: base64(name), lease: this.#lockLeases[caller] });
    await this.#post("lock/unlock", { key });
  }

  command(id: string, state: string) {
    return this.set(id, JSON.stringify({ ...orderOf(id), state }));
  }

  async query(id: string) {
    return JSON.parse((await this.read(id))!);
  }

  tool(verb: "get" | "set" | "list", ...args: string[]) {
    return promisify(execFile)("etcdctl", [
      ...{ get: ["get"], set: ["put"], list: ["get", "--prefix"] }[verb],
      ...args,
    ]);
  }

  async #grant(): Promise<string> {
    return (await this.#post("lease/grant", { TTL: LEASE_SECONDS })).ID;
  }

  async #range(body: object): Promise<[string, string][]> {
    const { kvs = [] } = await this.#post("kv/range", body);
    return kvs.map(({ key, value }) => [decode(key), decode(value)]);
  }

  #putAll(entries: readonly [string, string][], compare: readonly object[] = []) {
    return this.#post("kv/txn", {
      compare,
      success: entries.map((each) => ({ request_put: pair(...each) })),
    });
  }

  async #post(call: string, body: object): Promise<Answer> {
    const answer = await text(await this.#send(call, body));
    if (!answer.includes('"revision"')) throw new Error(`etcd: ${answer}`);
    return JSON.parse(answer);
  }

  #send(call: string, body: object): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      request(`http://127.0.0.1:2379/v3/${call}`, { agent: this.#agent, method: "POST" }, resolve)
        .on("error", reject)
        .end(JSON.stringify(body));
    });
  }
}
