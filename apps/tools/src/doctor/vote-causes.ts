import { advice, type Cause, type CauseName, here } from "./cause.ts";
import type { Evidence } from "./evidence.ts";
import { causesInDevice, whyInquorate } from "./quorum-causes.ts";

/** Reasons why the members are not quorate, or why a failure would leave no quorate part or two. */
export function causesInVotes(evidence: Evidence): readonly Cause[] {
  const { daemon, file } = evidence;
  if (daemon.state !== "answers") return [];
  const own = daemon.nodes.find(({ nodeId }) => nodeId === daemon.nodeId)?.votes ?? null;
  const path = file?.path ?? "corosync.conf";
  if (daemon.settings["quorum.provider"] === undefined && daemon.nodes.length > 1)
    return [
      advice(
        "no-quorum-provider",
        "No quorum provider is configured, so every part of a split cluster counts as quorate.",
        ["Pacemaker and other cluster managers need one."],
        here(`editor ${path}   # set quorum.provider to corosync_votequorum on all nodes, and restart them`),
      ),
    ];
  if (own === null) return [];
  const causes: Cause[] = [];
  const add = (name: CauseName, severity: Cause["severity"], text: string, seen: string, line: string) =>
    causes.push({ name, severity, text, evidence: [seen], commands: file === null ? [] : [here(line)] });

  const listedVotes = daemon.nodes.flatMap((node) => node.listedVotes ?? []);
  const listed = listedVotes.reduce((sum, votes) => sum + votes, 0);
  const isSet = (key: string) => Number(daemon.settings[`quorum.${key}`] ?? 0) !== 0;
  const hasDevice = daemon.settings["quorum.device.model"] !== undefined;
  const deviceVotes = hasDevice
    ? Math.max(own.device.votes, Number(daemon.settings["quorum.device.votes"] ?? 0))
    : 0;
  const reachable = Math.max(listed, own.totalVotes) + deviceVotes;
  // Without a nodelist, nothing says how many votes there are.
  const expectsTooMany =
    listedVotes.length > 0 &&
    (own.quorum > reachable ||
      own.highestExpected > reachable ||
      own.expectedVotes > reachable ||
      listed === 0);
  const expects = `The cluster expects ${Math.max(own.expectedVotes, own.highestExpected)} votes, but has only ${reachable} in total.`;
  const needed = `${own.quorum} votes are needed; the nodelist has ${listed}.`;
  const isTracked = isSet("expected_votes_tracking") || own.allowDownscale;
  if (expectsTooMany && listed > 0 && isTracked)
    add(
      "tracked-expected-votes",
      "problem",
      `${expects} With expected_votes_tracking or allow_downscale, each node remembers the highest number, even across restarts.`,
      needed,
      "rm /var/lib/corosync/ev_tracking   # in the state directory of each node, while all daemons are stopped",
    );
  else if (expectsTooMany)
    add(
      "too-many-expected-votes",
      "problem",
      expects,
      needed,
      `editor ${path}   # remove quorum.expected_votes, check quorum_votes; then: corosync-cfgtool -R`,
    );
  const mayShrink = own.lastManStanding || own.allowDownscale || own.twoNode || own.autoTieBreaker;
  // The running value rises as nodes join, but every start begins with the configured one.
  const configured = isTracked ? 0 : Number(daemon.settings["quorum.expected_votes"] ?? 0);
  const quorumAtStart = Math.floor(configured / 2) + 1;
  if (configured > 0 && listed > 0 && 2 * quorumAtStart <= listed + deviceVotes)
    add(
      "too-few-expected-votes",
      "problem",
      `Two parts of the cluster can be quorate at once: quorum.expected_votes is ${configured}, but there are ${listed + deviceVotes} votes.`,
      `Nodes that start apart from the others have a quorum of ${quorumAtStart}.`,
      `editor ${path}   # remove quorum.expected_votes on all nodes; when all are members: corosync-cfgtool -R`,
    );
  else if (!mayShrink && own.highestExpected < listed && 2 * own.quorum <= listed)
    add(
      "too-few-expected-votes",
      "problem",
      `Expected votes are lowered to ${own.highestExpected}, although the nodelist has ${listed}: this part of the cluster and another can be quorate at once.`,
      `Quorum is ${own.quorum}. The value was set at run time, as by corosync-quorumtool -e, or comes from another node.`,
      `corosync-quorumtool -e ${listed}`,
    );
  for (const { nodeId, isMember, votes, listedVotes: written } of daemon.nodes) {
    if (isMember && votes !== null && written !== null && votes.votes !== written)
      add(
        "votes-changed",
        "problem",
        `Node ${nodeId} casts ${votes.votes} votes, but this node's nodelist gives it ${written}.`,
        "Its own nodelist differs, or its votes were set at run time, as by corosync-quorumtool -v.",
        "corosync-quorumtool -s",
      );
  }
  const nodeCount = daemon.nodes.length;
  if (nodeCount > 2 && (own.twoNode || isSet("two_node")))
    add(
      "two-node-with-more",
      "problem",
      `Two parts of the cluster can be quorate at once: two_node is set, and there are ${nodeCount} nodes.`,
      "With two_node, a node that is cut off is quorate by itself.",
      `editor ${path}   # remove two_node on all nodes; then: corosync-cfgtool -R`,
    );
  const isComplete = daemon.nodes.every(({ isMember }) => isMember);
  const rule = expectsTooMany && isComplete ? null : whyInquorate(evidence, daemon, own);
  causes.push(...(rule === null ? [] : [rule]), ...causesInDevice(evidence, daemon));
  if (
    nodeCount === 2 &&
    listedVotes.length === 2 &&
    !own.twoNode &&
    !own.autoTieBreaker &&
    file !== null &&
    !hasDevice &&
    Number(daemon.settings["quorum.expected_votes"] ?? 2) <= 2
  )
    add(
      "two-node-missing",
      "advice",
      "The cluster has two nodes and two_node is not set, so each node loses quorum when the other fails.",
      `${own.quorum} votes are needed, and each node has ${own.votes}.`,
      `editor ${path}   # set quorum.two_node to 1; then: corosync-cfgtool -R`,
    );
  return causes;
}
