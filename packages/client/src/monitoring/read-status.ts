import type { CfgClient } from "@corosync/cfg";
import {
  type NodeStatus,
  nodelistOfStatus,
  nodesFromMap,
  parseQuarantines,
  QUARANTINES_KEY,
  STATUS_KEYS,
  statusFromMaps,
} from "@corosync/cmap/internal";
import {
  abortable,
  CsError,
  type DetailedServiceStatus,
  type ServiceStatus,
  type Subscription,
  type SubscriptionEvent,
} from "@corosync/engine";
import type { Quorum } from "@corosync/quorum";
import type { QuorumChange, QuorumEvent } from "@corosync/quorum/internal";
import type { QuarantineReport } from "@corosync/virtual-synchrony";
import type { Votequorum } from "@corosync/votequorum";
import type { Cmap } from "../cmap.ts";

/** The services of a `Cluster` that a status is read from. */
export interface StatusServices {
  readonly cmap: Cmap;
  readonly cfg: CfgClient;
  readonly quorum: Quorum;
  readonly votequorum: Votequorum;
  serviceStatus(signal?: AbortSignal): Promise<DetailedServiceStatus[] | null>;
}

/** Values of the configuration map and of the stats map, by key. */
type MapValues = Map<string, string | number>;

/**
 * Reads the status of the node, which may run this daemon or the C daemon. The result omits clients, problems,
 * most settings, and all pauses but the latest.
 * @param knownQuorum the current quorum, if the caller tracks it; otherwise an extra connection is opened to read it
 * @throws CsError when the daemon does not answer; the signal's reason when it aborts
 */
export async function readNodeStatus(
  cluster: StatusServices,
  signal: AbortSignal,
  knownQuorum?: QuorumChange,
): Promise<NodeStatus<DetailedServiceStatus>> {
  const nodeId = await cluster.cfg.localNodeId(signal);
  const [values, services] = await Promise.all([
    readMaps(cluster.cmap, STATUS_KEYS.nodePrefixes, signal),
    cluster.serviceStatus(signal),
  ]);
  const status = { ...statusFromMaps(nodeId, values, Date.now()), services: services ?? [] };
  return completeStatus(status, cluster, signal, knownQuorum);
}

/** Reads the keys of `STATUS_KEYS` that are known by name, and those that have the prefixes. @throws CsError */
export async function readMaps(
  cmap: Cmap,
  prefixes: readonly string[],
  signal: AbortSignal,
): Promise<MapValues> {
  const prefixedKeys = await listKeys(cmap, prefixes, signal);
  const listed = await readValues(cmap, [...STATUS_KEYS.single, ...prefixedKeys], signal);
  const linkKeys = nodesFromMap(listed).flatMap(({ nodeId, addresses }) =>
    addresses.flatMap(({ link }) => STATUS_KEYS.ofLink(nodeId, link)),
  );
  const ofLinks = await readValues(cmap, linkKeys, signal);
  return new Map([...listed, ...ofLinks]);
}

/** Reads the `nodes` of a status, without their votes and the addresses in use. @throws CsError */
export async function readNodes(cmap: Cmap, signal?: AbortSignal): Promise<NodeStatus["nodes"]> {
  const keys = await listKeys(cmap, STATUS_KEYS.nodePrefixes, signal);
  return nodesFromMap(await readValues(cmap, keys, signal));
}

/** Reads the cluster's name and the hosts of its nodelist. @throws CsError */
export async function readNodelist(
  cmap: Cmap,
  signal?: AbortSignal,
): Promise<ReturnType<typeof nodelistOfStatus>> {
  const name = await unlessRefused(cmap.find("totem.cluster_name", signal));
  return nodelistOfStatus({ clusterName: `${name?.value ?? ""}`, nodes: await readNodes(cmap, signal) });
}

/** Reads the quarantines in which the node takes part, on either side. C has none. @throws CsError */
export async function readQuarantines(
  cmap: Cmap,
  signal?: AbortSignal,
): Promise<readonly QuarantineReport[]> {
  const found = await unlessRefused(cmap.statistics.find(QUARANTINES_KEY, signal));
  return parseQuarantines(found?.type === "str" ? found.value : undefined).quarantines ?? [];
}

/**
 * Adds what the maps do not have: quorum, votes and the addresses in use. C answers none of it while it synchronizes.
 * @throws CsError when the connection is lost; the signal's reason when it aborts
 */
export async function completeStatus<Service extends ServiceStatus>(
  status: NodeStatus<Service>,
  { cfg, quorum, votequorum }: StatusServices,
  signal: AbortSignal,
  knownQuorum?: QuorumChange,
): Promise<NodeStatus<Service>> {
  const hasVotes = status.settings["quorum.provider"] === "corosync_votequorum";
  const asked = status.nodes.map(async (node) => {
    const knowsAddresses = node.addresses.some((one) => one.used !== null);
    const askedVotes = hasVotes ? unlessRefused(votequorum.information(node.nodeId, signal)) : null;
    const askedAddresses = knowsAddresses ? null : unlessRefused(cfg.nodeAddresses(node.nodeId, signal));
    const [votes, used] = await Promise.all([askedVotes, askedAddresses]);
    return { ...node, votes, addresses: withUsedAddresses(node.addresses, used ?? []) };
  });
  const askedQuorum =
    knownQuorum ?? quorum.track({ signal }).then((tracking) => presentQuorum(tracking, signal));
  const [current, nodes] = await Promise.all([askedQuorum, Promise.all(asked)]);
  return { ...status, quorate: current.quorate, ringId: current.ringId, nodes };
}

type LinkAddresses = NodeStatus["nodes"][number]["addresses"];

/** Matches addresses by position, not by link number, because the daemon omits the links on which a node has none. */
function withUsedAddresses(configured: LinkAddresses, used: readonly string[]): LinkAddresses {
  const matched = used.map((address, index) => {
    const entry = configured[index] ?? { link: index, configured: address, port: null };
    return { ...entry, used: address };
  });
  return [...matched, ...configured.slice(matched.length)];
}

/** Returns a node's name in the nodelist, or else its first address. */
export function nameOrAddress({ name, addresses: [first] }: NodeStatus["nodes"][number]): string {
  return name || (first?.used ?? first?.configured ?? "");
}

/** Returns the current quorum from a new subscription, and closes it. @throws CsError when the daemon is lost */
export async function presentQuorum(
  tracking: Subscription<SubscriptionEvent<QuorumEvent>>,
  signal?: AbortSignal,
): Promise<QuorumChange> {
  try {
    for await (const event of tracking.events(signal === undefined ? {} : { signal }))
      if (event.type === "quorum") return event;
    throw new CsError("CS_ERR_LIBRARY", "quorum dispatch");
  } finally {
    await abortable(tracking.close(), signal);
  }
}

function mapOf(cmap: Cmap, key: string) {
  return key.startsWith("stats.") ? cmap.statistics : cmap;
}

async function listKeys(cmap: Cmap, prefixes: readonly string[], signal?: AbortSignal): Promise<string[]> {
  const keys: string[] = [];
  const options = signal === undefined ? {} : { signal };
  for (const prefix of prefixes) {
    for await (const { key } of mapOf(cmap, prefix).keys(prefix, options)) {
      // A status must never hold the cluster's secret.
      if (key !== "totem.key") keys.push(key);
    }
  }
  return keys;
}

/** Sends the requests in parallel, and omits the keys that the daemon does not have. */
async function readValues(cmap: Cmap, keys: readonly string[], signal?: AbortSignal): Promise<MapValues> {
  const found = await Promise.all(keys.map((key) => mapOf(cmap, key).find(key, signal)));
  const values: MapValues = new Map();
  for (const [index, key] of keys.entries()) {
    const value = found[index]?.value;
    if (value !== undefined) values.set(key, typeof value === "number" ? value : String(value));
  }
  return values;
}

/** Returns the answer, or null if the daemon refuses the request. @throws CsError when the connection is lost */
async function unlessRefused<T>(answer: Promise<T>): Promise<T | null> {
  try {
    return await answer;
  } catch (error) {
    if (error instanceof CsError && error.code !== "CS_ERR_LIBRARY") return null;
    throw error;
  }
}
