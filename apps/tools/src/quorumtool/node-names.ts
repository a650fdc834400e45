import { CsError } from "@corosync/client";

/** Looks up the names and addresses of nodes. */
export interface NodeNaming {
  /** Returns the node's name in the nodelist, or null if it has none. */
  nodelistName(nodeId: number): Promise<string | null>;
  /** Returns the node's numeric addresses, one per link. @throws CsError */
  addresses(nodeId: number): Promise<readonly string[]>;
  /** The name of an address, or the address itself; empty when the resolver cannot be asked. */
  reverse(address: string): Promise<string>;
}

/** How a node is to be named. */
export interface NamingOptions {
  readonly allAddresses: boolean;
  readonly numericAddresses: boolean;
}

/**
 * Returns a node's name as corosync-quorumtool shows it: the nodelist name, or else the host name of its first address.
 * The options select numeric addresses or all addresses instead (spec config 12.3).
 */
export async function nodeName(
  naming: NodeNaming,
  nodeId: number,
  { allAddresses, numericAddresses }: NamingOptions,
): Promise<{ readonly name: string; readonly complaint: string | null }> {
  const listed = numericAddresses ? null : await naming.nodelistName(nodeId);
  let addresses: readonly string[];
  try {
    addresses = await naming.addresses(nodeId);
  } catch (error) {
    if (!(error instanceof CsError)) throw error;
    return { name: "", complaint: `Unable to get node address for nodeid ${nodeId}: ${error.code}` };
  }
  const wanted = allAddresses ? addresses : addresses.slice(0, 1);
  const parts: string[] = [];
  for (const [link, address] of wanted.entries()) {
    if (link === 0 && listed !== null) parts.push(listed);
    else parts.push(numericAddresses ? address : await naming.reverse(address));
  }
  if (wanted.length === 0 && listed !== null) parts.push(listed);
  return { name: parts.join(", "), complaint: null };
}
