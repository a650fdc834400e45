import {
  type OpenDatagramSocket,
  openPeerSocket,
  type PeerSocket,
  trafficClassOf,
} from "@corosync/knet/internal";
import {
  BOOLEAN,
  checkOptions,
  FUNCTION,
  FUNCTION_OR_NULL,
  NUMBER,
  type OptionSchemas,
} from "@corosync/support";
import type { PacketBatch } from "../ring/environment.ts";
import { bindWhenPossible } from "./bind-when-possible.ts";
import { DatagramTransport } from "./datagram-transport.ts";
import { InterfaceWatch } from "./interface-watch.ts";
import { loadPacketCalls } from "./packet-path.ts";
import type { Member, OpenTransport, Transport, TransportReceiver } from "./transport.ts";
import {
  checkPort,
  DEFAULT_DSCP,
  missingFrom,
  nextPeers,
  type Peer,
  PORT_MIN,
  peerText,
  SOCKET_BUFFER_BYTES,
  SOCKET_SETTINGS,
  type SocketSettings,
  type UdpOptions,
  udpOptions,
} from "./udp-options.ts";

/** The settings of the udpu transport. */
export interface UdpuSettings extends SocketSettings {
  /**
   * A function that opens a socket which sends and receives many datagrams per system call. Defaults to that of
   * `@corosync/native` where it is available; see `packetPath`. With null, Node's own sockets are used. Those make one
   * system call per datagram, and their packets have no priority over other traffic.
   */
  readonly openDatagramSocket?: OpenDatagramSocket | null;
  /**
   * The differentiated services code point (DSCP) with which packets are marked, from 1 to 63. Requires native
   * sockets. By default, packets are not marked.
   */
  readonly dscp?: number;
  /**
   * If true, out-of-band datagrams (messages outside the ring's total order) are accepted from any sender, even from a
   * node that is not in the member list or was removed from it. All other packets from such senders are dropped,
   * regardless of `blockUnlistedIps`. Defaults to false.
   */
  readonly hearsAll?: boolean;
  /**
   * Called for each packet that fails decryption or authentication, for example because its sender uses a different
   * key. The callback must be cheap.
   */
  readonly onRefused?: (address: string, reason: string) => void;
}

const SETTINGS: OptionSchemas<UdpuSettings> = {
  ...SOCKET_SETTINGS,
  openDatagramSocket: FUNCTION_OR_NULL,
  dscp: NUMBER,
  hearsAll: BOOLEAN,
  onRefused: FUNCTION,
};

/**
 * Creates the transport that uses UDP unicast, for the `transport` option of `createRing`. A packet for all members is
 * sent as a separate datagram to each member.
 *
 * Opening the transport fails with a RangeError if the members' addresses are not numeric, or do not all belong to the
 * same address family.
 * @throws RangeError if `port` or `dscp` is invalid
 */
export function udpu(settings: UdpuSettings): OpenTransport {
  checkOptions(settings, SETTINGS, ["port"]);
  checkPort(settings.port, PORT_MIN);
  const { dscp = DEFAULT_DSCP } = settings;
  trafficClassOf(dscp, settings.openDatagramSocket !== null);
  return async (input) => {
    const { openDatagramSocket = (await loadPacketCalls()).openDatagramSocket } = settings;
    return UdpuTransport.open({
      ...udpOptions(settings, input),
      trafficClass: trafficClassOf(dscp, openDatagramSocket !== null),
      members: input.members,
      blockUnlistedIps: input.config.blockUnlistedIps,
      hearsAll: settings.hearsAll ?? false,
      // The owner of such a transport finds its members among the unlisted senders.
      ...(settings.hearsAll && { unlistedSender: undefined }),
      onRefused: (address, reason) => {
        settings.onRefused?.(address, reason);
        input.undecryptable?.(address);
      },
      openDatagramSocket,
    });
  };
}

interface UdpuOptions extends UdpOptions {
  readonly members: readonly Member[];
  /** Whether to drop datagrams that do not come from a member's address (spec totem 15.1). */
  readonly blockUnlistedIps: boolean;
  readonly trafficClass: number;
  readonly hearsAll: boolean;
  readonly openDatagramSocket: OpenDatagramSocket | null;
}

/** Unicast UDP (spec totem 15): every packet is sent separately to each configured member. */
class UdpuTransport extends DatagramTransport<PeerSocket> implements Transport {
  readonly #interfaceWatch: InterfaceWatch;
  /** The ids of the other members that are not blocked. */
  #recipients: readonly number[] = [];
  /** The result of the latest control packet to each member. */
  readonly #sendErrors = new Map<number, string | undefined>();
  #members: readonly Member[];
  #listedAddresses: ReadonlySet<string>;
  #blockUnlistedIps: boolean;
  readonly #options: UdpuOptions;

  private constructor(options: UdpuOptions) {
    super(options, { sendsToAll: false, blocksRemoved: !options.hearsAll });
    this.#options = options;
    this.#blockUnlistedIps = options.blockUnlistedIps;
    const { peers, bindAddress, log } = options;
    this.#members = options.members;
    this.#listedAddresses = addressesOf(peers);
    this.#interfaceWatch = new InterfaceWatch(bindAddress, log, (ok) =>
      this.packets.receiver?.multicastSent(ok),
    );
  }

  /** Binds the sockets. @throws the system's error when the address or port cannot be bound */
  static async open(options: UdpuOptions): Promise<UdpuTransport> {
    const transport = new UdpuTransport(options);
    transport.binding = await bindWhenPossible(options, {
      open: () => transport.#openSocket(),
      opened: () => {
        transport.#applyPeers().catch((error: Error) => {
          options.log("error", `Cannot open a socket to every member: ${error.message}`);
        });
      },
    });
    try {
      await transport.#applyPeers();
    } catch (error) {
      await transport.close();
      throw error;
    }
    return transport;
  }

  #openSocket(): Promise<PeerSocket> {
    const { bindAddress, port, trafficClass, log, openDatagramSocket } = this.#options;
    return openPeerSocket(
      {
        address: bindAddress,
        port,
        bufferBytes: SOCKET_BUFFER_BYTES,
        trafficClass,
        fixedSourcePort: false,
        dontFragment: false,
        received: this.#datagram,
        portUnreachable: this.#portUnreachable,
        log,
      },
      openDatagramSocket,
    );
  }

  get congested(): boolean {
    return this.sockets?.congested ?? false;
  }

  protected sendForFilter(nodeId: number, sealed: Uint8Array): void {
    if (!this.blocked.includes(nodeId)) this.sockets?.send(nodeId, sealed);
  }

  override start(receiver: TransportReceiver): void {
    this.#logPeers("Added", this.peers);
    super.start(receiver);
  }

  multicast(batch: PacketBatch): void {
    const { repairTarget } = batch;
    const recipients =
      repairTarget === null
        ? this.#recipients
        : this.#recipients.filter((id) => repairTarget.nodeIds.includes(id));
    const mayReuse = this.#options.openDatagramSocket !== null;
    this.sockets?.multicast(recipients, this.seal.sealBatch(batch, mayReuse));
  }

  multicastControl(packet: Uint8Array): void {
    if (this.sockets === null) return;
    this.filter?.multicasts(packet);
    const bytes = this.seal.seal(packet, packet.length);
    const outcome = this.#interfaceWatch.round(this.#recipients.length);
    for (const nodeId of this.#recipients)
      this.sockets?.send(nodeId, bytes, (error) => {
        this.#sendErrors.set(nodeId, error?.code);
        outcome(error);
      });
  }

  sendError(nodeId: number): string | null {
    const code = this.#sendErrors.get(nodeId) ?? null;
    // Node's own sockets are connected here. They report the ICMP message of a peer's firewall with the same codes as a
    // route on this host that rejects the packets.
    const isAmbiguous = code === "EHOSTUNREACH" || code === "EACCES";
    return isAmbiguous && this.#options.openDatagramSocket === null ? null : code;
  }

  sendToken(nodeId: number, token: Uint8Array, length: number): boolean {
    if (this.sockets === null) return true;
    // The caller patches the token next, and the socket may still hold it: send a copy.
    if (!this.blocked.includes(nodeId)) this.sockets.send(nodeId, this.seal.seal(token, length, nodeId));
    return this.#members.some((member) => member.nodeId === nodeId);
  }

  async setMemberList(members: readonly Member[]): Promise<void> {
    if (this.binding === null) return;
    const peers = nextPeers(this.#options, members);
    this.#logPeers("Removed", missingFrom(peers, this.peers));
    this.#logPeers("Added", missingFrom(this.peers, peers));
    this.#members = members;
    this.#sendErrors.clear();
    this.peers = peers;
    this.#listedAddresses = addressesOf(peers);
    this.packets.setPeers(peers);
    await this.#applyPeers();
  }

  async #applyPeers(): Promise<void> {
    this.#chooseRecipients();
    await this.sockets?.setPeers(new Map(this.#otherPeers().map((peer) => [peer.nodeId, peer])));
  }

  #otherPeers(): readonly Peer[] {
    return this.peers.filter(({ nodeId }) => nodeId !== this.#options.nodeId);
  }

  #chooseRecipients(): void {
    const others = this.#otherPeers().map(({ nodeId }) => nodeId);
    this.#recipients = others.filter((nodeId) => !this.blocked.includes(nodeId));
  }

  override block(nodeIds: readonly number[]): void {
    super.block(nodeIds);
    this.#chooseRecipients();
  }

  #logPeers(action: string, peers: readonly Peer[]): void {
    for (const peer of peers)
      this.#options.log("notice", `${action} the udpu peer ${peerText(peer, this.port)}`);
  }

  setBlockUnlistedIps(isBlocking: boolean): void {
    this.#blockUnlistedIps = isBlocking;
  }

  readonly #portUnreachable = (address: string, port: number): void => {
    const peer = this.peers.find((one) => one.address === address && one.port === port);
    if (peer !== undefined && this.sockets !== null) this.packets.receiver?.suspect(peer.nodeId, "refused");
  };

  readonly #datagram = (bytes: Uint8Array, offset: number, length: number, from: string): void => {
    this.discard.packetArrived();
    if (this.discard.isActive) return;
    const isListed = this.#listedAddresses.has(from);
    if (!isListed) this.packets.receiver?.unlisted?.(from);
    if (isListed || this.#options.hearsAll) this.packets.take(bytes, offset, length, from, isListed);
    else if (!this.#blockUnlistedIps) this.packets.take(bytes, offset, length, from);
    else this.#options.unlistedSender?.(from);
  };
}

function addressesOf(peers: readonly Peer[]): ReadonlySet<string> {
  return new Set(peers.map(({ address }) => address));
}
