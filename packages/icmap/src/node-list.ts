/** The section of corosync.conf that describes one node. */
export const NODE_SECTION = "nodelist.node";
/** The start of the keys of all nodes. */
export const NODE_PREFIX = `${NODE_SECTION}.`;

const NODE_KEY = /^nodelist\.node\.(\d+)\.(.+)$/;

/**
 * Returns the full name of a key of the node at `position` in the nodelist. For example, `nodeKey(0, "ring0_addr")`
 * returns "nodelist.node.0.ring0_addr".
 */
export function nodeKey(position: number, name: string): string {
  return `${NODE_PREFIX}${position}.${name}`;
}

/** The reverse of `nodeKey`. Returns null for a key that is not a node's. */
export function parseNodeKey(key: string): { readonly position: number; readonly name: string } | null {
  const match = NODE_KEY.exec(key);
  return match === null ? null : { position: Number(match[1]), name: match[2]! };
}
