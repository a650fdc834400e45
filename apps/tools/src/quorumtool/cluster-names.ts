import { type Cluster, type ConnectOptions, connect } from "@corosync/client";
import { readNodelist, readNodes, readQuarantines } from "@corosync/client/internal";
import type { QuorumtoolCluster } from "./corosync-quorumtool.ts";
import type { NodeNaming } from "./node-names.ts";

/** The resolver requires a port, although its service name is not used. */
const ANY_PORT = 0;
/** The errors that getnameinfo gives for an address without a name. The address is then shown instead. */
const NOT_FOUND: ReadonlySet<string> = new Set(["ENOTFOUND", "EAI_NONAME"]);

/** Finds the name of an address, as `lookupService` of Node. @throws the resolver's error, with its code */
export type LookUp = (address: string, port: number) => Promise<{ readonly hostname: string }>;

/** Connects to the daemon and returns the parts that the tool uses. @throws CsError when cmap cannot be reached */
export async function quorumtoolCluster(
  lookUp: LookUp,
  options: Pick<ConnectOptions, "socketDirectory"> = {},
): Promise<QuorumtoolCluster> {
  const cluster = await connect({ waitUntilReady: false, services: ["cmap"], ...options });
  return {
    quorum: cluster.quorum,
    votequorum: cluster.votequorum,
    cfg: cluster.cfg,
    membershipHistory: cluster.membershipHistory,
    quarantines: () => readQuarantines(cluster.cmap),
    nodelist: () => readNodelist(cluster.cmap),
    names: clusterNames(cluster, lookUp),
    provider: async () => {
      const provider = await cluster.cmap.find("quorum.provider");
      return provider?.type === "str" ? provider.value : null;
    },
    close: () => cluster.close(),
  };
}

/** Looks up names in the configuration map, addresses through cfg, and host names with the resolver. */
function clusterNames(cluster: Pick<Cluster, "cmap" | "cfg">, lookUp: LookUp): NodeNaming {
  return {
    nodelist: async () => {
      const listed = (await readNodes(cluster.cmap)).filter(({ listedVotes }) => listedVotes !== null);
      return new Map(listed.map(({ nodeId, name }) => [nodeId, name || undefined]));
    },
    addresses: (nodeId) => cluster.cfg.nodeAddresses(nodeId),
    reverse: async (address) => {
      try {
        return (await lookUp(address, ANY_PORT)).hostname;
      } catch (error) {
        const code = error instanceof Error && "code" in error ? String(error.code) : "";
        return NOT_FOUND.has(code) ? address : "";
      }
    },
  };
}
