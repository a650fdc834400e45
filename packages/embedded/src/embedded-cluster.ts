import { setTimeout as delay } from "node:timers/promises";
import {
  type Cluster,
  type ConnectOptions,
  connect,
  type Health,
  type MetricsRegistry,
  registerMetrics,
} from "@corosync/client";
import { type ClientConnection, CsError } from "@corosync/ipc";
import { IS_TEMPORARY, STORE_HOST, type StoreHost, storeOf } from "@corosync/replica/internal";
import { checkOptions, SIGNAL } from "@corosync/support";
import { parsePeers } from "./peer-list.ts";
import { PeersClient } from "./peers-client.ts";
import { PROBLEM_PREFIX } from "./problems.ts";

/** A connection to the cluster through a node that runs inside this program. `openCluster` returns this object. */
export interface EmbeddedCluster extends Cluster {
  /**
   * The absolute path of the directory given in the option `stateDirectory`, or undefined if the node was opened
   * without that option.
   */
  readonly stateDirectory: string | undefined;
  /**
   * Replaces the list of voters, which are the instances that count towards a majority. This is equivalent to
   * `corosync-peers set`, and one call on any instance is enough.
   *
   * The call waits until the new voters have caught up, and needs a majority of both the old and the new list. Once the
   * promise resolves, instances that are not in the new list may be stopped.
   * @param peers the new voters, spelled as in the option `peers`
   * @param options aborting `signal` ends the wait, but does not undo a change that has already begun
   * @throws TypeError or RangeError if the list is invalid; CsError with CS_ERR_INTERRUPT if another call replaces the
   *   list first, CS_ERR_NOT_SUPPORTED if the node was opened without `peers`, or CS_ERR_LIBRARY if the node has
   *   stopped; the signal's reason if the signal aborts
   */
  setPeers(peers: readonly string[], options?: { readonly signal?: AbortSignal }): Promise<void>;
  /**
   * Adds the metrics that `corosync-exporter` provides, and gauges for the size of the store, to a Prometheus
   * registry.
   * @returns a function that removes the metrics again
   * @throws the registry's error if the registry already has these metrics
   */
  registerMetrics(registry: MetricsRegistry): () => void;
  /**
   * Leaves the cluster, and stops this program's node. The node first waits until the members of its ring have the
   * messages that the program has multicast. If the node is cut off, it is the only member. That wait outlasts a
   * membership change: its limit is twice the sum of the token timeout and the consensus timeout, which is 16 s with
   * three nodes and default settings. Before that, a group with a full send queue can delay the call by up to 60 s.
   *
   * The node has stopped even if the call rejects.
   * @throws Error if a message may be lost, or if a service with a hand-written engine could not save its state
   */
  close(): Promise<void>;
}

/** What a node adds to its client. */
interface NodeParts {
  /** Ends the node, when the cluster is closed or cannot be reached. Resolves with the error if data was lost. */
  end(): Promise<Error | null>;
  readonly stateDirectory?: string | undefined;
  /** True for a node for development or for tests, whose maps need no `storage`. */
  readonly isTemporary?: boolean;
  readonly openPeers?: () => Promise<ClientConnection>;
  readonly storeHost?: StoreHost;
}

/** How long `health` waits for the node's list of problems after the check itself has ended. */
const GRACE_MS = 100;
const STORE_GAUGES = [
  {
    name: "corosync_store_bytes",
    field: "bytes",
    help: "Disk space used by the entries of the store, in bytes",
  },
  {
    name: "corosync_store_permanent_bytes",
    field: "permanentBytes",
    help: "Disk space used by the entries of the store, excluding caches, in bytes; writes are refused when this reaches the limit",
  },
  { name: "corosync_store_limit_bytes", field: "limitBytes", help: "Size limit of the store, in bytes" },
  {
    name: "corosync_store_disk_full",
    field: "isDiskFull",
    help: "1 if the disk of this instance, or of too many other instances, has little space left for the store; otherwise 0",
  },
] as const;

/** Connects to the program's own node. */
export async function connectNode(options: ConnectOptions, node: NodeParts): Promise<EmbeddedCluster> {
  const client = await connect(options).catch(async (error) => {
    await node.end();
    throw error;
  });
  const leave = async () => {
    await client.close();
    const loss = await node.end();
    if (loss !== null) throw loss;
  };
  let leaving: Promise<void> | undefined;
  const close = () => {
    leaving ??= leave();
    return leaving;
  };
  const gauges = STORE_GAUGES.map(({ name, field, help }) => ({
    name,
    help,
    samples: () => {
      const store = storeOf(cluster);
      if (!store?.status || store.error) return [];
      return [{ labels: { store: store.settings.store }, value: Number(store.status.usage[field]) }];
    },
  }));
  const cluster: EmbeddedCluster = {
    ...client,
    get connected() {
      return client.connected;
    },
    stateDirectory: node.stateDirectory,
    setPeers: async (texts, limit = {}) => {
      checkOptions(limit, { signal: SIGNAL });
      const names = parsePeers(texts).map(({ name }) => name);
      const advice = "This node has no list of peers. Open the cluster with the options self and peers.";
      if (node.openPeers === undefined) throw new CsError("CS_ERR_NOT_SUPPORTED", "setPeers", { advice });
      const connection = await node.openPeers();
      const peers = new PeersClient(connection, limit.signal);
      await peers.setVoters(names).finally(() => connection.close());
    },
    health: (health) => withProblems(client, client.health(health)),
    registerMetrics: (registry) => registerMetrics(client, registry, gauges),
    close,
    [Symbol.asyncDispose]: close,
    ...(node.isTemporary && { [IS_TEMPORARY]: true }),
    ...(node.storeHost && { [STORE_HOST]: node.storeHost }),
  };
  const { openPeers, storeHost } = node;
  if (openPeers !== undefined && storeHost !== undefined)
    client.addReadinessCheck((signal) => {
      // While a map is open, the store's client makes a more thorough check.
      const hasOpenMap = (storeOf(cluster)?.users.size ?? 0) > 0;
      return hasOpenMap ? null : checkStore(storeHost.settings.store, openPeers, signal);
    });
  return cluster;
}

/** Returns why the store of a node with `peers` is not writable, or null. Such a node has a store even without a map. */
async function checkStore(
  name: string,
  openPeers: () => Promise<ClientConnection>,
  signal: AbortSignal,
): Promise<string | null> {
  const connection = await openPeers();
  const { readOnlyReason } = await new PeersClient(connection, signal)
    .ask({})
    .finally(() => connection.close());
  return readOnlyReason === null ? null : `the store "${name}" is read-only: ${readOnlyReason}`;
}

/**
 * Adds the mistakes that the node has noticed, such as a wrong secret, to the reasons why it is not ready. They are read
 * during the check, so that they hardly delay its answer.
 */
async function withProblems({ cmap }: Cluster, checking: Promise<Health>): Promise<Health> {
  const checked = new AbortController();
  const problems: string[] = [];
  const read = async () => {
    for await (const [_key, { value }] of cmap.entries(PROBLEM_PREFIX, { signal: checked.signal }))
      problems.push(`${value}`);
  };
  // Errors are ignored, because the health check itself reports a node that cannot answer.
  const reading = read().catch(() => undefined);
  const health = await checking;
  if (!health.ready) await Promise.race([reading, delay(GRACE_MS, undefined, { ref: false })]);
  checked.abort();
  return health.ready ? health : { ...health, reasons: [...health.reasons, ...problems] };
}
