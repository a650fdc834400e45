import type { Configuration } from "@corosync/config";
import { isLoopback } from "@corosync/config/internal";
import { nodeKey } from "@corosync/icmap";

/** Describes a node whose address no other machine can reach. */
export interface LoopbackFault {
  /** The key of the nodelist, as in cmap. */
  readonly key: string;
  readonly text: string;
  readonly reason: string;
}

/**
 * Detects that this node has a loopback address while others have real ones, in which case it runs alone. This is
 * common with host names in the nodelist, because Debian's installer maps the machine's name to 127.0.1.1.
 * @returns null if this node's address is not a loopback address, or if all addresses are
 */
export function loopbackFault({
  nodeId,
  members,
  localNode,
  cmap,
}: Pick<Configuration, "nodeId" | "members" | "localNode" | "cmap">): LoopbackFault | null {
  const own = members.find((member) => member.nodeId === nodeId);
  const other = members.find(({ address }) => address !== null && !isLoopback(address));
  if (localNode === null || own === undefined || other === undefined || !isLoopback(own.address)) return null;
  const key = nodeKey(localNode.position, "ring0_addr");
  const name = cmap.string(key);
  const reason =
    name === undefined || name === own.address
      ? "Give this node an address that the other nodes can reach."
      : `The name ${name} resolves to the loopback address ${own.address}, usually through /etc/hosts. Map the name to an address that the other nodes can reach, or put that address in the nodelist.`;
  const text = `This node has the address ${own.address}, which no other machine can reach, but node ${other.nodeId} has ${other.address}. This node will run alone.`;
  return { key, text, reason };
}
