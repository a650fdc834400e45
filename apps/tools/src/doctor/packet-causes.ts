import { isIPv6 } from "node:net";
import { shellWord } from "@corosync/support";
import {
  advice,
  type Cause,
  type CauseName,
  type Command,
  editFile,
  here,
  onNode,
  problem,
  there,
} from "./cause.ts";
import type { DaemonAnswers, Evidence, NodeReport, Packets, Settings } from "./evidence.ts";
import { hasMember, isBroken, type PeerLink, peerLinks, reportOf, reportsOf } from "./peer-link.ts";
import { capitalized, nodeName } from "./wording.ts";

/** How knet and udpu refuse a packet that has another key, or was damaged on its way. */
const NOT_AUTHENTIC = /Unable to decrypt|invalid digest/;

/** A finding about a link that does not work. */
export interface Found {
  readonly name: CauseName;
  /** Describes the fault of the nodes that `who` names. */
  readonly text: (who: string) => string;
  readonly evidence: readonly string[];
  readonly commands: readonly Command[];
}

/**
 * Whether the key, cipher and hash on disk open the daemon's own packets. If they do not, the doctor cannot judge the
 * encryption of other packets. Returns null if the doctor has no key or no packet.
 */
export function isReadable({ traffic }: Evidence): boolean | null {
  const sent = Object.values(traffic?.peers ?? {}).flatMap((peer) => peer.sent.kinds);
  return traffic?.hasKey !== true || sent.length === 0
    ? null
    : sent.some(({ crypto }) => crypto === "as-configured");
}

/** Finds out from the packets of a node, as captured or as the daemon refuses them, why a link does not work. */
export function mismatchInPackets(peer: PeerLink, evidence: Evidence, settings: Settings): Found | null {
  const canRead = evidence.traffic?.hasKey === true && isReadable(evidence) !== false;
  const isHeard = (peer.traffic?.received.total ?? 0) > 0;
  const found =
    corosync2(peer) ??
    rewrittenSource(peer) ??
    (isHeard && canRead ? otherSettings(peer, settings) : null) ??
    (isHeard ? null : otherAddress(peer, evidence, settings)) ??
    refusal(peer, evidence);
  const { daemon } = evidence;
  const hasSameKey = daemon.state === "answers" && accepts(daemon, daemon, peer.nodeId);
  return found?.name === "key-mismatch" && hasSameKey ? null : found;
}

/** Whether a node has accepted packets of another during the measurement, so that their keys cannot differ. */
function accepts(daemon: DaemonAnswers, report: NodeReport, senderId: number): boolean {
  const isInWorkingRing = (nodeId: number) =>
    hasMember(daemon, nodeId) && Boolean(daemon.messages?.delivered);
  return (
    report.links.some(({ nodeId, pongs }) => nodeId === senderId && pongs > 0) ||
    [report.nodeId, senderId].every((id) => reportOf(daemon, id) !== null || isInWorkingRing(id))
  );
}

function corosync2({ nodeId, address, traffic }: PeerLink): Found | null {
  if (!traffic?.received.kinds.some(({ protocol }) => protocol === "corosync2")) return null;
  return {
    name: "corosync-2",
    text: (who) =>
      `Corosync 2 runs on ${who}, and cannot share a ring with this node. Such a cluster cannot be migrated one node at a time: leave the other nodes running, and see "Corosync 2" in the migration guide.`,
    evidence: [`Packets from ${address} have the message header of Corosync 2.`],
    commands: [there(nodeId, "corosync -v")],
  };
}

function rewrittenSource({ traffic, localAddress, address }: PeerLink): Found | null {
  const sources = traffic?.sent.localAddresses ?? [];
  if (localAddress === null || sources.length === 0 || sources.includes(localAddress)) return null;
  return {
    name: "address-rewritten",
    text: (who) =>
      `Packets to ${who} leave this machine from ${sources[0]} instead of ${localAddress}: a NAT rule rewrites the source address, so the receiver rejects the packets.`,
    evidence: [
      `${traffic!.sent.total} packets to ${address} had a source address other than ${localAddress}.`,
    ],
    commands: [here("nft list ruleset | grep -e snat -e masquerade; iptables-save -t nat")],
  };
}

/**
 * Returns the unlisted addresses that send to this node. Other clusters on this machine may use the same port.
 * @param isKeyEnough whether to include packets for the machine's other addresses if they have the cluster's key
 */
function strangersOf({ traffic }: Evidence, { links, hash }: Settings, isKeyEnough = false) {
  const hasKey = ({ kinds }: Packets) =>
    hash !== "none" && kinds.some(({ crypto }) => crypto === "as-configured");
  return Object.entries(traffic?.peers ?? {}).filter(
    ([address, { received }]) =>
      (links.some(({ localAddress }) => received.localAddresses.includes(localAddress ?? "")) ||
        (isKeyEnough && hasKey(received))) &&
      !links.some(({ members }) => members.some((one) => one.address === address)),
  );
}

/** Detects packets with the peer's node id that come from an address that the nodelist does not give it. */
function otherAddress(peer: PeerLink, evidence: Evidence, settings: Settings): Found | null {
  const other = strangersOf(evidence, settings, true).find(
    ([, { received }]) =>
      received.nodeIds.includes(peer.nodeId) &&
      (received.links.length === 0 || received.links.includes(peer.link)),
  );
  if (other === undefined) return null;
  const written = evidence.file?.links?.find(({ link }) => link === peer.link)?.members;
  const isInFile = written?.some(({ nodeId, address }) => nodeId === peer.nodeId && address === other[0]);
  const why = isInFile
    ? "corosync.conf has the new address, but the daemon is still using the old address."
    : isIPv6(other[0]) === isIPv6(peer.address)
      ? "The nodelists or host names differ, or NAT rewrites the address."
      : "One address is IPv4 and the other is IPv6: the host names resolve differently, or the nodelists or totem.ip_version differ.";
  const steps = `stop node ${peer.nodeId}; on the other nodes, remove node ${peer.nodeId} and reload, then add it again and reload; start node ${peer.nodeId}`;
  return {
    name: "address-mismatch",
    text: (who) => `Packets from ${who} come from ${other[0]}, but this node expects ${peer.address}. ${why}`,
    evidence: [`${other[1].received.total} packets with node id ${peer.nodeId} came from ${other[0]}.`],
    commands: isInFile ? editFile(evidence, steps) : [],
  };
}

/** Detects packets that arrive but that the daemon cannot use, because the peer's settings differ. */
function otherSettings(peer: PeerLink, settings: Settings): Found | null {
  const { total, kinds, ports, nodeIds, links, localAddresses } = peer.traffic!.received;
  const expected = settings.transport === "knet" ? "knet" : "totem";
  const localCrypto = settings.hash === "none" ? "none" : `${settings.cipher}/${settings.hash}`;
  const found = (name: CauseName, text: Found["text"], seen: string, keys: string): Found => {
    const command = there(peer.nodeId, `grep -E ${shellWord(keys)} /etc/corosync/corosync.conf`);
    const evidence = [`${total} packets came from ${peer.address}${seen}.`];
    return { name, text, evidence, commands: [command] };
  };
  if (kinds.some(({ protocol, crypto }) => protocol === expected && crypto === "as-configured")) {
    if (links.length > 0 && !links.includes(peer.link))
      return found(
        "link-mismatch",
        (who) =>
          `The links of ${who} are numbered differently: the ringN_addr entries are swapped or shifted compared with this node's nodelist.`,
        `, which is on link ${peer.link} in this node's nodelist. The packets are marked as belonging to link ${links[0]}`,
        "ring._addr",
      );
    if (!ports.includes(peer.port))
      return found(
        "port-mismatch",
        (who) =>
          `Packets from ${who} arrive on UDP port ${ports.join(", ")}, but this node uses port ${peer.port}.`,
        ` to port ${ports.join(", ")}`,
        "mcastport",
      );
    if (nodeIds.length > 0 && !nodeIds.includes(peer.nodeId)) {
      const isTaken = nodeIds[0] === settings.nodeId;
      return found(
        isTaken ? "duplicate-node-id" : "node-id-mismatch",
        () =>
          `The machine at ${peer.address} uses node id ${nodeIds.join(", ")}${isTaken ? ", as this node does" : ""}, but this node's nodelist gives that machine node id ${peer.nodeId}.`,
        ` with node id ${nodeIds.join(", ")}`,
        "nodeid|ring._addr",
      );
    }
    if (
      settings.transport !== "udp" &&
      peer.localAddress !== null &&
      !localAddresses.includes(peer.localAddress)
    )
      return found(
        "address-mismatch",
        (who) =>
          `Packets from ${who} are addressed to ${localAddresses[0]}, but this node listens on ${peer.localAddress}. The nodelists or host names differ.`,
        ` to ${localAddresses[0]}`,
        "ring._addr",
      );
    return null;
  }
  const decoded = kinds.find(({ protocol }) => protocol !== "unknown");
  if (decoded !== undefined && decoded.protocol !== expected)
    return found(
      "transport-mismatch",
      (who) =>
        `The transport of ${who} is ${decoded.protocol === "knet" ? "knet" : "udpu or udp"}, but this node uses ${settings.transport}.`,
      ` in the ${decoded.protocol === "knet" ? "knet" : "udpu"} format`,
      "transport",
    );
  if (decoded !== undefined)
    return found(
      "crypto-mismatch",
      (who) =>
        `The crypto_cipher and crypto_hash of ${who} are ${decoded.crypto}, but this node uses ${localCrypto}.`,
      ` and can be decoded with crypto_cipher and crypto_hash set to ${decoded.crypto}`,
      "crypto|secauth",
    );
  if (settings.hash === "none")
    return found(
      "crypto-mismatch",
      (who) =>
        `Packets from ${who} are encrypted, but this node does not use encryption. The transport may differ too, or the sender may run Corosync 2 or 3.2, which encrypt by default.`,
      ", and none could be decoded",
      "crypto|secauth|transport",
    );
  return {
    ...found(
      "key-mismatch",
      (who) => `The authkey of ${who} differs from this node's.`,
      ", and none could be authenticated with this node's key, using any cipher and hash",
      "",
    ),
    commands: compareKeys(peer),
  };
}

function compareKeys({ nodeId }: PeerLink): readonly Command[] {
  return [
    there(nodeId, "sha256sum /etc/corosync/authkey   # must be the same on all nodes"),
    here("sha256sum /etc/corosync/authkey"),
  ];
}

/** Passes on why our daemon refuses the packets of a node. */
function refusal(peer: PeerLink, { daemon, file }: Evidence): Found | null {
  if (daemon.state !== "answers") return null;
  const senders = [peer.address, `${peer.address}:${peer.port}`, `node ${peer.nodeId}`];
  const { from, reason } = daemon.refusals.find((one) => senders.includes(one.from)) ?? {};
  if (reason === undefined) return null;
  const evidence = [`This node gives the following reason for refusing the packets from ${from}: ${reason}`];
  if (NOT_AUTHENTIC.test(reason))
    return {
      name: "key-mismatch",
      text: (who) =>
        `The ${file === null ? "secret" : "authkey, cipher or hash"} of ${who} differs from the one that this node is using.`,
      evidence,
      commands: file === null ? [] : compareKeys(peer),
    };
  return {
    name: "packets-refused",
    text: (who) => `This node is refusing the packets of ${who}: ${reason}.`,
    evidence,
    commands: [there(peer.nodeId, "corosync-doctor")],
  };
}

/** Finds machines outside the nodelist that send to the cluster's ports, and packets of members that are refused. */
export function causesInOtherPackets(evidence: Evidence, settings: Settings): readonly Cause[] {
  const { links, nodeId: self } = settings;
  const { daemon } = evidence;
  const members = links.flatMap((one) => one.members);
  const peers = peerLinks(evidence);
  const causes = new Map<string, Cause>();
  const strangers = strangersOf(evidence, settings);
  const nodes = daemon.state === "answers" ? daemon.nodes : [];
  for (const [address, { received }] of strangers) {
    const [nodeId] = received.nodeIds;
    // The address may well be the one that the node's host name should resolve to.
    if (nodes.some((node) => node.nodeId === nodeId && node.addresses.some(({ used }) => used === null)))
      continue;
    const seen = [`${received.total} packets came from ${address}.`];
    if (nodeId === undefined || !received.kinds.some(({ crypto }) => crypto === "as-configured"))
      causes.set(
        address,
        advice(
          "foreign-packets",
          `${address} is sending packets to the cluster's port, but is not in the nodelist and does not use the cluster's key.`,
          [
            ...seen,
            "The sender may be a node of another cluster, or a former node of this cluster. This node drops these packets.",
          ],
        ),
      );
    else if (nodeId !== self && !members.some((one) => one.nodeId === nodeId))
      causes.set(
        `node ${nodeId}`,
        problem(
          "unlisted-node",
          `Node ${nodeId} at ${address} is trying to join, but is not in the nodelist that this node is using.`,
          [
            ...seen,
            "The packets match this cluster's encryption settings. The sender is either a new node, or a node that was removed and is still running.",
          ],
        ),
      );
    // If a link to that node is broken, the packets are the node's own.
    else if (
      !peers.some((peer) => peer.nodeId === nodeId && isBroken(peer)) &&
      received.links.every((link) => links.some((one) => one.link === link))
    )
      causes.set(
        `node ${nodeId}`,
        problem(
          "duplicate-node-id",
          `The machine at ${address} has the cluster's key and uses the node id of ${nodeName(evidence, nodeId)}, so it may be a clone of that node.`,
          seen,
        ),
      );
  }
  if (daemon.state !== "answers") return [...causes.values()];
  for (const report of reportsOf(daemon))
    for (const { from, reason, agoMs } of report.refusals) {
      const { nodeId } = report;
      const senderId = members.find(({ address, port }) =>
        [address, `${address}:${port}`].includes(from),
      )?.nodeId;
      if (senderId !== undefined && NOT_AUTHENTIC.test(reason) && accepts(daemon, report, senderId)) {
        // Before it joined, the node may really have had another key.
        const hasJoinedSince = report.rings?.some(
          (ring) => ring.agoMs < agoMs && ring.joined.includes(senderId),
        );
        if (!hasJoinedSince && !causes.has(from))
          causes.set(from, damagedPackets(evidence, nodeId, senderId, from));
        continue;
      }
      const isMember = from.startsWith("node ") || members.some(({ address }) => address === from);
      const isExplained =
        strangers.some(([address]) => address === from) ||
        peers.some((peer) => isBroken(peer) && [peer.address, `node ${peer.nodeId}`].includes(from));
      if (isExplained || causes.has(from)) continue;
      const text = `${capitalized(nodeName(evidence, nodeId))} is refusing the packets from ${from}: ${reason}.`;
      causes.set(from, isMember ? problem("packets-refused", text, []) : advice("foreign-packets", text, []));
    }
  return [...causes.values()];
}

function damagedPackets(evidence: Evidence, receiverId: number, senderId: number, address: string): Cause {
  return problem(
    "damaged-packets",
    `Some packets from ${nodeName(evidence, senderId)} reach ${nodeName(evidence, receiverId)} damaged: check the network cards, their offloading, and the switches between them.`,
    [
      `Some packets from ${address} fail authentication. Other packets from the same node pass authentication, so both nodes have the same key.`,
    ],
    ...[senderId, receiverId].map((id) => onNode(evidence, id, "ip -statistics -statistics link")),
  );
}
