import type { RemoteInfo, Socket } from "node:dgram";
import { isIP, isIPv4, isIPv6 } from "node:net";
import {
  boundSocket,
  closeSocket,
  isCongested,
  type LocalEnd,
  localEnd,
  trafficClassOf,
  withoutZone,
} from "@corosync/knet/internal";
import type { PacketBatch } from "../ring/environment.ts";
import { InterfaceWatch } from "./interface-watch.ts";
import { MulticastFirst } from "./multicast-first.ts";
import { PacketReceiver, PendingDiscard } from "./packet-receiver.ts";
import { type PacketSeal, packetSeal } from "./sealed-sender.ts";
import type { Member, OpenTransport, Transport, TransportReceiver } from "./transport.ts";
import {
  checkPort,
  DEFAULT_DSCP,
  nextPeers,
  type Peer,
  PORT_MIN,
  refuseMemberPorts,
  SOCKET_BUFFER_BYTES,
  type SocketSettings,
  type UdpOptions,
  udpOptions,
} from "./udp-options.ts";

const BROADCAST_ADDRESS = "255.255.255.255";
/** How far the port of the sending socket lies below the ring's. */
const SENDER_PORT_BELOW = 1;

/** The settings of the udp transport. All members must use the same group and port. */
export interface UdpSettings extends SocketSettings {
  /** Numeric address of a multicast group, of the members' family; or "broadcast", IPv4 only. */
  readonly group: string;
  /** The time to live of multicasts, 0 to 255. The default, 1, keeps them in the local network. */
  readonly ttl?: number;
  /** Gives the packets priority over other traffic: pass `prioritizeSocket` of `@corosync/native`. */
  readonly prioritizeSocket?:
    | ((socket: { address: string; port: number; trafficClass: number }) => void)
    | null;
  /** The differentiated services code point of the packets, 1 to 63. It needs `prioritizeSocket`. Default: none. */
  readonly dscp?: number;
}

/**
 * Multicast or broadcast UDP: one datagram for all members, tokens by unicast. The port below
 * `port` is used too. Opening throws RangeError as `udpu` does, and for a group of another family.
 * @throws RangeError for an invalid port, group, ttl or `dscp`
 */
export function udp(settings: UdpSettings): OpenTransport {
  const { group, ttl = 1, port, dscp = DEFAULT_DSCP, prioritizeSocket } = settings;
  const trafficClass = trafficClassOf(dscp, Boolean(prioritizeSocket));
  checkPort(port, PORT_MIN + SENDER_PORT_BELOW);
  if (!Number.isInteger(ttl) || ttl < 0 || ttl > 255) {
    throw new RangeError(`udp: ttl must be an integer between 0 and 255, but is ${ttl}`);
  }
  const broadcast = group === "broadcast";
  if (!broadcast && !isMulticastAddress(group)) {
    throw new RangeError(`udp: group "${group}" is neither a multicast address nor "broadcast"`);
  }
  return async (input) => {
    refuseMemberPorts(input.members, "udp");
    const options = udpOptions(settings, input);
    const groupAddress = broadcast ? BROADCAST_ADDRESS : group;
    if (isIP(groupAddress) !== isIP(options.bindAddress)) {
      throw new RangeError(
        `udp: group ${group} and address ${options.bindAddress} belong to different address families`,
      );
    }
    return UdpTransport.open({
      ...options,
      group: groupAddress,
      ttl,
      broadcast,
      trafficClass,
      prioritizeSocket,
    });
  };
}

/** Whether an address is in 224.0.0.0/4 or ff00::/8. */
function isMulticastAddress(address: string): boolean {
  if (isIPv6(address)) return /^ff/i.test(address);
  const first = Number(address.split(".")[0]);
  return isIPv4(address) && first >= 224 && first < 240;
}

interface GroupOptions extends UdpOptions {
  /** The address of the multicast group, or the broadcast address. */
  readonly group: string;
  readonly ttl: number;
  readonly broadcast: boolean;
  readonly trafficClass: number;
  readonly prioritizeSocket: UdpSettings["prioritizeSocket"];
}

interface UdpSockets {
  /** Receives multicasts or broadcasts. */
  readonly group: Socket;
  /** Receives tokens. */
  readonly token: Socket;
  /** Sends everything, from the ring's port minus 1, as in C. */
  readonly sender: Socket;
}

/**
 * Multicast or broadcast UDP (spec totem 15.2): packets for all members are sent once to a group, and tokens go to the
 * successor's own address. Any host of the group is heard, configured or not, as in C.
 */
class UdpTransport implements Transport {
  readonly port: number;
  readonly packetBytes: number;
  readonly #packets: PacketReceiver;
  readonly #seal: PacketSeal;
  readonly #interfaceWatch: InterfaceWatch;
  readonly #discard = new PendingDiscard();
  readonly #multicastFirst: MulticastFirst;
  #closed = false;
  readonly #options: GroupOptions;
  readonly #sockets: UdpSockets;
  readonly #layout: UdpLayout;
  #peers: readonly Peer[];
  #blocked: readonly number[] = [];

  private constructor(options: GroupOptions, sockets: UdpSockets, layout: UdpLayout) {
    this.#layout = layout;
    this.#peers = options.peers;
    this.#options = options;
    this.#sockets = sockets;
    const { envelope, bindAddress, log } = options;
    this.port = options.port;
    this.packetBytes = options.packetBytes;
    this.#packets = new PacketReceiver(options.peers, envelope);
    this.#seal = packetSeal(envelope, options.batchPackets, options.packetBytes);
    const sent = (ok: boolean) => this.#packets.receiver?.multicastSent(ok);
    this.#interfaceWatch = new InterfaceWatch(bindAddress, log, sent, () => layout.refresh(sockets));
    this.#multicastFirst = new MulticastFirst((token, from) =>
      this.#packets.take(token, 0, token.length, withoutZone(from.address)),
    );
    const { group, token, sender } = sockets;
    // `multicastControl` notices an outage. Other lost packets are left to the timers of the ring.
    sender.on("error", () => {});
    group.on("message", (bytes, from) => this.#groupDatagram(bytes, from));
    group.on("error", (error) => log("error", `UDP multicast socket: ${error.message}`));
    token.on("message", (bytes, from) => this.#multicastFirst.hold(bytes, from));
    token.on("error", (error) => log("error", `UDP token socket: ${error.message}`));
  }

  /** Binds the sockets and joins the group. @throws the system's error when that is not possible */
  static async open(options: GroupOptions): Promise<UdpTransport> {
    const layout = new UdpLayout(options);
    const sockets = await layout.open();
    if (options.envelope === null) {
      options.log(
        "warning",
        `Without encryption any host that sends to ${options.group} can disrupt the ring. Use this group and port only for this cluster.`,
      );
    }
    return new UdpTransport(options, sockets, layout);
  }

  get congested(): boolean {
    return !this.#closed && isCongested(this.#sockets.sender);
  }

  start(receiver: TransportReceiver): void {
    this.#packets.receiver = receiver;
  }

  multicast(batch: PacketBatch): void {
    if (this.#closed) return;
    const { bytes, offsets, lengths, count } = this.#seal.sealBatch(batch);
    for (let i = 0; i < count; i++)
      this.#sockets.sender.send(bytes, offsets[i]!, lengths[i]!, this.port, this.#layout.groupAddress);
  }

  multicastControl(packet: Uint8Array): void {
    if (this.#closed) return;
    const bytes = this.#seal.seal(packet, packet.length);
    this.#sockets.sender.send(bytes, this.port, this.#layout.groupAddress, this.#interfaceWatch.round(1));
  }

  sendToken(nodeId: number, token: Uint8Array, length: number): boolean {
    const peer = this.#peers.find((one) => one.nodeId === nodeId);
    if (peer === undefined || nodeId === this.#options.nodeId) return false;
    if (this.#closed || this.#blocked.includes(nodeId)) return true;
    // The caller patches the token next, and the socket may still hold it: send a copy.
    const bytes = this.#seal.seal(token, length);
    this.#sockets.sender.send(bytes, this.port, this.#layout.local.zoned(peer.address));
    return true;
  }

  /** A removed node still receives this node's multicasts. It should stop, or remove this node too. */
  async setMemberList(members: readonly Member[]): Promise<void> {
    if (this.#closed) return;
    refuseMemberPorts(members, "udp");
    const peers = nextPeers(this.#options, members);
    this.#packets.setPeers(peers);
    this.#peers = peers;
  }

  /** Blocked nodes still receive this node's multicasts, so they must block this node too. */
  block(nodeIds: readonly number[]): void {
    this.#blocked = nodeIds;
    this.#packets.block(nodeIds);
  }

  /** Discards multicasts only, not tokens (spec totem 13.3). */
  discardPending(): void {
    this.#discard.start();
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#packets.close();
    const { group, token, sender } = this.#sockets;
    await Promise.all([group, token, sender].map(closeSocket));
  }

  #groupDatagram(bytes: Buffer, from: RemoteInfo): void {
    this.#multicastFirst.multicastArrived();
    if (this.#discard.takes()) return;
    const address = withoutZone(from.address);
    // Broadcasts, and multicasts on the loopback interface, come back whatever IP_MULTICAST_LOOP says.
    if (address !== this.#options.bindAddress) this.#packets.take(bytes, 0, bytes.length, address);
  }
}

/** How the sockets of one transport are laid out (spec totem 15.2). */
class UdpLayout {
  readonly local: LocalEnd;
  readonly groupAddress: string;
  readonly #options: GroupOptions;

  constructor(options: GroupOptions) {
    this.#options = options;
    this.local = localEnd(options.bindAddress);
    this.groupAddress = this.local.zoned(options.group);
  }

  /** Leaves nothing open when it throws. */
  async open(): Promise<UdpSockets> {
    const { port } = this.#options;
    const opened: Socket[] = [];
    const bind = async (address: string, port: number): Promise<Socket> => {
      const socket = await boundSocket({ address, port, bufferBytes: SOCKET_BUFFER_BYTES, reuseAddr: true });
      opened.push(socket);
      return socket;
    };
    try {
      const token = await bind(this.local.address, port);
      const sender = await bind(this.local.address, port - SENDER_PORT_BELOW);
      this.#prepareSender(sender);
      this.#prioritize(sender);
      const group = await bind(this.groupAddress, port);
      this.#joinGroup(group);
      return { group, token, sender };
    } catch (error) {
      await Promise.all(opened.map(closeSocket));
      throw error;
    }
  }

  /** Joins the group again, because an interface that was down may have been recreated without the membership. */
  refresh({ group, sender }: UdpSockets): void {
    if (this.#options.broadcast) return;
    for (const apply of [() => this.#joinGroup(group), () => this.#selectInterface(sender)]) {
      try {
        apply();
      } catch {
        // The interface is still down, or the socket is still in the group (EADDRINUSE).
      }
    }
  }

  /** Some sandboxes lack these options. The socket works without them. */
  #prioritize(sender: Socket): void {
    const { prioritizeSocket, trafficClass, log } = this.#options;
    try {
      prioritizeSocket?.({ address: this.local.address, port: sender.address().port, trafficClass });
    } catch (error) {
      log("warning", `Could not set traffic priority: ${(error as Error).message}`);
    }
  }

  #prepareSender(sender: Socket): void {
    if (this.#options.broadcast) {
      sender.setBroadcast(true);
      return;
    }
    sender.setMulticastLoopback(false);
    sender.setMulticastTTL(this.#options.ttl);
    this.#selectInterface(sender);
  }

  #joinGroup(group: Socket): void {
    if (this.#options.broadcast) group.setBroadcast(true);
    else group.addMembership(this.groupAddress, this.local.multicastInterface);
  }

  #selectInterface(socket: Socket): void {
    socket.setMulticastInterface(this.local.multicastInterface);
  }
}
