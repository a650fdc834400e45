import type { ByteSpan } from "@corosync/codec";
import type { PacketEnvelope, PacketFormat } from "@corosync/crypto";
import type { LogLevel } from "@corosync/support";
import type { PacketBatch } from "../ring/environment.ts";
import type { TotemConfig } from "../ring/totem-config.ts";

/** An entry of the member list: a node's id, and the addresses at which the node can be reached. */
export interface Member {
  readonly nodeId: number;
  /**
   * The node's numeric IP addresses, indexed by link number. An entry is null if the node is not on that link. The udp
   * and udpu transports use only link 0; other transports use up to eight links. If a member has no address at all,
   * packets to that member are dropped.
   */
  readonly addresses: readonly (string | null)[];
  /**
   * The member's UDP port, which lets several members share an IP address. Only the udpu transport supports this
   * option. Defaults to the transport's port.
   */
  readonly port?: number;
  /**
   * The node's host names, indexed by link number. An entry is null if the node has a fixed address on that link. The
   * corresponding entry of `addresses` is null until the name has been resolved. Transports ignore the names;
   * `createNode` of `@corosync/executive` resolves them.
   */
  readonly names?: readonly (string | null)[];
}

/** The argument of an `OpenTransport` function. It describes the local node for which the transport is being opened. */
export interface TransportInput {
  readonly nodeId: number;
  /** The member list: all nodes that are allowed in the ring, including this node. */
  readonly members: readonly Member[];
  readonly config: TotemConfig;
  /** The function to which the transport writes its log lines. */
  readonly log: (level: LogLevel, text: string) => void;
  /**
   * Returns the envelope that encrypts and authenticates packets. This function is present only if the ring has a
   * secret. The transport must then call it while opening, and must protect every packet with the returned envelope. An
   * envelope does not detect replayed packets.
   */
  readonly envelope?: (format: PacketFormat) => PacketEnvelope;
  /**
   * Tells the ring that the transport protects its packets itself, as with TLS, or keeps them within the process. Call
   * this function while opening. It is present only if the ring has no secret and `insecure` is not set. Without the
   * call, such a ring is refused unless all members have loopback addresses.
   */
  readonly declareProtected?: () => void;
  /**
   * Throws unless the given local addresses, and those of the members, are loopback addresses. This function is present
   * whenever `declareProtected` is. The ring knows only the members' addresses, so a transport that sends clear text
   * must call this function if it binds other addresses, such as 0.0.0.0.
   */
  readonly checkUnprotected?: (addresses: readonly (string | null)[]) => void;
  /**
   * Called by the transport with the source address of each packet that the envelope cannot decrypt or authenticate.
   */
  readonly undecryptable?: (address: string) => void;
  /**
   * Called by the transport for each packet whose sender cannot join the ring because it is not in the member list.
   * `sender` is the source address, or a text such as "node 4" if only the node id is unlisted. Both the address and
   * the id may be forged.
   */
  readonly unlistedSender?: (sender: string) => void;
}

/**
 * A function that opens a transport for one node. Use the result of `udpu(…)`, `udp(…)` or `knet(…)`, the `transport`
 * of a memory network, or your own function. The promise rejects with a RangeError if an address is invalid, and with
 * the system's error if a socket cannot be opened.
 */
export type OpenTransport = (input: TransportInput) => Promise<Transport>;

/**
 * The callbacks through which a transport passes packets and events to the ring. A transport must invoke the callbacks
 * in a later turn of the event loop, never from within a call to one of its own methods.
 */
export interface TransportReceiver {
  /**
   * Called with each received packet. The packet's bytes are valid only during the call. `from` identifies the sender
   * in log messages.
   */
  receive(packet: ByteSpan, from: string): void;
  /** Called when the transport has dropped an invalid packet instead of passing it to the ring. */
  refused(from: string, reason: string): void;
  /** Called after a multicast, with true if the kernel accepted the packet (spec totem 15.2). */
  multicastSent(ok: boolean): void;
  /**
   * Called when there is evidence that a node's daemon has terminated. Transports are not required to report such
   * evidence.
   *
   * - "refused": the node's host answers with ICMP "port unreachable" on every working link.
   * - "restarted": a new daemon process has replaced the previous process on that node.
   */
  suspect(nodeId: number, evidence: "refused" | "restarted"): void;
  /**
   * Called when the transport has proof that this machine was restored from a snapshot. Transports are not required to
   * detect this.
   */
  restored?(): void;
  /**
   * Returns true if this node is short of processor time, so that an answer that seems to be missing may only be late.
   * The transport uses the result to choose the advice in its log messages.
   */
  isOverloaded?(): boolean;
  /**
   * Called when the transport has received a packet of its own protocol, such as a ping, from a node. The packet is not
   * passed to the ring, but shows that the node is alive.
   */
  heard(nodeId: number): void;
  /** Called when the transport has switched to a different link for packets to the given node. */
  pathChanged(nodeId: number): void;
  /**
   * Called when a packet arrives from an IP address that is not in the member list, which can mean that a member has
   * moved to that address. The packet has not been authenticated.
   */
  unlisted?(address: string): void;
}

/** The status of one link to another node. */
export interface LinkStatus {
  readonly enabled: boolean;
  readonly connected: boolean;
  /**
   * True if the remote node's address was learned from its packets instead of being configured. The built-in transports
   * always report false.
   */
  readonly dynamicallyConnected: boolean;
  /** The maximum number of payload bytes that one datagram carries on this link. */
  readonly mtuBytes: number;
  /** The IP address of this node on the link. */
  readonly source: string;
  /** The IP address of the remote node on the link. */
  readonly destination: string;
}

/**
 * The members of `Transport` that protect against replayed packets (spec replay 2). A transport without replay
 * protection omits all of these members.
 *
 * The members are optional only so that the ring can run without replay protection; they depend on each other. Once
 * `isProven` returns true for a node, the ring ignores the packets from which it would otherwise infer that the node
 * has restarted. The transport must therefore report every restart of that node to `TransportReceiver.suspect`.
 */
interface ReplayProtection {
  /** The number of packets that replay protection has rejected. */
  readonly replays?: { packets: number } | undefined;
  /**
   * Returns true if replay protection has identified the process that currently runs on the node. A restart of that
   * process is then guaranteed to be reported to `TransportReceiver.suspect`.
   */
  isProven?(nodeId: number): boolean;
  /**
   * Makes the transport reject every packet that is still in flight although a later packet from the same sender has
   * already arrived. Called when the nodes have agreed on a new ring, which makes such packets stale.
   */
  dropOvertaken?(): void;
  /**
   * Requires every node that is not among the `members` of a new ring to prove again that its packets are not replayed.
   * A transport that drops the packets of a node whose links are down does not need this proof, and omits the method.
   */
  doubtOthers?(members: readonly number[]): void;
}

/**
 * The members of `Transport` that monitor links with the transport's own traffic, such as pings. A transport that
 * carries only the ring's packets omits all of these methods. The methods are independent of each other, so a transport
 * may implement any subset.
 */
interface LinkMonitoring {
  /** Returns the status of each link to a member, indexed by link number. */
  links?(nodeId: number): readonly LinkStatus[];
  /**
   * Returns true if the transport's own traffic shows that the path to a node is one-way: this node receives that
   * node's packets, but that node does not receive this node's packets.
   */
  isOneWay?(nodeId: number): boolean;
  /**
   * Tests the links to a node immediately. Called when packets to that node seem to be getting lost, which can happen
   * very often.
   */
  checkLinks?(nodeId: number): void;
  /**
   * Restarts the timeouts after which links count as down. Called repeatedly while the ring's packets are leaving a long
   * queue, in which the transport's pings may be waiting too.
   */
  restartLinkTimeouts?(): void;
  /**
   * Sends a ping to a node, of a kind that C Corosync also answers. Returns true if an earlier ping has been answered
   * since the previous call.
   */
  ping?(nodeId: number): boolean;
}

/**
 * The interface through which a ring exchanges packets with other nodes. Implement it to run a ring over your own
 * network layer. Packets that a node sends to itself bypass the transport.
 *
 * A transport sends each packet immediately, or queues the packets in order. A packet that cannot be sent is dropped,
 * as on any network. Settings that are specific to a transport, such as its keys, are changed through that transport's
 * own objects.
 */
export interface Transport extends ReplayProtection, LinkMonitoring {
  /**
   * The UDP port of the members that have no `port` of their own, or undefined if the transport has no such port. The
   * ring uses the value only in log messages.
   */
  readonly port?: number | undefined;
  /**
   * The maximum packet length that the transport accepts, in bytes. The ring fills its packets up to this length, but
   * never beyond 64 KiB.
   */
  readonly packetBytes: number;
  /**
   * The maximum length of a packet that currently fits into a single datagram, in bytes. A transport that does not
   * fragment packets omits this property.
   */
  readonly fragmentBytes?: number;
  /** True while outgoing packets are queued because the kernel has not accepted them yet. */
  readonly congested: boolean;
  /** Starts passing received packets to `receiver`. Packets that arrived before this call are lost. */
  start(receiver: TransportReceiver): void;
  /**
   * Sends every packet of the batch to every other member. If the batch has a `repairTarget`, sending to the target's
   * nodes is sufficient. The batch object is valid only during the call, but the bytes to which it refers stay
   * unchanged until all members have received them.
   */
  multicast(batch: PacketBatch): void;
  /**
   * Sends one control packet, such as a join message, to every other member. The caller does not modify the packet
   * afterwards, so the transport does not have to copy it.
   */
  multicastControl(packet: Uint8Array): void;
  /**
   * Sends one packet to one other member. Despite its name, this is the transport's only unicast method, and it carries
   * packets of every type, up to `packetBytes` long. Returns false if the node is not in the member list.
   * @param token a buffer whose first `length` bytes are the packet. The bytes are valid only during the call.
   */
  sendToken(nodeId: number, token: Uint8Array, length: number): boolean;
  /**
   * Replaces the member list. This node's own entry must not change. Traffic to and from removed nodes stops
   * immediately. Packets can be sent to new members once the promise has resolved.
   * @throws RangeError if a member's address belongs to a different address family than this node's address
   * @throws the system's error if a socket cannot be opened
   */
  setMemberList(members: readonly Member[]): Promise<void>;
  /**
   * Sets whether the transport drops packets from addresses that are not in the member list. A transport that does not
   * offer this choice omits the method.
   */
  setBlockUnlistedIps?(isBlocking: boolean): void;
  /**
   * Sets the interval at which the transport checks whether a missing local address has appeared. A transport that does
   * not use the setting `downcheckMs` omits the method.
   */
  setDowncheckMs?(intervalMs: number): void;
  /**
   * Returns the error code, such as `EPERM`, if this machine has recently failed to send a packet to the member, and
   * null otherwise. The ring uses the code only in log messages.
   */
  sendError?(nodeId: number): string | null;
  /**
   * Simulates a network partition for tests, by dropping all packets from and to the given nodes. Each call replaces
   * the previous list.
   */
  block(nodeIds: readonly number[]): void;
  /**
   * Discards the packets that are waiting in the receive buffers. Called after the process has been paused for a long
   * time, because those packets are stale (spec totem 13.3).
   */
  discardPending(): void;
  /** Closes the sockets. Packets that are sent afterwards are lost. */
  close(): Promise<void>;
}
