import { openCluster } from "@corosync/embedded";
import { replicatedMap } from "@corosync/replica";

test("a node runs in its thread, and stores what Jest's realm has made", async () => {
  const { SELF: self, STATE_DIRECTORY: stateDirectory, CLUSTER_SECRET: secret } = process.env;
  const cluster = await openCluster({ self, peers: [self], secret, stateDirectory });
  try {
    const map = await replicatedMap(cluster, "values");
    const value = { bytes: new Uint8Array([1]), at: new Date(0), map: new Map([[1, [2]]]) };
    await map.set("key", value);
    expect(await map.read("key")).toEqual(value);
  } finally {
    await cluster.close();
  }
}, 30_000);
