import type { ServiceClient, ServicePackage } from "@corosync/service";
import { LockEngine } from "./lock-engine.ts";
import { Locks } from "./locks.ts";

export type { Lock, Locks } from "./locks.ts";

/** The distributed lock service. The daemon loads it; programs pass it to `cluster.service` of `@corosync/client`. */
export const service: ServicePackage & ServiceClient<Locks> = {
  ipcName: "lock",
  createEngine: () => new LockEngine(),
  createClient: (link) => new Locks(link),
};
