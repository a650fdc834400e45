import { parseConfig } from "../parser/parse-config.ts";
import { nodesOf } from "./listed-nodes.ts";
import { setValue } from "./set-value.ts";

// Pacemaker and the services keep data by node id, so a new node must not get the id of a removed node. The highest id
// is recorded in corosync.conf itself, because all nodes have that file, and it outlasts restarts.

export const HIGHEST_NODE_ID = "nodelist.highest_nodeid";

/** Returns the highest node id that a corosync.conf lists or has recorded, or 0. */
export function highestNodeId(text: string): number {
  const keys = parseConfig(text);
  return Math.max(keys.number(HIGHEST_NODE_ID) ?? 0, ...nodesOf(keys).map(({ nodeId }) => nodeId ?? 0));
}

/** Returns the text `after`, with `nodelist.highest_nodeid` set if the highest id of `before` would be lost otherwise. */
export function keepHighestNodeId(before: string, after: string): string {
  const highest = highestNodeId(before);
  // A nodelist section would change how a file that has none is read.
  if (highestNodeId(after) >= highest || nodesOf(parseConfig(after)).length === 0) return after;
  return setValue(after, HIGHEST_NODE_ID, highest);
}
