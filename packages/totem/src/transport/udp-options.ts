import { isIP, isIPv6 } from "node:net";
import type { PacketEnvelope } from "@corosync/crypto";
import { withoutZone } from "@corosync/knet/internal";
import { BOOLEAN, expecting, type LogLevel, NUMBER, type OptionSchemas, STRING } from "@corosync/support";
import type { Member, TransportInput } from "./transport.ts";

/** IP and UDP headers, which C counts against netmtu only with encryption (spec totem 16). */
const IP_UDP_BYTES = { ipv4: 28, ipv6: 48 } as const;

export const PORT_MIN = 1;
const PORT_MAX = 65_535;
/** The code point of traffic without priority. */
export const DEFAULT_DSCP = 0;
/** What `isIP` returns for text that is neither an IPv4 nor an IPv6 address. */
const NOT_AN_IP_ADDRESS = 0;

/** The size to request for each buffer of a socket. */
export const SOCKET_BUFFER_BYTES = 4 * 1024 * 1024;

/** The socket settings that the udp and udpu transports have in common. */
export interface SocketSettings {
  /** The UDP port of all members that have no `port` of their own. */
  readonly port: number;
  /**
   * The numeric IP address to which this node binds its sockets. Defaults to this node's address in the member list.
   */
  readonly bindAddress?: string;
  /**
   * If true, the transport opens even if this machine does not have the node's address yet, and binds the address when
   * it appears. The node is alone in its ring until then.
   *
   * Defaults to false, with which opening fails with EADDRNOTAVAIL. The transport always waits for an IPv6 address that
   * is assigned but still tentative.
   */
  readonly waitForAddress?: boolean;
  /**
   * An envelope that encrypts and authenticates packets with a Corosync key (authkey), as an alternative to the ring's
   * `secret`. Create the envelope with `createEnvelope` of `@corosync/crypto`.
   */
  readonly envelope?: PacketEnvelope | null;
}

export const SOCKET_SETTINGS: OptionSchemas<SocketSettings> = {
  port: NUMBER,
  bindAddress: STRING,
  waitForAddress: BOOLEAN,
  envelope: expecting(
    "the result of createEnvelope",
    (value) => value === null || typeof Object(value).seal === "function",
  ),
};

/** Another node, or this one, on the one link that udp and udpu have. */
export interface Peer {
  readonly nodeId: number;
  /** The numeric IP address. */
  readonly address: string;
  readonly port: number;
}

/** Options of both transports over plain UDP. */
export interface UdpOptions {
  readonly nodeId: number;
  /** The members that have an address; this node may be among them. */
  readonly peers: readonly Peer[];
  readonly bindAddress: string;
  readonly waitForAddress: boolean;
  /** The time between two attempts to bind the address. */
  readonly downcheckMs: number;
  /** The port of this node. */
  readonly port: number;
  /** The port of members that have none of their own. */
  readonly defaultPort: number;
  readonly envelope: PacketEnvelope | null;
  /** Longest packet before it is sealed. */
  readonly packetBytes: number;
  readonly log: (level: LogLevel, text: string) => void;
  /** Called for each packet that the envelope refuses. */
  readonly onRefused: ((address: string, reason: string) => void) | undefined;
  readonly unlistedSender: TransportInput["unlistedSender"];
}

/**
 * Converts the members that have an address to peers. All addresses must be of one family, because a socket supports
 * only one.
 * @param own the address of this node
 * @throws RangeError naming the member whose address is not of that family, or whose port is invalid
 */
function peersOf(own: string, defaultPort: number, members: readonly Member[]): readonly Peer[] {
  const family = isIP(own);
  if (family === NOT_AN_IP_ADDRESS)
    throw new RangeError(`address "${own}" of this node is not a numeric IP address`);
  return members.flatMap(({ nodeId, addresses, port = defaultPort }) => {
    checkPort(port, PORT_MIN, `port of node ${nodeId}`);
    if (addresses[0] === null) return [];
    const address = addresses[0] ?? "";
    if (isIP(address) === NOT_AN_IP_ADDRESS)
      throw new RangeError(`address "${address}" of node ${nodeId} is not a numeric IP address`);
    if (isIP(address) !== family) {
      throw new RangeError(
        `address "${address}" of node ${nodeId} is not an IPv${family} address, but this node uses ${own}`,
      );
    }
    return { nodeId, address: withoutZone(address), port };
  });
}

/**
 * Returns the peers for a running transport's new member list.
 * @throws RangeError as `peersOf` does, or when this node's address changes, because its sockets are already bound
 */
export function nextPeers(
  { nodeId, bindAddress, defaultPort, peers }: UdpOptions,
  members: readonly Member[],
): readonly Peer[] {
  const next = peersOf(bindAddress, defaultPort, members);
  const ownAddressIn = (list: readonly Peer[]) => {
    const own = list.find((peer) => peer.nodeId === nodeId);
    return own && peerText(own, defaultPort);
  };
  const before = ownAddressIn(peers);
  const after = ownAddressIn(next);
  if (before !== after) {
    throw new RangeError(
      `members: cannot change this node's address from ${before} to ${after} while the ring is running`,
    );
  }
  return next;
}

/** A peer's address for messages, with its port unless that is the default. */
export function peerText({ address, port }: Peer, defaultPort: number): string {
  if (port === defaultPort) return address;
  return isIPv6(address) ? `[${address}]:${port}` : `${address}:${port}`;
}

/** Whether two peers are the same node at the same address and port. */
function isSamePeer(a: Peer, b: Peer): boolean {
  return a.nodeId === b.nodeId && a.address === b.address && a.port === b.port;
}

/** Returns the `peers` that `other` lacks, or has with a different address or port. */
export function missingFrom(other: readonly Peer[], peers: readonly Peer[]): readonly Peer[] {
  return peers.filter((peer) => !other.some((one) => isSamePeer(one, peer)));
}

/** @throws RangeError for addresses that are not numeric or not of one family */
export function udpOptions(settings: SocketSettings, input: TransportInput): UdpOptions {
  const { port, bindAddress } = settings;
  const { nodeId, members, config, log } = input;
  const envelope = settings.envelope ?? input.envelope?.("corosync2") ?? null;
  const self = members.find((member) => member.nodeId === nodeId);
  const own = bindAddress ?? self?.addresses[0] ?? "";
  const peers = peersOf(own, port, members);
  if (envelope === null) input.checkUnprotected?.([own]);
  else input.declareProtected?.();
  const outerBytes = isIPv6(own) ? IP_UDP_BYTES.ipv6 : IP_UDP_BYTES.ipv4;
  // Without encryption, C leaves room only for IPv4 headers, so full IPv6 packets would be fragmented.
  const lostBytes = envelope ? envelope.overheadBytes + outerBytes : outerBytes - IP_UDP_BYTES.ipv4;
  return {
    nodeId,
    peers,
    // The sockets take the zone from the interface that has this address, and report senders without a zone.
    bindAddress: withoutZone(own),
    waitForAddress: settings.waitForAddress ?? false,
    downcheckMs: config.downcheckMs,
    port: self?.port ?? port,
    defaultPort: port,
    envelope,
    packetBytes: config.netMtuBytes - lostBytes,
    log,
    onRefused: input.undecryptable,
    unlistedSender: input.unlistedSender,
  };
}

/** @throws RangeError */
export function checkPort(port: number, least: number, what = "port"): void {
  if (!Number.isInteger(port) || port < least || port > PORT_MAX) {
    throw new RangeError(`${what} must be an integer between ${least} and ${PORT_MAX}, but is ${port}`);
  }
}

/** @throws RangeError if a member has a port of its own, which this transport cannot send to */
export function refuseMemberPorts(members: readonly Member[], transport: string): void {
  const member = members.find(({ port }) => port !== undefined);
  if (member === undefined) return;
  throw new RangeError(
    `members: node ${member.nodeId} has a port of its own, which ${transport} does not support; remove it, or use udpu`,
  );
}
