import { MessageChannel, type MessagePort } from "node:worker_threads";
import type { Cluster } from "@corosync/client";
import { STORE_HOST, type StoreHost } from "../src/api/store-client.ts";
import { checkDatabase } from "../src/store/check-database.ts";
import { SYSTEM_CLOCK } from "../src/store/clock.ts";
import { runStore } from "../src/store/run-store.ts";
import { linkStore } from "../src/store/store-link.ts";
import { type StoreOptions, storeSettings } from "../src/store/store-settings.ts";

/** Returns a cluster whose store runs in the test's own thread, where the test can replace its methods. */
export function withStoreInThread(cluster: Cluster, options: StoreOptions, clock = SYSTEM_CLOCK): Cluster {
  const settings = storeSettings(options, undefined);
  const connect = (port: MessagePort) => {
    const { port1, port2 } = new MessageChannel();
    runStore(port1, async (file) => checkDatabase(file), clock);
    void linkStore(port2, { port, settings }, cluster);
  };
  return { ...cluster, [STORE_HOST]: { settings, clock, connect } satisfies StoreHost } as Cluster;
}
