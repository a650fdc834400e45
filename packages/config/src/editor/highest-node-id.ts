import type { ReadonlyConfigMap } from "../config-map.ts";
import { type ParsedText, parseConfig, parseText } from "../parser/parse-config.ts";
import { nodesOf } from "./listed-nodes.ts";
import { withKey } from "./set-value.ts";

// Pacemaker and the services keep data by node id, so a new node must not get the id of a removed node. The highest id
// is recorded in corosync.conf itself, because all nodes have that file, and it outlasts restarts.

export const HIGHEST_NODE_ID = "nodelist.highest_nodeid";

/** Returns the highest node id that a corosync.conf lists or has recorded, or 0. */
export function highestNodeId(keys: ReadonlyConfigMap): number {
  const recorded = keys.number(HIGHEST_NODE_ID) ?? 0;
  return nodesOf(keys).reduce((highest, { nodeId }) => Math.max(highest, nodeId ?? 0), recorded);
}

/** Returns the text `after`, with `nodelist.highest_nodeid` set if the highest id of `before` would be lost otherwise. */
export function keepHighestNodeId(before: string, after: string): string {
  return withHighestNodeId(parseText(after), highestNodeId(parseConfig(before))).text;
}

/** Records an id in `nodelist.highest_nodeid`, unless the file already lists or records an id that is as high. */
export function withHighestNodeId(file: ParsedText, highest: number): ParsedText {
  // A nodelist section would change how a file that has none is read.
  if (highestNodeId(file.keys) >= highest || nodesOf(file.keys).length === 0) return file;
  return withKey(file, HIGHEST_NODE_ID, highest);
}
