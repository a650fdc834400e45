import type { SeededRandom } from "../runtime/seeded-random.ts";

/** The quorum settings of a cluster, named as in the section `quorum`. */
export interface QuorumSettings {
  /** The votes by node id. A node that is not listed has 1. */
  readonly votes: ReadonlyMap<number, number>;
  /** The switches that are turned on, such as `two_node` and `wait_for_all`. */
  readonly switches: ReadonlySet<QuorumSwitch>;
  /** The value of `expected_votes`, or 0 if it is not set. */
  readonly expectedVotes: number;
  /** The side that wins a tie, when the tie breaker is on: `lowest`, `highest` or a list of node ids. */
  readonly tieBreakerNode: string | null;
  /** The votes of a quorum device, for a workload that runs one beside each node. */
  readonly deviceVotes?: number;
}

export type QuorumSwitch =
  | "two_node"
  | "wait_for_all"
  | "auto_tie_breaker"
  | "last_man_standing"
  | "allow_downscale"
  | "expected_votes_tracking";

/** One vote for each node and nothing else. */
export const PLAIN_QUORUM: QuorumSettings = {
  votes: new Map(),
  switches: new Set(),
  expectedVotes: 0,
  tieBreakerNode: null,
};

export function votesOf({ votes }: QuorumSettings, nodeIds: readonly number[]): number {
  return nodeIds.reduce((sum, id) => sum + (votes.get(id) ?? 1), 0);
}

/** Describes the settings on one line for the trace, with the names of corosync.conf. */
export function describeQuorum({ votes, switches, expectedVotes, tieBreakerNode }: QuorumSettings): string {
  return [
    `votes: ${[...votes.values()].join(" ") || "1 each"}`,
    ...[...switches].map((name) => `${name}: yes`),
    ...(expectedVotes === 0 ? [] : [`expected_votes: ${expectedVotes}`]),
    ...(tieBreakerNode === null ? [] : [`auto_tie_breaker_node: ${tieBreakerNode}`]),
  ].join(", ");
}

/**
 * Draws valid quorum settings. A third of them set only votes. None has a quorum device, because that needs a program
 * beside each node; the recorded scenarios of @corosync/votequorum cover devices.
 */
export function drawQuorumSettings(random: SeededRandom, nodeIds: readonly number[]): QuorumSettings {
  const votes = new Map<number, number>();
  if (random.chance(0.4)) for (const id of nodeIds) votes.set(id, random.below(4));
  // With fewer than two votes in total, fall back to one vote for each node.
  if (votesOf({ ...PLAIN_QUORUM, votes }, nodeIds) < 2) votes.clear();
  const switches = new Set<QuorumSwitch>();
  let tieBreakerNode: string | null = null;
  if (random.chance(0.67)) {
    if (nodeIds.length === 2 && votes.size === 0 && random.chance(0.7)) switches.add("two_node");
    if (random.chance(0.5)) switches.add("wait_for_all");
    if (!switches.has("two_node") && random.chance(0.4)) {
      switches.add("auto_tie_breaker");
      tieBreakerNode = drawTieBreakerNode(random, nodeIds);
    }
    if (random.chance(0.2)) switches.add("last_man_standing");
    if (random.chance(0.15)) switches.add("allow_downscale");
    if (random.chance(0.2)) switches.add("expected_votes_tracking");
  }
  const odd = votesOf({ ...PLAIN_QUORUM, votes }, nodeIds) % 2 === 1;
  // The daemon refuses this combination without wait_for_all (spec services-quorum-cmap-cfg 3.3).
  if (odd && switches.has("auto_tie_breaker") && switches.has("last_man_standing"))
    switches.add("wait_for_all");
  const sum = votesOf({ ...PLAIN_QUORUM, votes }, nodeIds);
  const expectedVotes = random.chance(0.15) ? sum + random.below(2) : 0;
  return { votes, switches, expectedVotes, tieBreakerNode };
}

function drawTieBreakerNode(random: SeededRandom, nodeIds: readonly number[]): string | null {
  const mode = random.pick(["lowest", "highest", "list", null]);
  if (mode !== "list") return mode;
  return nodeIds.filter(() => random.chance(0.5)).join(" ") || String(nodeIds[0]);
}
