import { QUORUM_DEFAULTS } from "@corosync/support/defaults";
import { type Cause, here, onNode, problem } from "./cause.ts";
import type { DaemonAnswers, Evidence, SeenNode } from "./evidence.ts";
import { withoutDevice } from "./symptoms.ts";
import { nodeNames } from "./wording.ts";

type Votes = NonNullable<SeenNode["votes"]>;

/**
 * Names the rule by which votequorum withholds quorum from this node (spec services-quorum-cmap-cfg 3.5).
 * Why nodes are missing is another question.
 */
export function whyInquorate(evidence: Evidence, daemon: DaemonAnswers, own: Votes): Cause | null {
  if (daemon.quorate !== false) return null;
  const { totalVotes, quorum } = own;
  const expected = Math.max(own.expectedVotes, own.highestExpected);
  const missing = daemon.nodes.filter(({ isMember }) => !isMember).map(({ nodeId }) => nodeId);
  const hasEnough = totalVotes >= quorum;
  const absent = [
    ...(missing.length > 0 ? [nodeNames(evidence, missing)] : []),
    ...(withoutDevice(daemon).length > 0 ? ["the quorum device"] : []),
  ].join(" and ");
  const count = `The ring has ${totalVotes} of ${expected} expected votes, and needs ${quorum} for quorum.`;
  const isHalf = totalVotes > 0 && 2 * totalVotes === expected;

  if (own.waitForAll && totalVotes < expected && (hasEnough || (isHalf && own.autoTieBreaker)))
    return problem(
      "wait-for-all",
      `wait_for_all is set, so this node is waiting for ${absent || "all expected votes"}. With wait_for_all, a node waits after it starts, and again after every loss of quorum.`,
      [count],
      here("man 5 votequorum"),
    );
  if (hasEnough) return null;
  if (2 * totalVotes > expected)
    return problem(
      "quorum-not-lowered",
      "The ring has a majority of the expected votes, but the number of votes needed for quorum is still that of a larger cluster. This number does not decrease automatically.",
      [count],
      here("man 5 votequorum"),
    );
  const all = own.waitForAll
    ? " With wait_for_all, quorum is regained only when all expected votes are present."
    : "";
  if (!isHalf)
    return problem(
      "too-few-votes",
      `This node's ring has too few votes for quorum${absent === "" ? "" : ` without ${absent}`}.${all}`,
      [count],
    );
  if (!own.autoTieBreaker)
    return problem(
      "tied-votes",
      `This node's ring has exactly half of the votes, and without auto_tie_breaker neither half is quorate.${all}`,
      [count],
    );
  const rule = daemon.settings["quorum.auto_tie_breaker_node"] ?? QUORUM_DEFAULTS.auto_tie_breaker_node;
  return problem(
    "tie-breaker",
    "This node's ring has exactly half of the votes, and auto_tie_breaker does not choose this half: the tie breaker node is in the other half, or this node has not been quorate since it started.",
    [count, `auto_tie_breaker_node is "${rule}".`],
  );
}

/** Tells apart the three ways in which a quorum device fails to vote. */
export function causesInDevice(evidence: Evidence, daemon: DaemonAnswers): readonly Cause[] {
  const faults = [
    {
      name: "quorum-device",
      applies: ({ registered }: Votes["device"]) => !registered,
      text: (who: string) => `No quorum device is registered on ${who}.`,
      seen: "The corosync-qdevice service registers the quorum device when the service starts.",
      line: "systemctl status corosync-qdevice",
    },
    {
      name: "quorum-device-silent",
      applies: ({ registered, alive }: Votes["device"]) => registered && !alive,
      text: (who: string) => `The quorum device on ${who} is registered, but is not polling the daemon.`,
      seen: "corosync-qdevice has been killed, is hung, or has not reached its qnetd server yet.",
      line: "systemctl status corosync-qdevice; corosync-qdevice-tool -sv",
    },
    {
      name: "quorum-device-no-vote",
      applies: ({ registered, alive, castsVote }: Votes["device"]) => registered && alive && !castsVote,
      text: (who: string) => `The quorum device on ${who} is running, but is withholding its vote.`,
      seen: "Either corosync-qdevice cannot reach its qnetd server, or qnetd has given the vote to another part of the cluster.",
      line: "corosync-qdevice-tool -sv",
    },
  ] as const;
  return faults.flatMap(({ name, applies, text, seen, line }) => {
    const nodeIds = withoutDevice(daemon).flatMap(({ nodeId, votes }) =>
      applies(votes!.device) ? nodeId : [],
    );
    if (nodeIds.length === 0) return [];
    const commands = nodeIds.map((nodeId) => onNode(evidence, nodeId, line));
    return problem(name, text(nodeNames(evidence, nodeIds)), [seen], ...commands);
  });
}
