/**
 * volume-instance LIMIT_MIB STATE_DIRECTORY SELF PEER...
 *
 * An instance of a service with sessions and a cache. It prints "ready", and answers each line "COMMAND [NUMBER]" of its
 * input with "done" and the result in JSON, or with "done" and the error's message in JSON.
 */
import { existsSync, readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { openCluster } from "@corosync/embedded";
import { replicatedMap } from "@corosync/replica";

const PAGE = "x".repeat(100_000);

const [limit, stateDirectory = "", self = "", ...peers] = process.argv.slice(2);
const cluster = await openCluster({
  self,
  peers,
  insecure: true,
  stateDirectory,
  maxStoreBytes: Number(limit) * 2 ** 20,
});
const sessions = await replicatedMap<string>(cluster, "sessions");
const cache = await replicatedMap<string>(cluster, "cache", { evict: true });
let mirror = new Set<string>();

/** Keeps a copy of the keys, as the README says. */
async function follow(): Promise<void> {
  for (;;) {
    const changes = sessions.changes();
    mirror = new Set(sessions.keys());
    try {
      for await (const { type, key } of changes)
        if (type === "set") mirror.add(key);
        else mirror.delete(key);
    } catch (error) {
      if ((error as { code?: string }).code !== "CS_ERR_QUEUE_FULL") throw error;
    }
  }
}

const COMMANDS: Record<string, (number: number) => Promise<unknown>> = {
  login: (user) => sessions.set(`${user}`, PAGE).then(() => "ok"),
  logout: (user) => sessions.delete(`${user}`),
  cache: async (pages) => {
    for (let i = 0; i < pages; i++) await cache.set(`${i}`, PAGE);
    return "ok";
  },
  clearCache: () => cache.clear(),
  cached: async () => cache.size,
  health: () => cluster.health({ timeoutMs: 20_000 }),
  limitMib: async () => cache.replicated.usage.limitBytes / 2 ** 20,
  anonymousMib: async () =>
    Number(/^RssAnon:\s*(\d+)/m.exec(readFileSync("/proc/self/status", "utf8"))![1]) / 1024,
  /** Blocks until /run/go exists, and then begins to follow the sessions before it has handled any event. */
  followLate: async () => {
    await sessions.sync();
    console.log("blocked");
    while (!existsSync("/run/go")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    void follow();
    return "ok";
  },
  mirror: () => sessions.sync().then(() => [...mirror].sort()),
};

console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [command = "", number] = line.split(" ");
  console.log(
    `done ${JSON.stringify(await COMMANDS[command]!(Number(number)).catch(({ message }) => message))}`,
  );
}
