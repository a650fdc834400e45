import { isIP, isIPv6 } from "node:net";
import type { PacketEnvelope } from "@corosync/crypto";
import type { LogLevel, PacketBatch } from "../ring/environment.ts";
import type { Member, TransportInput } from "./transport.ts";

/** IP and UDP headers, which C counts against netmtu only with encryption (spec totem 16). */
const IP_UDP_BYTES = { 4: 28, 6: 48 } as const;

/** The settings of a node's sockets. */
export interface SocketSettings {
  /** The UDP port, which must be the same at all members. */
  readonly port: number;
  /** This node's numeric address. Default: the one that the member list has for it. */
  readonly bindAddress?: string;
  /** Encrypts and authenticates every packet; from `createEnvelope` of `@corosync/crypto`, the same at all members. */
  readonly envelope?: PacketEnvelope | null;
}

/** Another node, or this one, on the one link that udp and udpu have. */
export interface Peer {
  readonly nodeId: number;
  /** The numeric IP address. */
  readonly address: string;
}

/** Options of both transports over plain UDP. */
export interface UdpOptions {
  readonly nodeId: number;
  /** All configured members; this node may be among them. */
  readonly peers: readonly Peer[];
  readonly bindAddress: string;
  readonly port: number;
  readonly envelope: PacketEnvelope | null;
  /** Packets of the largest batch. */
  readonly batchPackets: number;
  /** Longest packet before it is sealed. */
  readonly packetBytes: number;
  readonly log: (level: LogLevel, text: string) => void;
}

/**
 * Converts members to peers. All addresses must be of one family, because a socket supports only one.
 * @param own the address of this node
 * @throws RangeError naming the member whose address is not of that family
 */
function peersOf(own: string, members: readonly Member[]): readonly Peer[] {
  const family = isIP(own);
  if (family === 0) throw new RangeError(`address "${own}" of this node is not a numeric IP address`);
  return members.map(({ nodeId, addresses }) => {
    const address = addresses[0] ?? "";
    if (isIP(address) !== family) {
      throw new RangeError(
        `address "${address}" of node ${nodeId} is not an IPv${family} address, but this node uses ${own}`,
      );
    }
    return { nodeId, address };
  });
}

/**
 * Returns the peers for a running transport's new member list.
 * @throws RangeError as `peersOf` does, or when this node's address changes, because its sockets are already bound
 */
export function nextPeers(
  { nodeId, bindAddress, peers }: UdpOptions,
  members: readonly Member[],
): readonly Peer[] {
  const next = peersOf(bindAddress, members);
  const [before, after] = [peers, next].map((list) => list.find((peer) => peer.nodeId === nodeId)?.address);
  if (before !== after) {
    throw new RangeError(
      `members: cannot change this node's address from ${before} to ${after} while the ring is running`,
    );
  }
  return next;
}

/** Peers of one list that are not in another, or not with the same address. */
export function unlisted(peers: readonly Peer[], other: readonly Peer[]): readonly Peer[] {
  return peers.filter(
    ({ nodeId, address }) => !other.some((peer) => peer.nodeId === nodeId && peer.address === address),
  );
}

/** @throws RangeError for addresses that are not numeric or not of one family */
export function udpOptions(
  { port, bindAddress, envelope = null }: SocketSettings,
  { nodeId, members, config, log }: TransportInput,
): UdpOptions {
  const own = bindAddress ?? members.find((member) => member.nodeId === nodeId)?.addresses[0] ?? "";
  const peers = peersOf(own, members);
  const outerBytes = IP_UDP_BYTES[isIPv6(own) ? 6 : 4];
  // Without encryption, C leaves room only for IPv4 headers, so full IPv6 packets would be fragmented.
  const lostBytes = envelope ? envelope.overheadBytes + outerBytes : outerBytes - IP_UDP_BYTES[4];
  return {
    nodeId,
    peers,
    bindAddress: own,
    port,
    envelope,
    batchPackets: config.maxMessagesPackets,
    packetBytes: config.netMtuBytes - lostBytes,
    log,
  };
}

/** @throws RangeError */
export function checkPort(port: number, least: number): void {
  if (!Number.isInteger(port) || port < least || port > 65_535) {
    throw new RangeError(`port must be an integer between ${least} and 65535, but is ${port}`);
  }
}

/** Receives the result of a send: the system's error, or null. */
export type SendOutcome = (error: NodeJS.ErrnoException | null) => void;

/** Receives a packet, valid only during the call, and its sender's numeric address. */
export type DatagramReceiver = (bytes: Uint8Array, offset: number, length: number, from: string) => void;

/**
 * The sockets between this node and the other members: either one Node socket per member, or a single socket that sends
 * and receives many datagrams per system call.
 */
export interface MemberSockets {
  /** Whether sent packets are still waiting for the kernel to accept them. */
  readonly congested: boolean;
  /** Sends every packet to every other member. */
  multicast(batch: PacketBatch): void;
  /** Sends a packet to every other member. `outcomes` gets the number of sends and returns their result callback. */
  multicastReporting(packet: Uint8Array, outcomes: (sends: number) => SendOutcome): void;
  /** Sends a packet, which must not be modified afterwards. Returns false if the node is not configured. */
  send(nodeId: number, packet: Uint8Array): boolean;
  /** @throws the system's error when a socket cannot be opened */
  setPeers(peers: readonly Peer[]): Promise<void>;
  /** Stops sending to these nodes. Each call replaces the previous list. */
  block(nodeIds: readonly number[]): void;
  close(): Promise<void>;
}
