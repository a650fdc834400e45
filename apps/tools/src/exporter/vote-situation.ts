import { type Cluster, type CmapValue, CsError } from "@corosync/client";
import { NODE_PREFIX, parseNodeKey } from "@corosync/icmap/internal";
import type { VoteSituation } from "@corosync/votequorum";

/** Reads the votes and their rules. Returns null unless the provider is votequorum. @throws CsError */
export async function readVoteSituation(
  cluster: Cluster,
  signal: AbortSignal,
): Promise<VoteSituation | null> {
  const { cmap, votequorum } = cluster;
  const configuration = new Map<string, CmapValue>();
  const nodeIds: number[] = [];
  for (const prefix of ["quorum.", NODE_PREFIX])
    for await (const [key, value] of cmap.entries(prefix, { signal })) {
      configuration.set(key, value);
      if (parseNodeKey(key)?.name === "nodeid") nodeIds.push(Number(value.value));
    }
  if (configuration.get("quorum.provider")?.value !== "corosync_votequorum") return null;
  const waits = await cmap.find("runtime.votequorum.wait_for_all_status", signal);
  const known = await Promise.all(
    nodeIds.map((nodeId) =>
      votequorum.information(nodeId, signal).catch((error: unknown) => {
        // Votequorum has not seen this node yet.
        if (error instanceof CsError && error.code !== "CS_ERR_LIBRARY") return null;
        throw error;
      }),
    ),
  );
  const members = known.filter((one) => one !== null).filter(({ state }) => state === "member");
  return { configuration, members, waits: waits?.value === 1 };
}
