import { advice, type Cause, type CauseName, type Command, editFile, here, problem } from "./cause.ts";
import type { Evidence } from "./evidence.ts";
import { causesInDevice, whyInquorate } from "./quorum-causes.ts";

/** Reasons why the members are not quorate, or why a failure would leave no quorate part or two. */
export function causesInVotes(evidence: Evidence): readonly Cause[] {
  const { daemon, file } = evidence;
  if (daemon.state !== "answers") return [];
  const own = daemon.nodes.find(({ nodeId }) => nodeId === daemon.nodeId)?.votes ?? null;
  const listedVotes = daemon.nodes.flatMap((node) => node.listedVotes ?? []);
  // Without a nodelist, votequorum starts only with expected_votes, whose right value is unknown here.
  const edit = (change: string) => (listedVotes.length === 0 ? [] : editFile(evidence, change));
  if (daemon.settings["quorum.provider"] === undefined && daemon.nodes.length > 1)
    return [
      advice(
        "no-quorum-provider",
        "No quorum provider is configured, so every part of a split cluster counts as quorate.",
        ["Pacemaker and other cluster managers need a quorum provider."],
        ...edit("set quorum.provider to corosync_votequorum on all nodes, and restart them"),
      ),
    ];
  if (own === null) return [];
  const causes: Cause[] = [];
  const add = (name: CauseName, text: string, seen: string, ...commands: readonly Command[]) =>
    causes.push(problem(name, text, [seen], ...(file === null ? [] : commands)));
  const remove = (key: string) =>
    edit(`remove quorum.${key} on all nodes; when all nodes are members: corosync-cfgtool -R`);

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
  const needed = `Quorum needs ${own.quorum} votes, and the nodes in the nodelist have ${listed} in total.`;
  const isTracked = isSet("expected_votes_tracking") || own.allowDownscale;
  // The running value rises as nodes join, but every start begins with the configured one.
  const configured = isTracked ? 0 : Number(daemon.settings["quorum.expected_votes"] ?? 0);
  if (expectsTooMany && listed > 0 && isTracked)
    add(
      "tracked-expected-votes",
      `${expects} With expected_votes_tracking or allow_downscale, each node remembers the highest number of expected votes, even across restarts.`,
      needed,
      here("rm /var/lib/corosync/ev_tracking   # on each node, while all daemons are stopped"),
    );
  else if (expectsTooMany)
    add(
      "too-many-expected-votes",
      expects,
      needed,
      ...(configured > reachable ? remove("expected_votes") : []),
    );
  const mayShrink = own.lastManStanding || own.allowDownscale || own.twoNode || own.autoTieBreaker;
  const quorumAtStart = Math.floor(configured / 2) + 1;
  if (configured > 0 && listed > 0 && 2 * quorumAtStart <= listed + deviceVotes)
    add(
      "too-few-expected-votes",
      `Two parts of the cluster can be quorate at once: quorum.expected_votes is ${configured}, but there are ${listed + deviceVotes} votes.`,
      `Nodes that start without contact with the rest of the cluster need only ${quorumAtStart} of the votes for quorum.`,
      ...remove("expected_votes"),
    );
  else if (!mayShrink && own.highestExpected < listed && 2 * own.quorum <= listed)
    add(
      "too-few-expected-votes",
      `Expected votes are lowered to ${own.highestExpected}, although the nodelist has ${listed} votes: this part of the cluster and another part can be quorate at once.`,
      `Quorum needs ${own.quorum} of the votes. The number of expected votes was set at run time, for example by corosync-quorumtool -e, or comes from another node. That number rises as nodes join.`,
    );
  for (const { nodeId, isMember, votes, listedVotes: written } of daemon.nodes) {
    if (isMember && votes !== null && written !== null && votes.votes !== written)
      add(
        "votes-changed",
        `Node ${nodeId} casts ${votes.votes} votes, but this node's nodelist gives it ${written}.`,
        `Node ${nodeId} has a different nodelist, or its votes were set at run time, for example by corosync-quorumtool -v.`,
        here("corosync-quorumtool -s"),
      );
  }
  const nodeCount = daemon.nodes.length;
  if (nodeCount > 2 && own.twoNode)
    add(
      "two-node-with-more",
      `Two parts of the cluster can be quorate at once: two_node is set, and there are ${nodeCount} nodes.`,
      "With two_node, a node that is cut off is quorate by itself.",
      ...remove("two_node"),
    );
  const isComplete = daemon.nodes.every(({ isMember }) => isMember);
  const rule = expectsTooMany && isComplete ? null : whyInquorate(evidence, daemon, own);
  causes.push(...(rule === null ? [] : [rule]), ...causesInDevice(evidence, daemon));
  const isPair = nodeCount === 2 && listedVotes.length === 2 && file !== null;
  const isEven = daemon.nodes.every((node) => (node.votes?.votes ?? node.listedVotes) === own.votes);
  if (isPair && isEven && own.quorum > own.votes && !own.autoTieBreaker && !hasDevice && !expectsTooMany)
    causes.push(
      advice(
        "two-node-missing",
        "Each of the two nodes loses quorum when the other fails. A quorum device on a third host prevents that. " +
          "If you use sbd, set the quorum device's sync_timeout below the watchdog's timeout in the same change, or sbd resets both hosts.",
        [
          "two_node is an alternative only with fencing, because it leaves both nodes quorate when the network between them fails.",
        ],
        here("man 5 votequorum; man 8 corosync-qdevice"),
      ),
    );
  return causes;
}
