import { shellWord } from "@corosync/support";
import { type Cause, type CauseName, here, onNode, problem, there } from "./cause.ts";
import type { DaemonAnswers, Evidence, Settings } from "./evidence.ts";
import { hasKnownNetworkFault } from "./network-causes.ts";
import { causesInOtherPackets, type Found, isReadable, mismatchInPackets } from "./packet-causes.ts";
import { hasMember, isDown, isSuspect, type PeerLink, peerLinks, reportOf, reportsOf } from "./peer-link.ts";
import { isLongDown, isUnstablePair } from "./quarantine-causes.ts";
import { capitalized, distinct, duration, listed, nodeName, nodeNames } from "./wording.ts";

/** The findings that say only that packets do not pass. They are left out where the reason for that is known. */
const NO_ANSWER: readonly CauseName[] = [
  "one-way-link",
  "path-broken",
  "local-packet-drop",
  "interface-mismatch",
];

type PeerFinding = Found & { readonly peer: PeerLink };

/** Finds the reasons why configured nodes, or some of their links, are missing. */
export function causesBetweenNodes(evidence: Evidence): readonly Cause[] {
  const { settings, daemon } = evidence;
  if (settings === null || daemon.state !== "answers") return [];
  const peers = peerLinks(evidence);
  const found = peers.filter(isSuspect).flatMap((peer) => {
    const one = whyBroken(peer, evidence, daemon, settings);
    if (one === null || (NO_ANSWER.includes(one.name) && hasKnownNetworkFault(evidence, peer))) return [];
    const mayBeChance = NO_ANSWER.includes(one.name) && !isLongDown(peer);
    if (mayBeChance && isUnstablePair(daemon, daemon.nodeId, peer.nodeId)) return [];
    return [{ ...one, peer }];
  });
  // A node that misses another's multicasts says nothing about the path between the two.
  const ofOthers = settings.transport === "udp" ? [] : linksOfOthers(evidence, daemon);
  const ownPaths = found
    .filter(({ name }) => name === "one-way-link" || name === "path-broken")
    .map(({ peer }) => [daemon.nodeId, peer.nodeId]);
  return [
    ...severalPaths([...ownPaths, ...ofOthers.map(({ pair }) => pair)], evidence),
    ...mergeFindings(found, peers, evidence, settings),
    ...ofOthers.map(({ cause }) => cause),
    ...causesInOtherPackets(evidence, settings),
  ];
}

/** If the broken paths have no node in common, the node at the end of the first path is no better suspect than a switch. */
function severalPaths(paths: readonly (readonly number[])[], evidence: Evidence): readonly Cause[] {
  const nodeIds = distinct(paths.flat()).toSorted((a, b) => a - b);
  if (paths.length === 0 || nodeIds.some((nodeId) => paths.every((path) => path.includes(nodeId)))) return [];
  return [
    problem(
      "several-paths",
      `Several network paths between ${nodeNames(evidence, nodeIds)} are failing, and no single node is on all of these paths. A switch may be the cause, for example if one link of a trunk drops its share of the traffic.`,
      distinct(
        paths.map((path) => `The network path between ${nodeNames(evidence, path)} is failing.`),
      ).slice(0, 6),
    ),
  ];
}

/** Explains a broken link, trying the most conclusive evidence first. Returns null if nothing shows why. */
function whyBroken(
  peer: PeerLink,
  evidence: Evidence,
  daemon: DaemonAnswers,
  settings: Settings,
): Found | null {
  // A link that is down although some pings are answered loses packets, which is measured elsewhere.
  const works = peer.knet === null ? peer.report !== null : peer.knet.pongs > 0;
  if (works) return null;
  const isHeard = (peer.traffic?.received.total ?? 0) > 0;
  return (
    mismatchInPackets(peer, evidence, settings) ??
    wrongHardwareAddress(peer) ??
    wrongChecksums(peer, evidence) ??
    (isHeard
      ? oneWay(peer, evidence, daemon)
      : (wrongInterface(peer, evidence) ?? reachedByOthers(peer, daemon) ?? closedPort(peer, daemon)))
  );
}

/** A switch floods frames for an unknown hardware address, so they are captured, although this machine ignores them. */
function wrongHardwareAddress({ nodeId, address, localAddress, traffic }: PeerLink): Found | null {
  if (traffic?.isForOtherHost !== true || !traffic.received.localAddresses.includes(localAddress ?? ""))
    return null;
  const word = shellWord(`${localAddress}`);
  return {
    name: "duplicate-address",
    text: (who) =>
      `Packets from ${who} go to a hardware address that is not this machine's: the sender's neighbor (ARP) entry for ${localAddress} is wrong, or two machines claim that IP address.`,
    evidence: [
      `All ${traffic.received.total} packets from ${address} were in Ethernet frames addressed to another interface.`,
    ],
    commands: [there(nodeId, `ip neighbor show ${word}; arping -c 3 ${word}`)],
  };
}

/**
 * Two observations are needed. The kernel's counter does not name the sender. The capture does, but on a virtual
 * interface it also shows unfinished checksums that the kernel accepts.
 */
function wrongChecksums({ nodeId, address, traffic }: PeerLink, evidence: Evidence): Found | null {
  const dropped = evidence.traffic?.checksumErrors;
  // An answer to a ping shows that the kernel accepts the packets of this node.
  if (!dropped || !traffic?.wrongChecksums || traffic.sent.pongs > 0) return null;
  return {
    name: "checksum-mismatch",
    text: (who) =>
      `Packets from ${who} arrive with wrong UDP checksums, so this machine drops them. Check the checksum offloading of the sending network card, and any device that rewrites packets on the way.`,
    evidence: [
      `${traffic.wrongChecksums} of ${traffic.received.total} packets from ${address} had a wrong checksum.`,
      `The kernel's UDP counter InCsumErrors rose by ${dropped} during the capture.`,
    ],
    commands: [there(nodeId, `ethtool --show-offload INTERFACE   # the interface that has ${address}`)],
  };
}

/** ARP requests are broadcast, so they show which network a node is plugged into even if nothing else passes. */
function wrongInterface({ address, device, traffic }: PeerLink, { host }: Evidence): Found | null {
  const heardOn = host.interfaces.filter(({ index }) => traffic?.arpInterfaces.includes(index ?? 0));
  if (device === undefined || heardOn.length === 0 || heardOn.includes(device)) return null;
  return {
    name: "interface-mismatch",
    text: (who) =>
      `The network of ${who} is connected to a different interface of this machine than the one that has this node's address for the link: cables, network cards or VLANs are swapped at one end.`,
    evidence: [
      `ARP packets from ${address} arrive on ${listed(heardOn.map(({ name }) => name))}, and not on ${device.name}.`,
    ],
    commands: [here("ip -brief address; ip -brief link   # on both nodes; compare with the cabling")],
  };
}

/** Determines which side does not answer the other, given that valid packets reach this machine. */
function oneWay(peer: PeerLink, evidence: Evidence, own: DaemonAnswers): Found | null {
  const { received, sent, closedPorts } = peer.traffic!;
  if (isReadable(evidence) === false) return null;
  if (sent.total === 0 && peer.probe?.isArpUnanswered === true)
    return {
      name: "one-way-link",
      text: (who) =>
        `Packets from ${who} arrive, but the sender does not answer ARP requests, so this node cannot send packets back. A wrong route combined with a strict rp_filter on the sender has this effect.`,
      evidence: [
        `${received.total} packets came from ${peer.address}, but this machine's neighbor entry for that address is incomplete.`,
      ],
      commands: [there(peer.nodeId, "corosync-doctor")],
    };
  if (peer.knet !== null && received.pings > 1 && sent.pongs === 0)
    return {
      name: "local-packet-drop",
      text: (who) =>
        `Packets from ${who} reach this machine, but this machine sends no replies. Check this machine's firewall and routes.`,
      evidence: [`${received.pings} pings came from ${peer.address}, and none was answered.`],
      commands: [
        here(
          `nft list ruleset; iptables-save; ip route get ${shellWord(peer.address)}; sysctl -a -r rp_filter`,
        ),
      ],
    };
  // Without knet's pings, only our daemon can tell that a node which is heard does not hear it.
  const isUnanswered =
    peer.knet === null ? own.excluded[peer.nodeId] === "oneWay" : sent.pings > 0 && received.pongs === 0;
  if (!isUnanswered) return null;
  const how = closedPorts.includes(peer.port) ? "are rejected" : "get no reply";
  return {
    name: "one-way-link",
    text: (who) =>
      `Packets from ${who} arrive, but the packets that this node sends back to UDP port ${peer.port} ${how}.`,
    evidence: [
      `${received.total} packets came from ${peer.address}, and ${sent.total} were sent to that address.`,
    ],
    commands: [there(peer.nodeId, "corosync-doctor")],
  };
}

/** Finds a report which shows that a silent node runs. */
function reachedByOthers({ nodeId }: PeerLink, daemon: DaemonAnswers): Found | null {
  const reporter = reportsOf(daemon).find((report) =>
    report.links.length > 0
      ? report.links.some((one) => one.nodeId === nodeId && one.connected && one.pongs > 0.5 * one.pings)
      : hasMember(report, nodeId) && !hasMember(report, daemon.nodeId),
  );
  if (reporter === undefined) return null;
  return {
    name: "path-broken",
    text: (who) => `No packets pass between this node and ${who}, although these nodes are running.`,
    evidence: [
      reporter.nodeId === daemon.nodeId
        ? `Node ${nodeId} answers on another link.`
        : `Node ${reporter.nodeId} can reach node ${nodeId}.`,
    ],
    commands: [there(nodeId, "corosync-doctor")],
  };
}

/** Reports that a node's machine refuses the cluster's port, and whether the node announced that it was leaving. */
function closedPort({ nodeId, address, port, probe, seen }: PeerLink, daemon: DaemonAnswers): Found | null {
  if (probe?.isPortClosed !== true) return null;
  const evidence = [`${address} reports that UDP port ${port} is closed.`];
  const version = seen?.configVersion ?? 0;
  const newest = Math.max(...daemon.nodes.map(({ configVersion }) => configVersion ?? 0));
  if (version > 0 && version < newest)
    evidence.push(`Node ${nodeId} last ran with config_version ${version}, and the cluster has ${newest}.`);
  const commands = [there(nodeId, "corosync-doctor")];
  const ring = daemon.rings?.findLast(({ left }) => left.some((one) => one.nodeId === nodeId));
  if (!seen?.isMember && ring?.left.some((one) => one.nodeId === nodeId && one.kind === "shutDown")) {
    const text = (who: string) => `${capitalized(who)} shut down cleanly ${duration(ring.agoMs)} ago.`;
    return { name: "clean-shutdown", text, evidence, commands };
  }
  const text = (who: string) =>
    `UDP port ${port} of ${who} is closed: nothing is listening on the port, or a firewall rejects the packets.`;
  return { name: "peer-daemon-absent", text, evidence, commands };
}

/** Merges the findings of several nodes and links into one cause if they have the same description. */
function mergeFindings(
  found: readonly PeerFinding[],
  peers: readonly PeerLink[],
  evidence: Evidence,
  settings: Settings,
): readonly Cause[] {
  const others = distinct(peers.map(({ nodeId }) => nodeId));
  // A node's fault is described by the first link that has it, which is named unless all links have the fault.
  const description = ({ name, peer }: PeerFinding, who: string) => {
    const same = found.filter((one) => one.name === name && one.peer.nodeId === peer.nodeId);
    const links = same.map((one) => one.peer.link);
    return `${links.length < settings.links.length ? `On link ${listed(links)}: ` : ""}${same[0]!.text(who)}`;
  };
  const groups = new Map<string, PeerFinding[]>();
  for (const one of found) {
    const key = description(one, "");
    groups.set(key, [...(groups.get(key) ?? []), one]);
  }
  return [...groups.values()].map((same): Cause => {
    const { name } = same[0]!;
    const nodeIds = distinct(same.map(({ peer }) => peer.nodeId));
    const isEverybody = nodeIds.length === others.length && others.length > 1;
    const hint =
      isEverybody && /-mismatch$|^one-way|^path/.test(name)
        ? " This applies to all other nodes, so the fault is probably on this node's side."
        : "";
    const commands = new Map(
      same.flatMap((one) => one.commands).map((command) => [`${command.node} ${command.line}`, command]),
    );
    return problem(
      name,
      `${description(same[0]!, nodeNames(evidence, nodeIds))}${hint}`,
      distinct(same.flatMap((one) => one.evidence)),
      ...commands.values(),
    );
  });
}

/** Finds pairs of other nodes that both answer this one, but do not reach each other. */
function linksOfOthers(evidence: Evidence, daemon: DaemonAnswers) {
  const causes = new Map<string, { readonly pair: readonly number[]; readonly cause: Cause }>();
  for (const { nodeId, links, excluded } of daemon.others) {
    const unheard =
      links.length > 0
        ? links.filter(isDown).map((one) => one.nodeId)
        : Object.keys(excluded)
            .filter((id) => excluded[id] !== "unlisted")
            .map(Number);
    for (const other of distinct(unheard)) {
      const pair = [nodeId, other].sort((a, b) => a - b);
      if (other === daemon.nodeId || reportOf(daemon, other) === null) continue;
      if (isUnstablePair(daemon, nodeId, other)) continue;
      const down = links.filter((one) => one.nodeId === other && isDown(one)).map(({ link }) => link);
      const where =
        down.length > 0 && down.length < links.filter((one) => one.nodeId === other).length
          ? ` on link ${listed(down)}`
          : "";
      // A fault on this node's own link to one of the two is reported with more evidence.
      const own = daemon.links.filter((one) => pair.includes(one.nodeId));
      if (own.some((one) => down.includes(one.link) && (isDown(one) || one.pongs < 0.9 * one.pings)))
        continue;
      causes.set(`${pair}`, {
        pair,
        cause: problem(
          "path-broken",
          `${capitalized(nodeNames(evidence, pair))} cannot reach each other${where}, although both are running and can reach this node.`,
          [`${capitalized(nodeName(evidence, nodeId))} reports that it gets no answer from node ${other}.`],
          ...pair.map((id) => onNode(evidence, id, "corosync-doctor")),
        ),
      });
    }
  }
  return [...causes.values()];
}
