import type { Cluster } from "@corosync/client";
import type { VoterRequest } from "../protocol/voters.ts";

const PREFIX = "nodelist.";
/** A reload changes many keys, so the list is read once the changes have stopped. */
const SETTLE_MS = 100;

/** The nodes of the configuration. */
export interface NodeList {
  /** The first address of each node, by node id. It is "" for a node that has none. */
  readonly addresses: ReadonlyMap<number, string>;
  /** The nodes that should vote. */
  readonly voters: readonly number[];
  /** False while a store may exist on nodes that are not in the ring yet, so that none must be created. */
  readonly mayCreate: boolean;
  /** The listed nodes that are not in the ring, and so keep a store from being created. */
  readonly absent?: readonly number[];
  /** With this, `voters` counts only when the store is created or recovered. */
  readonly request?: VoterRequest;
  /** The names of the nodes by id, where users know them by name and not by id. */
  readonly names: ReadonlyMap<number, string>;
}

/** @throws CsError; the signal's reason when it aborts */
async function readNodeList({ cmap }: Cluster, signal: AbortSignal): Promise<NodeList> {
  const keys = new Map<string, string>();
  for await (const [key, { value }] of cmap.entries(PREFIX, { signal })) keys.set(key, `${value}`);
  const nodes = new Map<number, string>();
  for (const [key, nodeId] of keys) {
    if (!key.startsWith(`${PREFIX}node.`) || !key.endsWith(".nodeid")) continue;
    const link = [...keys.keys()].find((other) => other.startsWith(key.replace("nodeid", "ring")));
    nodes.set(Number(nodeId), keys.get(link ?? "") ?? "");
  }
  return { addresses: nodes, voters: [...nodes.keys()], mayCreate: true, names: new Map() };
}

/**
 * Returns the numeric address that the ring uses for a member, or undefined if the engine does not say. A lookup of the
 * member's name could give another: one of the other family, or one from before the member moved.
 */
export async function ringAddress({ cmap }: Cluster, nodeId: number): Promise<string | undefined> {
  const entry = await cmap.get(`runtime.members.${nodeId}.ip`).catch(() => undefined);
  return /ip\(([^)]+)\)/.exec(`${entry?.value}`)?.[1];
}

/**
 * Reports the list now, resolves with it, and reports it after each reload and reconnect until the signal aborts.
 * @throws CsError; the signal's reason when it aborts
 */
export async function followNodeList(
  cluster: Cluster,
  signal: AbortSignal,
  changed: (nodes: NodeList) => void,
): Promise<NodeList> {
  const tracking = await cluster.cmap.track(PREFIX, { prefix: true, signal });
  let timer: NodeJS.Timeout | undefined;
  // Reading fails only with the engine, whose return is another event.
  const read = () => void readNodeList(cluster, signal).then(changed, () => undefined);
  const follow = async () => {
    for await (const _events of tracking.batches({ signal })) {
      clearTimeout(timer);
      timer = setTimeout(read, SETTLE_MS);
    }
  };
  void follow()
    .catch(() => undefined)
    .then(() => {
      clearTimeout(timer);
      return tracking.close();
    });
  const nodeList = await readNodeList(cluster, signal).catch((error) => {
    void tracking.close();
    throw error;
  });
  changed(nodeList);
  return nodeList;
}
