import { type Cluster, type ConnectOptions, connect } from "@corosync/client";
import { emitWarning } from "@corosync/support/system";
import type { ProcessMap, SamCluster } from "./sam-cluster.ts";

/** The delays are short so that a supervised program resumes soon after the daemon is back. */
const RECONNECT = { initialMs: 50, maxMs: 2_000 };

/**
 * Accesses the cluster through the local daemon.
 * @param options as for `connect` of `@corosync/client`
 */
export function daemonCluster(options: ConnectOptions = {}): SamCluster {
  const open = async (service: string) => {
    // A connection with `reconnect` waits for a daemon. This probe makes the call fail if none runs, as in libsam.
    const probe = await connect({ ...options, services: [service] });
    await probe.close();
    return await connect({ ...options, reconnect: RECONNECT, services: [service] });
  };
  return {
    async watchQuorum(changed) {
      const cluster = await open("quorum");
      try {
        await followQuorum(cluster, changed);
      } catch (error) {
        await cluster.close();
        throw error;
      }
      return () => cluster.close();
    },
    async openMap(changed) {
      const cluster = await open("cmap");
      cluster.on("disconnected", () => changed(null));
      cluster.on("reconnected", () => changed(mapOf(cluster)));
      changed(mapOf(cluster));
      return () => cluster.close();
    },
  };
}

/** Resolves when it is known whether there is quorum. */
async function followQuorum({ quorum }: Cluster, changed: (quorate: boolean) => void): Promise<void> {
  const tracking = await quorum.track();
  await new Promise<void>((resolve, reject) => {
    tracking.on("quorum", ({ quorate }) => {
      changed(quorate);
      resolve();
    });
    tracking.on("disconnected", () => changed(false));
    tracking.on("error", (error) => emitWarning(`SAM has stopped tracking quorum: ${error.message}`));
    // This has an effect only if the tracking ends before its first report.
    void tracking.closed.then(reject);
  });
}

function mapOf({ cmap }: Cluster): ProcessMap {
  return {
    set: (key, { type, value }) => cmap.set(key, type, value),
    delete: (key) => cmap.delete(key),
  };
}
