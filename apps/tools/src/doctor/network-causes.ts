import { isIPv4 } from "node:net";
import { dirname } from "node:path";
import { isLoopback } from "@corosync/config/internal";
import { shellOperand, shellWord } from "@corosync/support";
import { advice, type Cause, copyFromOtherNode, editor, here, problem } from "./cause.ts";
import type { Evidence, FileFinding, HostInterface } from "./evidence.ts";
import { isSuspect, type PeerLink, peerLinks } from "./peer-link.ts";
import { distinct, nodeNames } from "./wording.ts";

/** Finds faults in this machine's addresses, interfaces and routes. */
export function causesInOwnNetwork(evidence: Evidence): readonly Cause[] {
  const groups = new Map<string, { fault: RouteFault; peers: PeerLink[] }>();
  for (const peer of peerLinks(evidence)) {
    const fault = routeFault(peer, evidence) ?? stalledInterface(peer);
    if (fault === null) continue;
    const key = `${peer.link} ${isSuspect(peer)} ${fault("", peer).text}`;
    groups.set(key, { fault, peers: [...(groups.get(key)?.peers ?? []), peer] });
  }
  const inRoutes = [...groups.values()].map(({ fault, peers }) => {
    const nodeIds = distinct(peers.map(({ nodeId }) => nodeId));
    return fault(nodeNames(evidence, nodeIds), peers[0]!);
  });
  const misnamed = evidence.file?.findings.find(isAboutHostName);
  const inAddresses = addressCauses(evidence);
  // The addresses that this machine seems to lack are then those of another node, which may be using them.
  if (misnamed !== undefined && inAddresses.length > 0)
    return [problem("wrong-host-name", `${misnamed.text}.`, [misnamed.reason])];
  return [...inAddresses, ...inRoutes, ...loopbackOnly(evidence)];
}

function isAboutHostName({ text }: FileFinding): boolean {
  return /^The host name \S+ selects node/.test(text);
}

/** Whether this node is the only one of its nodelist and has only loopback addresses, as in the packages' example file. */
export function isAloneOnLoopback({ settings }: Evidence): boolean {
  const links = settings?.links ?? [];
  return (
    links.length > 0 &&
    links.every(({ members, localAddress }) => members.length === 1 && isLoopback(localAddress))
  );
}

function loopbackOnly(evidence: Evidence): readonly Cause[] {
  const { file, settings } = evidence;
  if (file === null || !isAloneOnLoopback(evidence)) return [];
  return [
    advice(
      "loopback-only",
      `No other machine can join this node, because it is the only node in its nodelist and has the loopback address ${settings?.links[0]?.localAddress}.`,
      ["The example corosync.conf of a newly installed package configures such a single node."],
      here(
        `${copyFromOtherNode("-p ", [file.path, "/etc/corosync/authkey"], dirname(file.path))} && systemctl restart corosync   # if a cluster lists this host`,
      ),
      here("man 8 corosync-cluster   # otherwise, to create a new cluster"),
    ),
  ];
}

/** Whether a link cannot work because of an interface at one of its ends or a route here, which is reported as such. */
export function hasKnownNetworkFault(evidence: Evidence, peer: PeerLink): boolean {
  return (
    addressCauses(evidence, peer.link).length > 0 ||
    routeFault(peer, evidence) !== null ||
    stalledInterface(peer) !== null ||
    peer.report?.interfaces.some((one) => one.link === peer.link && one.name === null) === true
  );
}

/** In a routed mesh several interfaces may have the same address. */
function interfacesWith({ host }: Evidence, address: string | null): readonly HostInterface[] {
  return host.interfaces.filter(({ addresses }) => address !== null && addresses.includes(address));
}

/** Finds faults in this node's addresses, on all links or on one. */
function addressCauses(evidence: Evidence, onlyLink?: number): readonly Cause[] {
  const { host, settings } = evidence;
  if (settings === null) return [];
  const links = settings.links.filter(({ link }) => link === (onlyLink ?? link));
  return links.flatMap(({ link, localAddress, members }): Cause | Cause[] => {
    if (localAddress === null || members.length < 2) return [];
    // A cluster on one machine may use any loopback address, even one that no interface lists.
    if (members.every(({ address }) => isLoopback(address))) return [];
    if (isLoopback(localAddress))
      return problem(
        "loopback-address",
        `On link ${link} this node has the address ${localAddress}, which no other machine can reach.`,
        [
          "This node's host name in the nodelist resolves to a loopback address. Check /etc/hosts: Debian maps the host name to 127.0.1.1.",
        ],
        here(`getent ahosts "$(uname -n)"; ${editor(evidence)} /etc/hosts`),
      );
    const found = interfacesWith(evidence, localAddress);
    if (found.some(({ state }) => state === "up")) return [];
    if (found[0] !== undefined)
      return interfaceFault(
        found[0],
        `The interface has this node's address on link ${link}, ${localAddress}.`,
      );
    if (host.addressesOfUnknownInterface.includes(localAddress))
      return problem(
        "interface-down",
        `The interface that has this node's address on link ${link}, ${localAddress}, is disabled or has no carrier.`,
        host.interfaces.filter(({ state }) => state !== "up").map(interfaceLine),
        here("ip address"),
      );
    const hint = host.interfaces.some(({ state }) => state === "no-carrier")
      ? " A network manager may remove the addresses of an interface that has no carrier."
      : "";
    return problem(
      "address-missing",
      `No interface of this machine has the address ${localAddress} that the configuration gives this node on link ${link}.${hint}`,
      host.interfaces.map(interfaceLine),
      here("ip address"),
    );
  });
}

function interfaceLine({ name, state, addresses }: HostInterface): string {
  const fault = { up: "", "no-carrier": " (no carrier)", disabled: " (disabled)" }[state];
  return `${name}${fault}: ${addresses.join(", ") || "no address"}`;
}

/** @param role a sentence that says what the cluster needs the interface for */
function interfaceFault({ name, state }: HostInterface, role: string): Cause {
  if (state === "disabled")
    return problem(
      "interface-down",
      `Interface ${name} is disabled. ${role}`,
      [`"ip link" does not show the flag UP for ${name}.`],
      here(`ip link set ${shellWord(name)} up`),
    );
  return problem(
    "no-carrier",
    `Interface ${name} has no carrier: check its cable, the switch port, or the host at the other end. ${role}`,
    [`${name} is enabled, but "ip link" shows NO-CARRIER.`],
    here(`ip link show ${shellWord(name)}; ethtool ${shellWord(name)}`),
  );
}

/** Makes the cause for the nodes that share a fault. Its commands use the first of them as an example. */
type RouteFault = (who: string, example: PeerLink) => Cause;

/** Packets also wait for a machine that is down, but then the interface still sends ARP requests. */
function stalledInterface(peer: PeerLink): RouteFault | null {
  const { device, link } = peer;
  if (!isSuspect(peer) || device?.state !== "up" || !device.stuckBytes) return null;
  const { name, stuckBytes } = device;
  return (who) =>
    problem(
      "interface-stalled",
      `Interface ${name} of this machine has stopped sending: check the network card, its driver, its queueing discipline and the switch's flow control. Packets to ${who} on link ${link} are waiting to be sent through this interface.`,
      [
        `Interface ${name} sent no packet during the measurement, while ${stuckBytes} bytes were waiting in the send queues of its sockets.`,
      ],
      here(
        `tc -statistics qdisc show dev ${shellWord(name)}; ethtool --statistics ${shellWord(name)}; journalctl -k | grep ${shellOperand(name)}`,
      ),
    );
}

/** Compares the interface by which packets to a node really leave with the one that has this node's address. */
function routeFault(peer: PeerLink, evidence: Evidence): RouteFault | null {
  const { route, link, localAddress } = peer;
  const owners = interfacesWith(evidence, localAddress);
  const intended = owners.find(({ state }) => state === "up");
  // Otherwise the fault is that of the address.
  if (route === null || intended === undefined) return null;
  const lookUp = ({ address }: PeerLink) =>
    here(
      `ip route get ${shellWord(address)} from ${shellWord(`${localAddress}`)}; ip rule; ip route show table all`,
    );
  if (route.kind === "unreachable" && isSuspect(peer))
    return (who, example) =>
      problem(
        "route-missing",
        `On link ${link} this machine has no route to ${who}, or the route discards the packets.`,
        [`The kernel finds no usable route from ${localAddress} to ${example.address}.`],
        lookUp(example),
      );
  if (route.kind !== "unicast") return null;
  const outgoing = evidence.host.interfaces.find(({ name }) => name === route.interfaceName);
  // An address on lo or a dummy device is meant to be reached through other interfaces.
  if (intended.isAddressHolder || owners.some((one) => one === outgoing)) {
    if (outgoing?.state !== "no-carrier") return null;
    return (who) =>
      interfaceFault(outgoing, `Packets to ${who} on link ${link} are routed through this interface.`);
  }
  const via = route.gateway === null ? "" : ` via ${route.gateway}`;
  const filtering =
    intended.hasStrictReversePath && isIPv4(peer.address)
      ? [
          `rp_filter is strict on ${intended.name}, so the packets and ARP requests that arrive there are dropped.`,
        ]
      : [];
  const works = !isSuspect(peer);
  return (who, example) =>
    (works ? advice : problem)(
      "wrong-route",
      `On link ${link}, packets to ${who} are routed through ${route.interfaceName}, but this node's address ${localAddress} is on ${intended.name}.${works ? ` The link works, but it depends on ${route.interfaceName}.` : ""}`,
      [
        `The route to ${example.address} is in routing table ${route.table}, and uses ${route.interfaceName}${via}. A VPN client may have added this route.`,
        ...filtering,
      ],
      lookUp(example),
    );
}
