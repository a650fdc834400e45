import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { orderOf, service } from "../defined-service/orders-service.ts";
import type { Operations } from "./operations.ts";

const MAP = "bench";
const TTL_MS = 600_000;

/**
 * Opens a map, locks and a service with the packages of a checkout.
 * @param options those of `openCluster`; or `{ storage }` for a client of this host's daemon
 */
export async function openOperations(checkout: string, options: { storage?: string }): Promise<Operations> {
  const { resolve } = createRequire(join(checkout, "package.json"));
  const load = (name: string) => import(pathToFileURL(resolve(`@corosync/${name}`)).href);
  const { connect }: typeof import("@corosync/client") = await load("client");
  const { openCluster }: typeof import("@corosync/embedded") = await load("embedded");
  const { service: lockService }: typeof import("@corosync/lock") = await load("lock");
  const { replicatedMap }: typeof import("@corosync/replica") = await load("replica");
  const { defineService } = await load("service");
  const { storage } = options;
  const cluster = storage === undefined ? await openCluster(options as object) : await connect();
  const map = await replicatedMap<string>(cluster, MAP, storage === undefined ? {} : { storage });
  const locks = cluster.service(lockService);
  // An older node refuses the requests of a newer client, so the client comes from the node's checkout.
  const orders = cluster.service<ReturnType<typeof service.createClient>>(defineService(service.definition));
  return {
    set: (key, value) => map.set(key, value),
    setWithTtl: (key, value) => map.set(key, value, { ttlMs: TTL_MS }),
    touch: (key) => map.touch(key, TTL_MS),
    read: (key) => map.read(key),
    get: (key) => map.get(key),
    delete: (key) => map.delete(key),
    compareAndSet: (key, expected, value) => map.compareAndSet(key, expected, value),
    update: (keys, value) => map.update({ set: Object.fromEntries(keys.map((key) => [key, value])) }),
    list: (prefix) => map.sync().then(() => [...map.entries(prefix)]),
    clear: (keys) => map.clear(keys),
    watch: (prefix) => map.sync().then(() => map.changes({ prefix })),
    dump: () => Array.fromAsync(map.dump()),
    restore: (lines) => map.restore(lines),
    lock: async (name) => (await locks.acquire(name)).release(),
    command: (id, state) => orders.put({ ...orderOf(id), state }),
    query: (id) => orders.get(id),
    tool: (...args) =>
      promisify(execFile)(process.execPath, [
        join(checkout, "packages/replica/bin/corosync-map.js"),
        MAP,
        ...args,
      ]),
  };
}
