/**
 * instance.mjs SELF PEERS STATE_DIRECTORY
 *
 * One instance of a service, for every runtime and bundler. It answers each line of its input,
 * `[command, ...arguments]`, with a line of JSON. It has no top-level await, so that it can be bundled as CommonJS.
 */
import { createInterface } from "node:readline";
import { openCluster } from "@corosync/embedded";
import { replicatedMap } from "@corosync/replica";

async function main() {
  const [, , self, peers, stateDirectory] = process.argv;
  const { CLUSTER_SECRET: secret, COROSYNC_SOCKET_DIR: socketDirectory } = process.env;
  const cluster = await openCluster({
    self,
    peers: peers.split(","),
    secret,
    stateDirectory,
    socketDirectory,
  });
  let opening;
  const map = () => (opening ??= replicatedMap(cluster, "shared"));
  const commands = {
    set: async (key, value) => (await map()).set(key, value),
    read: async (key) => (await map()).read(key),
    /** Writes the keys 0, 1, ... until a write fails. Returns how many were acknowledged, and why the store is read-only. */
    fill: async () => {
      const shared = await map();
      let count = 0;
      try {
        for (; ; count++) await shared.set(`${count}`, "x".repeat(10_000));
      } catch {
        return { count, reason: shared.replicated.readOnlyReason?.code };
      }
    },
    kill: async () => cluster.cfg.kill(await cluster.cfg.localNodeId(), "test").catch(() => undefined),
    health: () => cluster.health({ timeoutMs: 20_000 }),
  };
  for await (const line of createInterface({ input: process.stdin })) {
    const [command, ...args] = JSON.parse(line);
    console.log(JSON.stringify((await commands[command](...args)) ?? null));
  }
  await cluster.close();
}

void main();
