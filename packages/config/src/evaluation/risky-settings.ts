import type { ReadonlyConfigMap } from "../config-map.ts";
import { nodePositions } from "./node-keys.ts";

/** A valid setting that takes effect and puts the cluster at risk. */
export interface RiskySetting {
  /** The name of the key in cmap. The file need not contain it, because a default can be risky too. */
  readonly key: string;
  /** What can happen. */
  readonly text: string;
  /** Why it can happen, and what to change. */
  readonly reason: string;
}

/** Returns the risky settings of an evaluated configuration. */
export function riskySettings(map: ReadonlyConfigMap): readonly RiskySetting[] {
  return [...twoNodeWithMoreNodes(map)];
}

function twoNodeWithMoreNodes(map: ReadonlyConfigMap): readonly RiskySetting[] {
  const key = "quorum.two_node";
  const nodeCount = nodePositions(map).length;
  const countsVotes = map.text("quorum.provider") === "corosync_votequorum";
  if (!countsVotes || !map.number(key, "u8") || nodeCount <= 2) return [];
  return [
    {
      key,
      text: `quorum.two_node is set and the nodelist has ${nodeCount} nodes: two parts of the cluster can be quorate at once`,
      reason: "With two_node, a node that is cut off is quorate by itself. Remove two_node on all nodes.",
    },
  ];
}
