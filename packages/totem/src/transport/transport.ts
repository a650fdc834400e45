import type { ByteSpan } from "@corosync/codec";
import type { PacketEnvelope, PacketFormat } from "@corosync/crypto";
import type { LogLevel } from "@corosync/support";
import type { PacketBatch } from "../ring/environment.ts";
import type { TotemConfig } from "../ring/totem-config.ts";

/** A node that packets can be sent to. */
export interface Member {
  readonly nodeId: number;
  /**
   * The numeric addresses by link number, with null for a link that the node is not on. udp and udpu use only link 0;
   * other transports use up to eight links. A member without an address is absent: packets to it are lost.
   */
  readonly addresses: readonly (string | null)[];
  /**
   * The member's UDP port, so that several members can share an address. Only udpu supports it. Default: the port of
   * the transport.
   */
  readonly port?: number;
  /**
   * The host names by link number, with null where the address is fixed. The address on a link is null until its name
   * resolves. Transports ignore the names; `createNode` of `@corosync/executive` looks them up.
   */
  readonly names?: readonly (string | null)[];
}

/** The ring member that a transport is opened for. */
export interface TransportInput {
  readonly nodeId: number;
  /** All nodes that may be in the ring, this one included. */
  readonly members: readonly Member[];
  readonly config: TotemConfig;
  /** Receives the transport's log lines. */
  readonly log: (level: LogLevel, text: string) => void;
  /**
   * Present if the ring has a secret. The transport must then call it while it opens, and protect every packet with the
   * envelope that it returns. An envelope encrypts and authenticates, but does not recognize replayed packets.
   */
  readonly envelope?: (format: PacketFormat) => PacketEnvelope;
  /**
   * Present if the ring has no secret and `insecure` is not set. A transport that has no envelope must then call it
   * before it opens its sockets, with their addresses. It throws unless all are loopback addresses. Only the transport
   * knows where it binds, so the ring cannot check this itself: without the call, a user who has forgotten the secret
   * gets a ring that sends clear text over the network.
   */
  readonly checkUnprotected?: (addresses: readonly (string | null)[]) => void;
  /** The transport calls it with the source address of each packet that its envelope cannot open. */
  readonly undecryptable?: (address: string) => void;
  /**
   * The transport calls it for packets that cannot join their sender to the ring, because the member list lacks it.
   * `sender` is the source address, or "node 4" if only the id is unlisted. Either may be forged.
   */
  readonly unlistedSender?: (sender: string) => void;
}

/**
 * Opens a transport. Use `udpu(…)`, `udp(…)`, the `transport` of a memory network, or your own function. Rejects with
 * RangeError for invalid addresses, and with the system's error when a socket cannot be opened.
 */
export type OpenTransport = (input: TransportInput) => Promise<Transport>;

/** The callbacks of a transport. They always run in a later turn, never within a call to the transport. */
export interface TransportReceiver {
  /** Receives a packet, which is valid only during the call. `from` names its sender in the log. */
  receive(packet: ByteSpan, from: string): void;
  /** Reports that the transport refused an invalid packet before the ring saw it. */
  refused(from: string, reason: string): void;
  /** Reports whether the kernel accepted a multicast (spec totem 15.2). */
  multicastSent(ok: boolean): void;
  /**
   * Reports evidence that a node's daemon has ended: its host answers "port unreachable" on every link that works
   * ("refused"), or a new daemon has replaced it ("restarted"). A transport need not report any.
   */
  suspect(nodeId: number, evidence: "refused" | "restarted"): void;
  /** Reports proof that this machine was restored from a snapshot. A transport need not detect that. */
  restored?(): void;
  /** Whether this node is short of processor time, so that a missing answer may only be late. Used in log messages. */
  isOverloaded?(): boolean;
  /** Reports a packet from a node that is not for the ring, such as a ping. It shows that the node is alive. */
  heard(nodeId: number): void;
  /** Reports that packets to a node take another link from now on. */
  pathChanged(nodeId: number): void;
  /** Reports a packet, not yet checked, from a numeric address that no member has. A member may have moved there. */
  unlisted?(address: string): void;
}

/** The status of one link to another node. */
export interface LinkStatus {
  readonly enabled: boolean;
  readonly connected: boolean;
  /** Whether the other node's address was learnt from its packets. */
  readonly dynamicallyConnected: boolean;
  /** Bytes of data that a packet carries. */
  readonly mtuBytes: number;
  readonly source: string;
  readonly destination: string;
}

/**
 * The part of a transport that refuses replayed packets (spec replay 2). A transport without that protection omits all
 * of it. Each member is optional only so that the ring can run without them; they are not independent. Once `isProven`
 * returns true for a node, the ring ignores the packets that would otherwise show that the node has restarted, so the
 * transport must report each restart to `TransportReceiver.suspect`.
 */
interface ReplayProtection {
  /** Counts the packets that have been refused. */
  readonly replays?: { packets: number } | undefined;
  /** Whether the process that now runs on a node is known, so that its restart will be reported for certain. */
  isProven?(nodeId: number): boolean;
  /**
   * Refuses from now on the packets that have not arrived although a later one of their sender has, because a new ring
   * has been agreed on.
   */
  dropOvertaken?(): void;
  /**
   * Makes all nodes but the members of a new ring prove again that their packets are fresh. A transport that drops the
   * packets of a node whose links are down needs no such proof, and omits this method.
   */
  doubtOthers?(members: readonly number[]): void;
}

/**
 * The part of a transport that watches its links with traffic of its own. A transport that carries only the ring's
 * packets omits all of it. The ring uses each method by itself, so any subset will do.
 */
interface LinkMonitoring {
  /** The links to a member, by number. */
  links?(nodeId: number): readonly LinkStatus[];
  /** Whether the transport's own traffic shows that a node is heard but does not hear this one. */
  isOneWay?(nodeId: number): boolean;
  /** Tests the links to a node now, because packets to it seem to be lost. It may be called very often. */
  checkLinks?(nodeId: number): void;
  /**
   * Sends a node a ping that C Corosync answers too, and returns whether an earlier one has been answered since the last
   * call.
   */
  ping?(nodeId: number): boolean;
}

/**
 * Carries packets to other nodes; a node's packets to itself bypass it. Packets are sent at once or queued in order,
 * and one that cannot be sent is lost, as on any network. Settings specific to a transport, such as its keys, are
 * changed through that transport's own objects.
 */
export interface Transport extends ReplayProtection, LinkMonitoring {
  /** The UDP port of the members without a `port` of their own, if there is one. Used in log messages. */
  readonly port?: number | undefined;
  /** The longest packet that the transport accepts, in bytes. The ring fills its packets up to this length, or 64 KiB. */
  readonly packetBytes: number;
  /** The longest packet that fits one datagram now, in bytes. A transport that does not fragment packets omits it. */
  readonly fragmentBytes?: number;
  /** Whether sent packets are still waiting for the kernel to accept them. */
  readonly congested: boolean;
  /** Starts passing packets to `receiver`. Packets that arrived earlier are lost. */
  start(receiver: TransportReceiver): void;
  /**
   * Sends every packet of the batch to every other member, or at least to its `repairTarget`. The batch is valid only
   * during the call, but the bytes that it points to stay unchanged until all members have them.
   */
  multicast(batch: PacketBatch): void;
  /** Sends one packet to every other member. The caller does not modify it afterwards. */
  multicastControl(packet: Uint8Array): void;
  /**
   * Sends one packet to one other member. Despite its name this is the transport's only unicast, and carries packets of
   * every type, up to `packetBytes` long. Returns false if that node is not in the member list.
   * @param token the packet is its first `length` bytes, which are valid only during the call
   */
  sendToken(nodeId: number, token: Uint8Array, length: number): boolean;
  /**
   * Replaces the member list; this node's own entry must not change. Traffic to and from removed nodes stops at once.
   * New members can be sent to when the promise resolves.
   * @throws RangeError for an address of another family; the system's error when a socket cannot be opened
   */
  setMemberList(members: readonly Member[]): Promise<void>;
  /** Changes whether packets from addresses that no member has are dropped, if the transport offers that choice. */
  setBlockUnlistedIps?(isBlocking: boolean): void;
  /** Changes how often a missing local address is looked for, if the transport takes that from `downcheckMs`. */
  setDowncheckMs?(intervalMs: number): void;
  /** The error code, such as `EPERM`, if this machine has lately refused to send to a member. Used in log messages. */
  sendError?(nodeId: number): string | null;
  /** Drops packets from and to these nodes, to test partitions. Each call replaces the previous list. */
  block(nodeIds: readonly number[]): void;
  /** Discards the packets in the receive buffers (spec totem 13.3). */
  discardPending(): void;
  /** Closes the sockets. Packets that are sent afterwards are lost. */
  close(): Promise<void>;
}
