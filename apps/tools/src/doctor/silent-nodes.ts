import type { DaemonAnswers, Evidence } from "./evidence.ts";
import { hasMember, isDown, type PeerLink, peerLinks, reportsOf } from "./peer-link.ts";
import { capitalized, distinct, nodeNames } from "./wording.ts";

/**
 * Describes the nodes of which there is no sign on any link. Silence does not show its cause, so the text lists the
 * usual ones. It speaks only for the nodes that have reported: the others may hear more.
 * @param nodeIds the nodes to consider, or null for all
 * @returns null if no node is silent
 */
export function silentNodes(
  evidence: Evidence,
  nodeIds: readonly number[] | null,
): { readonly nodeIds: readonly number[]; readonly text: string } | null {
  const { daemon } = evidence;
  if (daemon.state !== "answers") return null;
  const peers = peerLinks(evidence);
  const others = distinct(peers.map(({ nodeId }) => nodeId));
  const silent = others.filter(
    (nodeId) =>
      (nodeIds?.includes(nodeId) ?? true) &&
      peers.every((peer) => peer.nodeId !== nodeId || isSilent(peer, daemon)),
  );
  return silent.length === 0
    ? null
    : { nodeIds: silent, text: silenceText(evidence, daemon, silent, others) };
}

function silenceText(
  evidence: Evidence,
  daemon: DaemonAnswers,
  silent: readonly number[],
  others: readonly number[],
): string {
  const who = nodeNames(evidence, silent);
  if (silent.length > 1 && silent.length === others.length)
    return "This node hears no other node on any link. Check this node's cables, firewall and nodelist first, and then whether the other hosts are running.";
  const reporters = reportsOf(daemon).map(({ nodeId }) => nodeId);
  const hasAllReports = others.every((nodeId) => silent.includes(nodeId) || reporters.includes(nodeId));
  const fact = hasAllReports
    ? `No ${silent.length > 1 ? "other " : ""}node hears ${who} on any link.`
    : `${capitalized(nodeNames(evidence, reporters))} cannot hear ${who} on any link.`;
  const [hosts, their] = silent.length > 1 ? ["Those hosts", "their"] : ["That host", "its"];
  return `${fact} ${hosts} may have lost power or the network. Otherwise check ${their} daemon, firewall and nodelist.`;
}

function isSilent(peer: PeerLink, daemon: DaemonAnswers): boolean {
  const { nodeId, report, traffic, probe, isMember } = peer;
  if (isMember || report !== null) return false;
  if (traffic?.received.total || probe?.isPortClosed) return false;
  return reportsOf(daemon).every(
    (one) =>
      (one === daemon || !hasMember(one, nodeId)) &&
      one.links.every((link) => link.nodeId !== nodeId || (isDown(link) && link.pongs === 0)),
  );
}
