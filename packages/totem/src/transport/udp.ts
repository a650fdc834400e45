import type { RemoteInfo } from "node:dgram";
import { isIP, isIPv4, isIPv6 } from "node:net";
import { hasLinkScope, isCongested, trafficClassOf, withoutZone } from "@corosync/knet/internal";
import { checkOptions, FUNCTION_OR_NULL, NUMBER, type OptionSchemas, STRING } from "@corosync/support";
import { LINK_DEFAULTS } from "@corosync/support/defaults";
import type { PacketBatch } from "../ring/environment.ts";
import { bindWhenPossible } from "./bind-when-possible.ts";
import { DatagramTransport } from "./datagram-transport.ts";
import { type GroupOptions, GroupSockets, SENDER_PORT_BELOW } from "./group-sockets.ts";
import { InterfaceWatch } from "./interface-watch.ts";
import { MulticastFirst } from "./multicast-first.ts";
import { loadPacketCalls } from "./packet-path.ts";
import type { Member, OpenTransport, Transport } from "./transport.ts";
import {
  checkPort,
  DEFAULT_DSCP,
  nextPeers,
  PORT_MIN,
  refuseMemberPorts,
  SOCKET_SETTINGS,
  type SocketSettings,
  udpOptions,
} from "./udp-options.ts";

const BROADCAST_ADDRESS = "255.255.255.255";

/** The settings of the udp transport. All members must use the same group and port. */
export interface UdpSettings extends SocketSettings {
  /**
   * The numeric IP address of the multicast group, or "broadcast" to use IPv4 broadcast. The group must belong to the
   * same address family as the members' addresses.
   */
  readonly group: string;
  /**
   * The time to live (TTL) of multicast packets, from 0 to 255. Defaults to 1, which keeps the packets in the local
   * network.
   */
  readonly ttl?: number;
  /**
   * A function that gives the ring's packets priority over the host's other traffic. Defaults to that of
   * `@corosync/native` where it is available. With null, the packets have no priority.
   */
  readonly prioritizeSocket?:
    | ((socket: { address: string; port: number; trafficClass: number }) => void)
    | null;
  /**
   * The differentiated services code point (DSCP) with which packets are marked, from 1 to 63. Requires
   * `prioritizeSocket`. By default, packets are not marked.
   */
  readonly dscp?: number;
}

const SETTINGS: OptionSchemas<UdpSettings> = {
  ...SOCKET_SETTINGS,
  group: STRING,
  ttl: NUMBER,
  prioritizeSocket: FUNCTION_OR_NULL,
  dscp: NUMBER,
};

/**
 * Creates the transport that uses UDP multicast or broadcast, for the `transport` option of `createRing`. A packet for
 * all members is sent as a single datagram, and tokens are sent by unicast. The transport uses both `port` and
 * `port - 1`.
 *
 * Opening the transport fails with a RangeError if the members' addresses are not numeric, or if the addresses and the
 * group do not all belong to the same address family.
 * @throws RangeError if `port`, `group`, `ttl` or `dscp` is invalid
 */
export function udp(settings: UdpSettings): OpenTransport {
  checkOptions(settings, SETTINGS, ["port", "group"]);
  const { group, ttl = LINK_DEFAULTS.ttl, port, dscp = DEFAULT_DSCP } = settings;
  trafficClassOf(dscp, settings.prioritizeSocket !== null);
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
    const { prioritizeSocket = (await loadPacketCalls()).prioritizeSocket } = settings;
    return UdpTransport.open({
      ...options,
      group: groupAddress,
      ttl,
      broadcast,
      trafficClass: trafficClassOf(dscp, prioritizeSocket !== null),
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

/**
 * Multicast or broadcast UDP (spec totem 15.2): packets for all members are sent once to a group, and tokens go to the
 * successor's own address. Any host of the group is heard, configured or not, as in C. A blocked node still receives
 * this node's multicasts, so it must block this node too.
 */
class UdpTransport extends DatagramTransport<GroupSockets> implements Transport {
  readonly #interfaceWatch: InterfaceWatch;
  readonly #multicastFirst: MulticastFirst;
  readonly #options: GroupOptions;
  /** The result of the latest control packet to the group. */
  #sendError: string | null = null;

  private constructor(options: GroupOptions) {
    super(options, { sendsToAll: true, blocksRemoved: true });
    this.#options = options;
    const { bindAddress, log } = options;
    const sent = (ok: boolean) => this.packets.receiver?.multicastSent(ok);
    this.#interfaceWatch = new InterfaceWatch(bindAddress, log, sent, () => this.sockets?.refresh());
    this.#multicastFirst = new MulticastFirst((token, from) =>
      this.packets.take(token, 0, token.length, withoutZone(from.address)),
    );
  }

  async #openSockets(): Promise<GroupSockets> {
    const { log } = this.#options;
    const sockets = await GroupSockets.open(this.#options);
    const { group, token, sender } = sockets;
    // `multicastControl` notices an outage. Other lost packets are left to the timers of the ring.
    sender.on("error", () => {});
    group.on("message", (bytes, from) => this.#groupDatagram(bytes, from));
    group.on("error", (error) => log("error", `Error on the UDP multicast socket: ${error.message}`));
    token.on("message", (bytes, from) => this.#multicastFirst.hold(bytes, from));
    token.on("error", (error) => log("error", `Error on the UDP token socket: ${error.message}`));
    return sockets;
  }

  /** Binds the sockets and joins the group. @throws the system's error when that is not possible */
  static async open(options: GroupOptions): Promise<UdpTransport> {
    const transport = new UdpTransport(options);
    transport.binding = await bindWhenPossible(options, {
      open: () => transport.#openSockets(),
      needsZone: hasLinkScope(options.group),
    });
    if (options.envelope === null) {
      options.log(
        "warning",
        `Without encryption any host that sends to ${options.group} can disrupt the ring. Use this group and port only for this cluster.`,
      );
    }
    return transport;
  }

  get congested(): boolean {
    return this.sockets !== null && isCongested(this.sockets.sender);
  }

  /** The group also reaches a node that is not listed, and the address that a packet came from may be forged. */
  protected sendForFilter(_nodeId: number, sealed: Uint8Array): void {
    this.sockets?.sender.send(sealed, this.port, this.sockets.groupAddress);
  }

  multicast(batch: PacketBatch): void {
    const sockets = this.sockets;
    if (sockets === null) return;
    const mayReuse = false;
    const { bytes, offsets, lengths, count } = this.seal.sealBatch(batch, mayReuse);
    for (let i = 0; i < count; i++)
      sockets.sender.send(bytes, offsets[i]!, lengths[i]!, this.port, sockets.groupAddress);
  }

  multicastControl(packet: Uint8Array): void {
    if (this.sockets === null) return;
    this.filter?.multicasts(packet);
    const bytes = this.seal.seal(packet, packet.length);
    const outcome = this.#interfaceWatch.round(1);
    this.sockets.sender.send(
      bytes,
      this.port,
      this.sockets.groupAddress,
      (error: NodeJS.ErrnoException | null) => {
        this.#sendError = error?.code ?? null;
        outcome(error);
      },
    );
  }

  sendError(): string | null {
    return this.#sendError;
  }

  sendToken(nodeId: number, token: Uint8Array, length: number): boolean {
    const peer = this.peers.find((one) => one.nodeId === nodeId);
    if (peer === undefined || nodeId === this.#options.nodeId) return false;
    if (this.sockets === null || this.blocked.includes(nodeId)) return true;
    // The caller patches the token next, and the socket may still hold it: send a copy.
    const bytes = this.seal.seal(token, length, nodeId);
    this.sockets.sender.send(bytes, this.port, this.sockets.local.zoned(peer.address));
    return true;
  }

  /** A removed node still receives this node's multicasts. It should stop, or remove this node too. */
  async setMemberList(members: readonly Member[]): Promise<void> {
    if (this.binding === null) return;
    refuseMemberPorts(members, "udp");
    const peers = nextPeers(this.#options, members);
    this.packets.setPeers(peers);
    this.peers = peers;
  }

  #groupDatagram(bytes: Buffer, from: RemoteInfo): void {
    this.#multicastFirst.multicastArrived();
    // Only multicasts are discarded, not tokens (spec totem 13.3).
    this.discard.packetArrived();
    if (this.discard.isActive) return;
    const address = withoutZone(from.address);
    // Broadcasts, and multicasts on the loopback interface, come back whatever IP_MULTICAST_LOOP says.
    if (address !== this.#options.bindAddress) this.packets.take(bytes, 0, bytes.length, address);
  }
}
