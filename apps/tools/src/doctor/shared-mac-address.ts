/**
 * Finds nodes that have the same MAC address, as after a machine was cloned. A switch sends the frames for that address
 * to whichever of these nodes has sent last. So each of them gets only a part of its packets, and they cannot reach each
 * other at all.
 *
 * The neighbor table alone proves nothing, because a router with proxy ARP, and some clouds, answer for all nodes with one
 * address. The address is therefore reported only together with these effects.
 */
import { type Cause, here, onNode, problem } from "./cause.ts";
import type { DaemonAnswers, Evidence } from "./evidence.ts";
import { LOST_MIN } from "./path-causes.ts";
import { hasMember, isBroken, type PeerLink, peerLinks, reportOf, reportsOf } from "./peer-link.ts";
import { capitalized, distinct, nodeNames } from "./wording.ts";

export function sharedMacAddresses(evidence: Evidence): readonly Cause[] {
  const { daemon, host, settings } = evidence;
  if (daemon.state !== "answers" || settings === null) return [];
  const peers = peerLinks(evidence);
  return settings.links.flatMap(({ link, members }) => {
    const macOf = ({ nodeId }: { readonly nodeId: number }) => host.macAddresses?.[`${nodeId}.${link}`];
    return distinct(members.flatMap((member) => macOf(member) ?? [])).flatMap((mac) => {
      const sharing = members.filter((member) => macOf(member) === mac && isRunning(daemon, member.nodeId));
      const nodeIds = sharing.map(({ nodeId }) => nodeId);
      const paths = peers.filter((peer) => peer.link === link && nodeIds.includes(peer.nodeId));
      if (distinct(sharing.map(({ address }) => address)).length < 2) return [];
      if (!paths.every((peer) => losesPackets(peer, daemon)) || reachEachOther(daemon, nodeIds, link))
        return [];
      const cause = problem(
        "shared-mac-address",
        `${capitalized(nodeNames(evidence, nodeIds))} seem to have the same MAC address on link ${link}, ${mac}, which can happen when a machine is cloned. Compare their interfaces, because a router or a cloud may also answer for several nodes with one address.`,
        sharing.map(({ address }) => `On this machine, ${address} maps to the MAC address ${mac}.`),
        here("ip neighbor"),
        ...nodeIds.map((nodeId) => onNode(evidence, nodeId, "ip -brief link")),
      );
      return { ...cause, nodeIds };
    });
  });
}

/** Whether a node's daemon has answered any node. The neighbor table keeps the entry of a machine that is down. */
function isRunning(daemon: DaemonAnswers, nodeId: number): boolean {
  return reportsOf(daemon).some(
    (report) =>
      report.nodeId === nodeId || report.links.some((one) => one.nodeId === nodeId && one.pongs > 0),
  );
}

function losesPackets(peer: PeerLink, { echoes }: DaemonAnswers): boolean {
  const { knet, nodeId } = peer;
  const { sent = 0, answered = 0 } = echoes[nodeId] ?? {};
  return isBroken(peer) || (knet === null ? sent - answered : knet.pings - knet.pongs) >= LOST_MIN;
}

/** Whether any of these nodes reports that it reaches another one of them. */
function reachEachOther(daemon: DaemonAnswers, nodeIds: readonly number[], link: number): boolean {
  return nodeIds.some((nodeId) => {
    const report = reportOf(daemon, nodeId);
    if (report === null) return false;
    const others = nodeIds.filter((other) => other !== nodeId);
    // Only knet has links.
    return report.links.length === 0
      ? others.some((other) => hasMember(report, other))
      : report.links.some((one) => one.link === link && others.includes(one.nodeId) && one.pongs > 0);
  });
}
