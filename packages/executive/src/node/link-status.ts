import type { CfgNodeStatus, NodeAddresses, NodeLinkStatus, RingStatusEntry } from "@corosync/cfg/internal";
import type { Configuration } from "@corosync/config";
import { parseIpAddress } from "@corosync/config/internal";
import type { CsErrorName } from "@corosync/engine";
import type { TotemDriver } from "@corosync/totem/internal";
import { isKnet, LOOPBACK_MTU_BYTES } from "./knet-control.ts";

const HOST_NAME_LENGTH_MAX = 253;
/** How the responses of cfg show a link without an address. */
const NO_ADDRESS = "";

const NO_LINK: NodeLinkStatus = {
  enabled: false,
  connected: false,
  dynamicallyConnected: false,
  mtuBytes: 0,
  source: NO_ADDRESS,
  destination: NO_ADDRESS,
};

/**
 * Returns the status of this node's links (spec services-quorum-cmap-cfg 6.1). With udp and udpu there is one link,
 * which is always OK. With knet, the status has one character per node, in order of node id: `n` for this node, `3` for
 * a connected one.
 * @param self the id of this node
 */
export function ringStatus(
  ring: TotemDriver,
  self: number,
  bindAddress = addressesOf(self, ring)[0],
): readonly RingStatusEntry[] {
  const { transport } = ring;
  if (transport.links === undefined) return [{ name: `0 ${bindAddress}`, status: "OK" }];
  const nodeIds = ring.members.map(({ nodeId }) => nodeId).sort((a, b) => a - b);
  return addressesOf(self, ring).flatMap((address, number) => {
    if (address === NO_ADDRESS) return [];
    const status = nodeIds.map((nodeId) =>
      nodeId === self ? "n" : statusCharacter(linksTo(nodeId, ring, self)[number]),
    );
    return { name: `${number} ${address}`, status: status.join("") };
  });
}

/**
 * Returns the numbers of the links that work, by the id of the other node, or null if the transport is not knet. A lossy
 * link does not count: it is connected most of the time, but a ring that has no other one stalls.
 */
export function workingLinks(ring: TotemDriver, self: number): Record<string, number[]> | null {
  const { transport } = ring;
  if (!isKnet(transport)) return null;
  const numbers = (nodeId: number) => {
    const links = transport.knet.core.hosts.get(nodeId)?.links ?? [];
    return links
      .filter((link) => link !== undefined)
      .filter((link) => link.connected && !link.isLossy)
      .map((link) => link.number);
  };
  const others = ring.members.filter(({ nodeId }) => nodeId !== self);
  return Object.fromEntries(others.map(({ nodeId }) => [nodeId, numbers(nodeId)]));
}

/** knet's links to a node. It has none yet for a host name without an address, which is shown as a link that is down. */
function linksTo(nodeId: number, ring: TotemDriver, self: number): readonly NodeLinkStatus[] {
  const links = [...(ring.transport.links?.(nodeId) ?? [])];
  const member = ring.members.find((one) => one.nodeId === nodeId);
  for (const [number, name] of member?.names?.entries() ?? []) {
    if (name === null || member?.addresses[number] !== null) continue;
    const source = addressesOf(self, ring)[number] ?? NO_ADDRESS;
    links[number] = { ...NO_LINK, enabled: true, source, destination: name.slice(0, HOST_NAME_LENGTH_MAX) };
  }
  return Array.from(links, (link) => link ?? NO_LINK);
}

/** C's character for a link: `d` if it is disabled, `1` if it is enabled, and `3` if it is also connected. */
function statusCharacter(link: NodeLinkStatus | undefined): string {
  if (!link?.enabled) return "d";
  return link.connected ? "3" : "1";
}

function addressesOf(nodeId: number, { members }: TotemDriver): readonly string[] {
  const addresses = members.find((member) => member.nodeId === nodeId)?.addresses ?? [];
  return addresses.map((address) => address ?? NO_ADDRESS);
}

/**
 * Returns the status of a node and its links. For udp and udpu it reports, as C does, only link 0, with the node's own
 * address as the source. A node that is not configured has no link data.
 */
export function nodeStatus(nodeId: number, ring: TotemDriver, self: number): CfgNodeStatus | CsErrorName {
  const [address] = addressesOf(nodeId, ring);
  const known = { nodeId, remote: false, external: false, onwire: { minimum: 0, maximum: 0, current: 0 } };
  if (ring.transport.links !== undefined) {
    if (address === undefined) return "CS_ERR_FAILED_OPERATION";
    const links = nodeId === self ? [linkToItself(address)] : linksTo(nodeId, ring, self);
    return { ...known, reachable: links.some(({ connected }) => connected), links };
  }
  const reachable = ring.totem.processors.includes(nodeId);
  const link: NodeLinkStatus = {
    enabled: true,
    connected: reachable,
    dynamicallyConnected: false,
    mtuBytes: ring.totem.netMtuBytes,
    source: address ?? NO_ADDRESS,
    destination: NO_ADDRESS,
  };
  return { ...known, reachable, links: [address === undefined ? NO_LINK : link] };
}

/** The loopback link that knet uses for the packets a node sends to itself. */
function linkToItself(address: string): NodeLinkStatus {
  return {
    ...NO_LINK,
    enabled: true,
    connected: true,
    mtuBytes: LOOPBACK_MTU_BYTES,
    source: address,
    destination: address,
  };
}

/** The current addresses of a node, by link; null when it has none. */
export function nodeAddresses(
  nodeId: number,
  file: Configuration | null,
  ring: TotemDriver,
): NodeAddresses | null {
  const listed = (file?.links ?? []).flatMap(({ members }) =>
    members.filter((member) => member.nodeId === nodeId),
  );
  // The addresses of host names can change, and only the ring knows the current ones.
  const isFixed = listed.length > 0 && listed.every(({ hostName }) => hostName === null);
  const texts = isFixed ? listed.map(({ address }) => address) : addressesOf(nodeId, ring);
  const addresses = texts
    .filter((text) => text !== null)
    .map(parseIpAddress)
    .filter((address) => address !== null);
  const family = addresses[0]?.family;
  if (family === undefined) return null;
  return { family, addresses: addresses.map(({ bytes }) => bytes) };
}

/** A node's addresses as C prints them: `r(0) ip(192.0.2.1) `. */
export function interfacesText(nodeId: number, ring: TotemDriver): string {
  return addressesOf(nodeId, ring)
    .map((address, link) => (address === NO_ADDRESS ? "" : `r(${link}) ip(${address}) `))
    .join("");
}
