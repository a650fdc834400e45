import { CsError, type ServiceClient, type ServicePackage } from "@corosync/service";
import { CLUSTER } from "@corosync/service/internal";
import { checkArgument, STRING } from "@corosync/support";
import { LockEngine } from "./lock-engine.ts";
import { type AcquireOptions, type Lock, Locks } from "./locks.ts";

export type { Clock } from "./clock.ts";
export { type AcquireOptions, type Lock, Locks } from "./locks.ts";

/**
 * The distributed lock service. The daemon loads it; programs pass it to `cluster.service` of `@corosync/client`. Its
 * one setting is `lease_timeout`, in milliseconds.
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
 * Resolves when this program becomes the leader of all programs that call this with the same name. The leader is the
 * holder of the lock `leader:NAME`, so one candidate on the quorate side is enough.
 * @param cluster the result of `connect` or `openCluster`
 * @throws the errors of `Locks.acquire`; CsError CS_ERR_NOT_SUPPORTED when the engine does not run the lock service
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
