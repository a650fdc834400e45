import type { Cluster } from "@corosync/client";

const PREFIX = "nodelist.";
/** A reload changes many keys, so the list is read once the changes have stopped. */
const SETTLE_MS = 100;

/** The nodes of the configuration. */
export interface NodeList {
  /** The first address of each node, by node id. It is "" for a node that has none. */
  readonly addresses: ReadonlyMap<number, string>;
  /** All of them, unless the engine agrees on its voters by itself, as that of `openCluster({ peers })` does. */
  readonly voters: readonly number[];
  /** False while such an engine has no voters yet, or changes them. Two majorities could then each create a state. */
  readonly isSettled: boolean;
  /** The names of such an engine's nodes, by id. It derives the ids from the names, so users do not know them. */
  readonly names: ReadonlyMap<number, string>;
}

/** @throws CsError; the signal's reason when it aborts */
export async function readNodeList({ cmap }: Cluster, signal: AbortSignal): Promise<NodeList> {
  const keys = new Map<string, string>();
  for await (const [key, { value }] of cmap.entries(PREFIX, { signal })) keys.set(key, `${value}`);
  const nodes = new Map<number, string>();
  const names = new Map<number, string>();
  for (const [key, nodeId] of keys) {
    if (!key.startsWith(`${PREFIX}node.`) || !key.endsWith(".nodeid")) continue;
    const link = [...keys.keys()].find((other) => other.startsWith(key.replace("nodeid", "ring")));
    nodes.set(Number(nodeId), keys.get(link ?? "") ?? "");
    const name = keys.get(key.replace("nodeid", "name"));
    if (name !== undefined && keys.has(`${PREFIX}voters`)) names.set(Number(nodeId), name);
  }
  const voters = keys.get(`${PREFIX}voters`)?.split(" ").map(Number) ?? [...nodes.keys()];
  return { addresses: nodes, voters, isSettled: keys.get(`${PREFIX}voters_settled`) !== "0", names };
}

/**
 * Returns the numeric address that the ring uses for a member, or undefined if the engine does not say. A lookup of the
 * member's name could give another: one of the other family, or one from before the member moved.
 */
export async function ringAddress({ cmap }: Cluster, nodeId: number): Promise<string | undefined> {
  const entry = await cmap.get(`runtime.members.${nodeId}.ip`).catch(() => undefined);
  return /ip\(([^)]+)\)/.exec(`${entry?.value}`)?.[1];
}

/** Reports the list now, after each reload and each reconnect, until the signal aborts or the engine is lost for good. */
export async function watchNodeList(
  cluster: Cluster,
  signal: AbortSignal,
  changed: (nodes: NodeList) => void,
) {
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
  // The list may have changed since the caller read it.
  read();
  void follow()
    .catch(() => undefined)
    .then(() => {
      clearTimeout(timer);
      return tracking.close();
    });
}
