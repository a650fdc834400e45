// first-write.mjs SELF PEERS STATE_DIRECTORY: one instance of a service, up to its first acknowledged write.
import { openCluster } from "@corosync/embedded";
import { replicatedMap } from "@corosync/replica";

const [, , self, peers, stateDirectory] = process.argv;
const cluster = await openCluster({ self, peers: peers.split(","), secret: "s".repeat(64), stateDirectory });
const map = await replicatedMap(cluster, "starts");
await map.set(self, "started");
console.log(JSON.stringify({ ...process.cpuUsage(), rss: process.memoryUsage.rss() }));
