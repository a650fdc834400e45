import { type Cause, type CauseName, here } from "./cause.ts";
import type { Evidence } from "./evidence.ts";

/** Reasons why the members are not quorate, or why a failure would leave no quorate part or two. */
export function causesInVotes({ daemon, file }: Evidence): readonly Cause[] {
  if (daemon.state !== "answers") return [];
  const own = daemon.nodes.find(({ nodeId }) => nodeId === daemon.localNodeId)?.votes ?? null;
  const { settings } = file;
  if (own === null || settings === null) return [];
  const causes: Cause[] = [];
  const add = (name: CauseName, severity: Cause["severity"], text: string, seen: string, line: string) =>
    causes.push({ name, severity, text, evidence: [seen], commands: [here(line)] });

  const listed = Object.values(settings.votes).reduce((sum, votes) => sum + votes, 0);
  const hasDevice = settings.quorum["device.model"] !== undefined;
  const deviceVotes = hasDevice
    ? Math.max(own.device.votes, Number(settings.quorum["device.votes"] ?? 0))
    : 0;
  const reachable = Math.max(listed, own.totalVotes) + deviceVotes;
  if (own.quorum > reachable || own.expectedVotes > reachable || listed === 0)
    add(
      "too-many-expected-votes",
      "problem",
      `More votes are expected than there are: ${own.expectedVotes} of ${reachable}.`,
      `${own.quorum} votes are needed; the nodelist has ${listed}.`,
      `editor ${file.path}   # leave out quorum.expected_votes, check quorum_votes; then: corosync-cfgtool -R`,
    );
  const nodeCount = Math.max(daemon.nodes.length, settings.links[0]?.members.length ?? 0);
  if (nodeCount > 2 && (own.twoNode || Number(settings.quorum["two_node"] ?? 0) !== 0))
    add(
      "two-node-with-more",
      "problem",
      `Two parts of the cluster can be quorate at once: two_node is set, and there are ${nodeCount} nodes.`,
      "With two_node, a node that is cut off is quorate by itself.",
      `editor ${file.path}   # remove two_node on all nodes; then: corosync-cfgtool -R`,
    );
  const missing = daemon.nodes.filter(({ isMember }) => !isMember).map(({ nodeId }) => nodeId);
  const hasVotes = own.totalVotes >= own.quorum;
  if (!daemon.quorate && own.waitForAll && hasVotes && missing.length > 0)
    add(
      "wait-for-all",
      "problem",
      `This node has not seen all nodes since it was started, and waits for node ${missing.join(", ")}: wait_for_all wants it so.`,
      `It has ${own.totalVotes} votes of the ${own.quorum} that are needed, and is not quorate.`,
      "corosync-cmapctl -s quorum.cancel_wait_for_all u8 1   # only when the others are off for certain",
    );
  else if (!daemon.quorate)
    add(
      "not-quorate",
      "problem",
      `The nodes that are here are too few: they have ${own.totalVotes} votes, and ${own.quorum} are needed.`,
      missing.length > 0 ? `Node ${missing.join(", ")} is missing.` : "All nodes are here.",
      "corosync-quorumtool -s",
    );
  if (hasDevice && !(own.device.registered && own.device.alive && own.device.castsVote))
    add(
      "quorum-device",
      "problem",
      own.device.registered
        ? "The quorum device gives this node no vote."
        : "A quorum device is configured, and none is connected to the daemon.",
      `Registered: ${own.device.registered}, alive: ${own.device.alive}, votes for this node: ${own.device.castsVote}.`,
      "systemctl start corosync-qdevice; corosync-qdevice-tool -s",
    );
  if (
    settings.links[0]?.members.length === 2 &&
    !own.twoNode &&
    !hasDevice &&
    Number(settings.quorum["expected_votes"] ?? 2) <= 2
  )
    add(
      "two-node-missing",
      "advice",
      "With two nodes and without two_node, each one stops when the other fails.",
      `${own.quorum} votes are needed, and each node has ${own.votes}.`,
      `editor ${file.path}   # two_node: 1 in the section quorum; then: corosync-cfgtool -R`,
    );
  return causes;
}
