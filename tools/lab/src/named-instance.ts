/**
 * named-instance STATE_DIRECTORY SELF PEER...
 *
 * An instance of a service with an embedded node and a replicated map. It prints "ready" when the map is open. The
 * input line "set KEY" prints "stored KEY", and "show" prints "keys" followed by the map's keys. It leaves the cluster
 * when its input ends.
 */
import { createInterface } from "node:readline";
import { openCluster } from "@corosync/embedded";
import { replicatedMap } from "@corosync/replica";

/** Makes a map with a few keys large enough to travel over TCP. */
const VALUE = " ".repeat(400_000);

const [stateDirectory = "", self = "", ...peers] = process.argv.slice(2);
const cluster = await openCluster({ self, peers, secret: "0123456789abcdef".repeat(4), stateDirectory });
const map = await replicatedMap<string>(cluster, "map");
console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [command, key = ""] = line.split(" ");
  if (command === "set") {
    await map.set(key, VALUE);
    console.log(`stored ${key}`);
  } else {
    await map.sync();
    console.log(`keys ${[...map.keys()].sort().join(" ")}`);
  }
}
await cluster.close();
