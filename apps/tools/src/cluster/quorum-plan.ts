import type { ConfigMap } from "@corosync/config";
import { plainValue } from "@corosync/icmap/internal";
import { forecastChange, type VoteRules, type VoteSituation } from "@corosync/votequorum";
import {
  areAllQuorate,
  listedNodes,
  QuorumConfigurationError,
  type QuorumFigures,
} from "@corosync/votequorum/internal";

/** What a change of the configuration does to quorum. */
export interface QuorumPlan {
  /** Null if the votes cannot be predicted. */
  readonly figures: { readonly before: QuorumFigures; readonly after: QuorumFigures } | null;
  /** The reasons for which the change is made only by force. */
  readonly hazards: readonly string[];
  readonly warnings: readonly string[];
}

const TWO_NODES = "With two_node each node stays quorate without the other, so the cluster needs fencing.";
const TWO_NODES_WITH_SBD =
  "With two_node and diskless sbd, the failure of one node resets the other node too. Add a third node or a quorum device soon.";

/**
 * Predicts the effects of a new configuration on quorum.
 * @param situation null if the cluster does not use votequorum
 * @param names returns the names of nodes, as one text
 */
export function planQuorum(
  situation: VoteSituation | null,
  next: ConfigMap,
  names: (nodeIds: readonly number[]) => string,
  {
    areAbsentNodesDown,
    hasDisklessSbd,
  }: { readonly areAbsentNodesDown: boolean; readonly hasDisklessSbd: boolean },
): QuorumPlan {
  if (situation === null) return { figures: null, hazards: [], warnings: [] };
  const old = situation.configuration;
  const rules: VoteRules = new Map([...next].filter(([key]) => /^(quorum|nodelist\.node)\./.test(key)));
  const hazards: string[] = [];
  const warnings: string[] = [];
  const forecast = forecastChange(situation, rules);
  const away = listedNodes(old)
    .map(({ nodeId }) => nodeId)
    .filter((id) => !situation.members.some(({ nodeId }) => nodeId === id));

  if (situation.members.some(({ quorate }) => !quorate))
    hazards.push(
      "This ring is not quorate, so other nodes may have formed a quorate ring that uses the old file.",
    );
  else if (forecast === null)
    warnings.push(
      "The effect of this change on quorum cannot be predicted. If the nodes lose quorum, they roll the change back.",
    );
  else if (!forecast.after.quorate) {
    const { votes, needed } = forecast.after;
    hazards.push(
      `The cluster would lose quorum: its running nodes would have ${votes} of the ${needed} votes needed.`,
    );
  } else if (!forecast.between.quorate)
    warnings.push(
      "Quorum will be lost briefly, from when a removed node stops until the remaining nodes have reloaded.",
    );

  if (away.length > 0 && allowsQuorum(old, [away], "started"))
    hazards.push(
      `With the old file, ${names(away)} could start and be quorate separately from the other nodes.`,
    );
  else if (away.length > 0 && !areAbsentNodesDown && allowsQuorum(old, [away], "split")) {
    const risk = `If only the network has failed, ${names(away)} ${away.length > 1 ? "are" : "is"} still quorate`;
    // A listed node rejoins when the network is back. The removal of one would make the split permanent.
    const staysListed = away.every((id) => listedNodes(rules).some(({ nodeId }) => nodeId === id));
    if (staysListed) warnings.push(`${risk}. Make sure that every unreachable node is really down.`);
    else
      hazards.push(
        `${risk}, and would never learn of the removal. Make sure that every unreachable node is really down.`,
      );
  }
  const parts = quorateParts(rules);
  if (parts !== null) {
    const text = `Two parts of the cluster could be quorate at once: ${names(parts[0])}; and ${names(parts[1])}.`;
    if (quorateParts(old) === null) hazards.push(text);
    else warnings.push(`${text} The current corosync.conf has the same risk.`);
  } else if (isTwoNode(rules) && !isTwoNode(old))
    warnings.push(hasDisklessSbd ? TWO_NODES_WITH_SBD : TWO_NODES);
  return { figures: forecast && { before: forecast.before, after: forecast.after }, hazards, warnings };
}

/**
 * Returns two groups of nodes that can be quorate at once, or null. It tries the most even division of the votes, and
 * one node against the rest. That either node of a pair goes on after a split is the purpose of `two_node`.
 */
function quorateParts(rules: VoteRules): readonly [number[], number[]] | null {
  const nodes = listedNodes(rules).sort((a, b) => b.votes - a.votes || a.nodeId - b.nodeId);
  if (nodes.length < 2) return null;
  const even: [number[], number[]] = [[], []];
  let lead = 0;
  for (const { nodeId, votes } of nodes) {
    const isFirst = lead < 0 || even[0].length === 0;
    even[isFirst ? 0 : 1].push(nodeId);
    lead += isFirst ? votes : -votes;
  }
  const ids = nodes.map(({ nodeId }) => nodeId);
  const divisions: [number[], number[]][] = [even, [ids.slice(0, 1), ids.slice(1)]];
  const isPair = isTwoNode(rules) && nodes.length === 2;
  const isSplitBrain = (parts: readonly number[][]) =>
    allowsQuorum(rules, parts, "started") || (!isPair && allowsQuorum(rules, parts, "split"));
  return divisions.find(isSplitBrain) ?? null;
}

/** No node starts with rules that votequorum refuses. The daemons report that when they check the file. */
function allowsQuorum(...args: Parameters<typeof areAllQuorate>): boolean {
  try {
    return areAllQuorate(...args);
  } catch (error) {
    if (error instanceof QuorumConfigurationError) return false;
    throw error;
  }
}

function isTwoNode(rules: VoteRules): boolean {
  const value = rules.get("quorum.two_node");
  return value !== undefined && plainValue(value) !== 0;
}
