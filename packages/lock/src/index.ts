import { CsError, type ServiceClient, type ServicePackage } from "@corosync/engine";
import { CLUSTER } from "@corosync/engine/internal";
import { checkArgument, STRING } from "@corosync/support";
import { LockEngine } from "./lock-engine.ts";
import { type AcquireOptions, type Lock, Locks } from "./locks.ts";

export type { Clock } from "./clock.ts";
export { type AcquireOptions, type Lock, Locks } from "./locks.ts";

/**
 * The distributed lock service. Load it on every node with `service { name: @corosync/lock }` in corosync.conf. A
 * program passes this object to `cluster.service` to get a `Locks` client. The service's only setting is
 * `lease_timeout`, in milliseconds.
 *
 * @example
 * ```ts
 * import { connect } from "@corosync/client";
 * import { service as lockService } from "@corosync/lock";
 *
 * await using cluster = await connect();
 * const locks = cluster.service(lockService);
 *
 * // The lock is released when `lock` goes out of scope.
 * await using lock = await locks.acquire("billing", { waitMs: 5000 });
 * console.log(`Holding ${lock.name} with fencing token ${lock.token}`);
 * ```
 */
export const service: ServicePackage & ServiceClient<Locks> = {
  ipcName: "lock",
  createEngine: (settings) => {
    const text = settings.get("lease_timeout");
    if (text !== undefined && !(/^\d{3,7}$/.test(text) && Number(text) >= 100))
      throw new RangeError(`lease_timeout must be between 100 and 9999999 ms, but is "${text}"`);
    return new LockEngine(text === undefined ? undefined : Number(text));
  },
  createClient: (connector) => new Locks(connector),
};

/** The client of each cluster, so that a program's candidacies share one connection. */
const clients = new WeakMap<object, Locks>();

/**
 * Waits until this program is elected leader among all programs that call `leader` with the same name. Resolves with
 * the lock `leader:NAME`; the program is the leader as long as it holds that lock. No majority of the candidates is
 * needed: one candidate in a ring that grants locks is enough.
 *
 * @example
 * ```ts
 * import { setTimeout as sleep } from "node:timers/promises";
 * import { connect } from "@corosync/client";
 * import { leader } from "@corosync/lock";
 *
 * await using cluster = await connect();
 * await using leadership = await leader(cluster, "reports");
 * while (leadership.held) {
 *   console.log("This program is the leader");
 *   await sleep(1000);
 * }
 * ```
 *
 * @param cluster the result of `connect` or `openCluster`
 * @throws the errors of `Locks.acquire`; CsError CS_ERR_NOT_SUPPORTED if the node does not run the lock service
 */
export async function leader(
  cluster: { readonly connected: boolean; service(client: ServiceClient<Locks>): Locks },
  name: string,
  options: AcquireOptions = {},
): Promise<Lock> {
  checkArgument("cluster", cluster, CLUSTER);
  checkArgument("name", name, STRING);
  const locks = clients.get(cluster) ?? cluster.service(service);
  clients.set(cluster, locks);
  return await locks.acquire(`leader:${name}`, options).catch((cause: unknown) => {
    const isAbsent = cause instanceof CsError && ["CS_ERR_LIBRARY", "CS_ERR_NOT_EXIST"].includes(cause.code);
    if (!isAbsent || !cluster.connected) throw cause;
    const advice =
      "The lock service is not answering. Load it on all nodes: service { name: @corosync/lock }.";
    throw new CsError("CS_ERR_NOT_SUPPORTED", `leader ${name}`, { advice, cause });
  });
}
