import { type Cause, type CauseName, type Command, here, there } from "./cause.ts";
import type { Evidence, PacketKind, Settings } from "./evidence.ts";
import { isBroken, type PeerLink, peerLinks } from "./peer-link.ts";

/** The number of unanswered pings that counts as packet loss. One or two may just be late. */
const LOST_MIN = 3;
const LOSS_MIN = 0.2;

/** A finding about a link that does not work. */
interface Found {
  readonly name: CauseName;
  readonly peer: PeerLink;
  /** The description of the fault, with `WHO` as a placeholder for the nodes' names. */
  readonly text: string;
  readonly evidence: readonly string[];
  readonly commands: readonly Command[];
}

/** Finds the reasons why configured nodes, or some of their links, are missing. */
export function causesBetweenNodes(evidence: Evidence): readonly Cause[] {
  const { file, daemon } = evidence;
  if (file.settings === null || daemon.state !== "answers") return [];
  const peers = peerLinks(evidence);
  const broken = peers.filter(isBroken);
  const found = broken.map((peer) => whyBroken(peer, evidence, file.settings!));
  return [
    ...mergeFindings(found, peers, file.settings),
    ...unlistedNodes(evidence, file.settings),
    ...duplicateAddresses(peers),
    ...slowOrLossy(evidence, peers, broken),
  ];
}

/** Explains a broken link, trying the most conclusive evidence first. */
function whyBroken(peer: PeerLink, evidence: Evidence, settings: Settings): Found {
  const heard = (peer.traffic?.received.total ?? 0) > 0;
  return (
    addressMismatch(peer, evidence) ??
    (heard ? (settingsMismatch(peer, settings) ?? oneWay(peer, settings)) : whySilent(peer, evidence))
  );
}

/** Detects packets with the peer's node id that come from an address outside the nodelist. */
function addressMismatch(peer: PeerLink, { traffic, file }: Evidence): Found | null {
  const listed = file.settings!.links.flatMap(({ members }) => members.map(({ address }) => address));
  const other = Object.entries(traffic?.peers ?? {}).find(
    ([address, { received }]) => !listed.includes(address) && received.nodeIds.includes(peer.nodeId),
  );
  if (other === undefined) return null;
  return {
    name: "address-mismatch",
    peer,
    text: `Packets from WHO come from ${other[0]}, but the local nodelist has ${peer.address}.`,
    evidence: [`${other[1].received.total} packets with node id ${peer.nodeId} came from ${other[0]}.`],
    commands: [here(`editor ${file.path}   # ring${peer.link}_addr of node ${peer.nodeId}`)],
  };
}

/** Detects packets that arrive but that the daemon cannot use, because the peer's settings differ. */
function settingsMismatch(peer: PeerLink, settings: Settings): Found | null {
  const { total, kinds, ports, nodeIds } = peer.traffic!.received;
  const expected = settings.transport === "knet" ? "knet" : "totem";
  const localCrypto = settings.hash === "none" ? "none" : `${settings.cipher}/${settings.hash}`;
  const came = `${total} packets came from ${peer.address}`;
  const compare = (keys: string) => [there(peer.nodeId, `grep -E '${keys}' /etc/corosync/corosync.conf`)];
  const found = (name: CauseName, text: string, seen: string, commands: readonly Command[]): Found => {
    return { name, peer, text, evidence: [seen], commands };
  };
  if (kinds.some((kind) => isAsConfigured(kind, expected))) {
    if (!ports.includes(peer.port))
      return found(
        "port-mismatch",
        `Packets from WHO arrive on UDP port ${ports.join(", ")}, but this node uses port ${peer.port}.`,
        `${came} to port ${ports.join(", ")}.`,
        compare("mcastport"),
      );
    if (nodeIds.length > 0 && !nodeIds.includes(peer.nodeId))
      return found(
        "node-id-mismatch",
        `The machine at ${peer.address} uses node id ${nodeIds.join(", ")}, but the local nodelist has ${peer.nodeId}.`,
        `${came} with that node id.`,
        compare("nodeid|ring._addr"),
      );
    return null;
  }
  const decoded = kinds.find(({ protocol }) => protocol !== "unknown");
  if (decoded !== undefined && decoded.protocol !== expected)
    return found(
      "transport-mismatch",
      `The transport of WHO is ${decoded.protocol === "knet" ? "knet" : "udpu or udp"}, but this node uses ${settings.transport}.`,
      `${came} in the ${decoded.protocol === "knet" ? "knet" : "udpu"} format.`,
      compare("transport"),
    );
  if (decoded !== undefined)
    return found(
      "crypto-mismatch",
      `The crypto_cipher and crypto_hash of WHO are ${decoded.crypto}, but this node uses ${localCrypto}.`,
      `${came} and can be decoded with those settings.`,
      compare("crypto|secauth"),
    );
  if (settings.hash === "none")
    return found(
      "crypto-mismatch",
      "Packets from WHO are encrypted, but this node does not use encryption.",
      `${came}, and none could be decoded.`,
      compare("crypto|secauth"),
    );
  return found(
    "key-mismatch",
    "The authkey of WHO differs from this node's.",
    `${came}, and none could be authenticated with this node's key, using any cipher and hash.`,
    [
      there(peer.nodeId, "sha256sum /etc/corosync/authkey   # must be the same on all nodes"),
      here("sha256sum /etc/corosync/authkey"),
    ],
  );
}

function isAsConfigured({ protocol, crypto }: PacketKind, expected: string): boolean {
  return protocol === expected && crypto === "as-configured";
}

/** Determines which side does not hear the other, given that valid packets reach this machine. */
function oneWay(peer: PeerLink, { transport }: Settings): Found {
  const { received, sent } = peer.traffic!;
  const common = { peer, commands: [there(peer.nodeId, "corosync-doctor")] };
  if (transport === "knet" && received.pings > 0 && sent.pongs === 0)
    return {
      ...common,
      name: "local-packet-drop",
      text: `Packets from WHO reach this machine, but not its daemon: a local packet filter drops UDP port ${peer.port}.`,
      evidence: [`${received.pings} pings came from ${peer.address}, and none was answered.`],
      commands: [here("nft list ruleset; iptables-save")],
    };
  if (transport !== "knet" || received.pongs === 0)
    return {
      ...common,
      name: "one-way-link",
      text: `Packets from WHO arrive, but this node's packets get no reply. Check that UDP port ${peer.port} is open there.`,
      evidence: [
        transport === "knet"
          ? `${received.pings} pings came from ${peer.address}, but none of this node's ${sent.pings} pings was answered.`
          : `${received.total} packets came from ${peer.address}, but it is not in this node's ring.`,
      ],
    };
  return {
    ...common,
    name: "rejoining",
    text: "Traffic with WHO flows in both directions, but rejoining has not finished. Try again in a few seconds.",
    evidence: [`${received.total} packets came from ${peer.address}, including replies to pings.`],
  };
}

function whySilent(peer: PeerLink, { traffic, log }: Evidence): Found {
  const { nodeId, address, port, probe } = peer;
  const nothing =
    traffic === null ? [] : [`No packet came from ${address} in ${traffic.listenedMs / 1000} s.`];
  const found = (name: CauseName, text: string, seen: string, line: string): Found => {
    return { name, peer, text, evidence: [...nothing, seen], commands: [there(nodeId, line)] };
  };
  if (probe?.isPortClosed === true || peer.traffic?.closedPorts.includes(port) === true) {
    const seen = `${address} reports that UDP port ${port} is closed.`;
    const isClean = peer.seen?.votes?.state === "leaving" || log?.departures[nodeId] === "clean";
    return isClean
      ? found("clean-shutdown", "The daemon on WHO was shut down cleanly.", seen, "systemctl start corosync")
      : found("peer-daemon-absent", "No daemon is running on WHO.", seen, "systemctl start corosync");
  }
  if (probe?.host === "answers")
    return found(
      "peer-silent",
      "No cluster packets arrive from WHO, although the host is up. A firewall may drop them, the daemon may be hung, or its nodelist may lack this node's address.",
      `${address} responds on other ports.`,
      "corosync-doctor",
    );
  return found(
    "host-unreachable",
    "Cannot reach WHO: the host or the network is down.",
    `${address} does not respond on any probed port.`,
    "corosync-doctor",
  );
}

/** Merges the findings of several nodes and links into one cause if they have the same description. */
function mergeFindings(
  found: readonly Found[],
  peers: readonly PeerLink[],
  settings: Settings,
): readonly Cause[] {
  const others = new Set(peers.map(({ nodeId }) => nodeId));
  const isCutOff =
    others.size > 1 &&
    [...others].every((id) =>
      found.some(({ name, peer }) => name === "host-unreachable" && peer.nodeId === id),
    );
  const groups = new Map<string, Found[]>();
  for (const one of found) {
    const key = isCutOff && one.name === "host-unreachable" ? "partition" : description(one, found, settings);
    groups.set(key, [...(groups.get(key) ?? []), one]);
  }
  return [...groups].map(([text, same]): Cause => {
    const { name } = same[0]!;
    const nodeIds = [...new Set(same.map(({ peer }) => peer.nodeId))];
    const evidence = same.flatMap((one) => one.evidence);
    const isHarmless = name === "rejoining" && same.every(({ peer }) => peer.isMember);
    const severity = name === "clean-shutdown" || isHarmless ? "advice" : "problem";
    const isEverybody = nodeIds.length === others.size && others.size > 1;
    if (name === "host-unreachable" && isCutOff)
      return {
        ...{ name: "partition", severity, evidence },
        text: "None of the other nodes can be reached: this node is cut off from the network.",
        commands: [here("ip -statistics link; ip route")],
      };
    const who = nodeIds
      .map((id) => nodeName(same.find(({ peer }) => peer.nodeId === id)!.peer))
      .join(" and ");
    const hint =
      isEverybody && name.endsWith("-mismatch")
        ? " This applies to all other nodes, so the mistake is probably on this node."
        : "";
    const commands = same.flatMap((one) => one.commands);
    return {
      ...{ name, severity, evidence },
      text: `${text.replace("WHO", who)}${hint}`,
      commands: commands.filter(
        ({ node, line }, index) =>
          commands.findIndex((one) => one.node === node && one.line === line) === index,
      ),
    };
  });
}

/** Describes a node's fault by the first link that has it, and names that link unless all links have the fault. */
function description({ name, peer }: Found, found: readonly Found[], { links }: Settings): string {
  const ofNode = found.filter((one) => one.name === name && one.peer.nodeId === peer.nodeId);
  const first = ofNode[0]!;
  return ofNode.length < links.length
    ? first.text.replace("WHO", `WHO on link ${first.peer.link}`)
    : first.text;
}

function nodeName({ nodeId, name }: PeerLink): string {
  return name === "" ? `node ${nodeId}` : `node ${nodeId} (${name})`;
}

/** Finds nodes that have the key but are not in this node's nodelist. */
function unlistedNodes({ traffic, file }: Evidence, { links }: Settings): readonly Cause[] {
  const listed = new Set(links.flatMap(({ members }) => members.map(({ nodeId }) => nodeId)));
  const addresses = links.flatMap(({ members }) => members.map(({ address }) => address));
  const found = new Map<number, string>();
  for (const [address, { received }] of Object.entries(traffic?.peers ?? {})) {
    if (addresses.includes(address) || !received.kinds.some(({ crypto }) => crypto === "as-configured"))
      continue;
    for (const nodeId of received.nodeIds) if (!listed.has(nodeId)) found.set(nodeId, address);
  }
  return [...found].map(([nodeId, address]) => ({
    name: "unlisted-node",
    severity: "problem",
    text: `Node ${nodeId} at ${address} is trying to join, but is not in the local nodelist.`,
    evidence: ["Its packets match this cluster's encryption settings."],
    commands: [here(`editor ${file.path}   # add the node on all nodes, then: corosync-cfgtool -R`)],
  }));
}

function duplicateAddresses(peers: readonly PeerLink[]): readonly Cause[] {
  return peers
    .filter(({ traffic }) => (traffic?.senders.length ?? 0) > 1)
    .map((peer) => ({
      name: "duplicate-address",
      severity: "problem",
      text: `Two machines have the address ${peer.address} of ${nodeName(peer)}.`,
      evidence: [`Its packets came from the hardware addresses ${peer.traffic!.senders.join(" and ")}.`],
      commands: [here(`arping -D -c 3 ${peer.address}`)],
    }));
}

/** Finds links that work but are slow or lose packets. */
function slowOrLossy(
  { daemon, file }: Evidence,
  peers: readonly PeerLink[],
  broken: readonly PeerLink[],
): readonly Cause[] {
  if (daemon.state !== "answers") return [];
  const causes: Cause[] = [];
  const add = (name: CauseName, text: string, seen: string, line: string) =>
    causes.push({ name, severity: "problem", text, evidence: [seen], commands: [here(line)] });
  // Count a node's links together, because a capture of a few seconds has few pings per link.
  for (const nodeId of new Set(peers.map((peer) => peer.nodeId))) {
    const answering = peers.filter(
      (peer) => peer.nodeId === nodeId && (peer.traffic?.received.pongs ?? 0) > 0,
    );
    const pings = answering.reduce((sum, { traffic }) => sum + traffic!.sent.pings, 0);
    const pongs = answering.reduce((sum, { traffic }) => sum + traffic!.received.pongs, 0);
    if (pings - pongs < LOST_MIN || (pings - pongs) / pings < LOSS_MIN) continue;
    add(
      "packet-loss",
      `Packets are lost between this node and ${nodeName(answering[0]!)}.`,
      `${pongs} of ${pings} pings were answered.`,
      `ping -c 100 -i 0.05 ${answering[0]!.address}; ip -statistics link`,
    );
  }
  for (const peer of peers) {
    const { link, address, probe } = peer;
    const on = `to ${nodeName(peer)} on link ${link}`;
    if (broken.includes(peer)) continue;
    if (probe?.largePackets === false)
      add(
        "large-packets",
        `The path ${on} drops packets as large as the interface's MTU.`,
        "Small packets are answered, but large ones are not.",
        `ping -M do -s 1472 ${address}   # then set the same MTU on all interfaces and switches`,
      );
    const latencyMs = peer.seen?.links[link]?.latencyMs ?? 0;
    if (latencyMs * daemon.nodes.length > daemon.tokenMs)
      add(
        "latency",
        `The latency ${on} is too high for the token timeout of ${daemon.tokenMs} ms.`,
        `The latency is ${Math.round(latencyMs)} ms, and the token must visit ${daemon.nodes.length} nodes.`,
        `editor ${file.path}   # raise totem.token on all nodes, then: corosync-cfgtool -R`,
      );
  }
  return causes;
}
