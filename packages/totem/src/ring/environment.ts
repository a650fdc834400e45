import type { ByteSpan } from "@corosync/codec";
import type { LogLevel } from "@corosync/support";
import type { ConfigurationChange, Proposal, QuarantineEvent } from "@corosync/virtual-synchrony";

/**
 * The recipients of a retransmission whose earlier attempts have failed, and how much redundancy to use for it
 * (spec totem 10.8).
 */
export interface RepairTarget {
  /** The ids of the other members that have recently been missing packets. The list is never empty. */
  readonly nodeIds: readonly number[];
  /**
   * The number of copies to send of each fragment, if a packet needs several datagrams. Copies help because all
   * fragments must arrive in the same attempt. The value is at least 2.
   */
  readonly fragmentCopies: number;
}

/**
 * A batch of packets that are sent together. Packet `i` occupies `lengths[i]` bytes of `bytes`, starting at
 * `offsets[i]`. The ring reuses the batch object, so it is valid only during the call to which it is passed.
 */
export class PacketBatch {
  bytes: Uint8Array = new Uint8Array(0);
  readonly offsets: Uint32Array;
  readonly lengths: Uint32Array;
  count = 0;
  /**
   * The nodes that need the packets, or null if every member needs them. A target is set for retransmissions that keep
   * failing. A transport that sends a separate datagram to each member should then send the packets only to the
   * target's nodes. Ignoring the target is harmless.
   */
  repairTarget: RepairTarget | null = null;
  /**
   * Whether several of the packets may be passed to the kernel as one buffer (UDP segmentation offload). The value is
   * false for a while after packets were lost.
   */
  maySegment = true;

  constructor(capacity: number) {
    this.offsets = new Uint32Array(capacity);
    this.lengths = new Uint32Array(capacity);
  }

  get full(): boolean {
    return this.count === this.offsets.length;
  }

  /** Yields each packet of the batch as a view of `bytes`, without copying. */
  *packets(): Generator<Uint8Array> {
    for (let i = 0; i < this.count; i++)
      yield this.bytes.subarray(this.offsets[i], this.offsets[i]! + this.lengths[i]!);
  }

  /** Appends the packet that starts at `offset` in `bytes`. The batch must not be full. */
  add(offset: number, length: number): void {
    this.offsets[this.count] = offset;
    this.lengths[this.count] = length;
    this.count++;
  }
}

/**
 * The interface through which the ring's state machine uses the network, the clock and the disk. All calls are
 * synchronous, and their arguments are valid only during the call.
 *
 * The order of the calls is part of the protocol. The ring sequence number is persisted before the commit token that
 * announces it is sent (spec totem Q5). Within a token visit, multicast packets are sent before the token, and the
 * token is sent before messages are delivered.
 *
 * A packet that the node sends to itself must come back as a later input, never within the call (spec totem 6.2).
 */
export interface RingEnvironment {
  /**
   * Sends a batch of multicast packets (mcasts) to all other members. This node needs no copy, because the ring has
   * already stored the packets.
   */
  multicast(batch: PacketBatch): void;
  /**
   * Sends a control packet to all members, including this node. The packet is a join message, a leave message, a merge
   * detect or, in a ring with C Corosync nodes, a hold cancel.
   */
  multicastControl(packet: Uint8Array): void;
  /**
   * Sends the first `length` bytes of `packet` to one node, which may be this node. The method is named after
   * `Transport.sendToken`, but carries every kind of unicast: tokens, join messages, hold cancels and probes. Returns
   * false if the node is not in the member list.
   */
  sendToken(nodeId: number, packet: Uint8Array, length: number): boolean;
  /** Returns the time of a monotonic clock, in milliseconds. */
  now(): number;
  /** Returns the UDP port of a member, or undefined if it has none. The ring uses the port only in log messages. */
  portOf?(nodeId: number): number | undefined;
  /**
   * Returns the error code of the latest attempt to send to a member, or null if the attempt succeeded. The ring uses
   * the code only in log messages.
   */
  sendError?(nodeId: number): string | null;
  /** Returns true if the node is in the member list, and is therefore allowed to join the ring. */
  isListed(nodeId: number): boolean;
  /** Returns the ids of all nodes in the member list, except this node. */
  peers(): readonly number[];
  /**
   * Returns true if a ring of the given nodes would have quorum. If the method is omitted or returns undefined, quorum
   * requires a majority of the member list.
   */
  wouldBeQuorate?(nodeIds: readonly number[]): boolean | undefined;
  /**
   * Sends a probe to all other nodes in the member list, including the nodes that this node is ignoring as unstable.
   * The probe must take the same network path as multicast messages.
   */
  multicastProbe(packet: Uint8Array): void;
  /**
   * Returns the maximum length of a packet that fits into a single datagram, in bytes, or undefined if the transport
   * does not fragment packets. See `Transport.fragmentBytes`.
   */
  fragmentBytes?(): number | undefined;
  /**
   * Pings a node through the transport. Returns true if an earlier ping has been answered since the previous call, or
   * undefined if the transport has no pings. See `Transport.ping`.
   */
  ping?(nodeId: number): boolean | undefined;
  /**
   * Returns true if the transport receives packets from the node, but the node does not receive this node's packets.
   * The transport can detect this even if no ring packets arrive from the node.
   */
  isOneWay?(nodeId: number): boolean;
  /** Called when packets to a node seem to be getting lost, so that the transport can test its links to that node. */
  checkLinks?(nodeId: number): void;
  /**
   * Called while the token is waiting in a queue behind other packets (spec totem 10.10). The transport's pings are
   * waiting there too, so their delay must not take a link down.
   */
  restartLinkTimeouts?(): void;
  /**
   * Schedules a call of `Ring.wake` at `deadlineMs` on the clock of `now`, or slightly later. A pending request for an
   * earlier time remains in effect.
   */
  wakeAt(deadlineMs: number): void;
  /**
   * Stores the ring sequence number durably enough to survive a crash of this process. An implementation that returns
   * before the write has finished must hold back the tokens that it is asked to send until then.
   */
  persistRingSequence(sequence: number): void;
  /**
   * Discards the received packets that are waiting in the sockets. Called after a long pause of the process, because
   * those packets are stale (spec totem 13.3).
   */
  discardPending(): void;
  /** Returns a random integer in 0..limit-1. */
  random(limit: number): number;
  /** Writes a log line. */
  log(level: LogLevel, text: string): void;
  /**
   * Called when a quarantine (the exclusion of an unstable node) begins or ends, both on the quarantined node and on
   * the nodes that exclude it. The callback must not change the ring's state.
   */
  quarantineChanged?(event: QuarantineEvent): void;
  /** Reports that a malformed packet was dropped. `reason` names the packet type and the field. */
  malformed(from: string, reason: string): void;
}

/** The source of the packets that a node multicasts while it has the token. */
export interface PacketSource {
  /**
   * Returns the number of packets that are waiting to be sent, for the token's backlog field (spec totem 10.1). The
   * number is an estimate for messages that have not been packed into packets yet.
   */
  backlogPackets(): number;
  /** Called at the start of a token visit in which this node may send at most `packets` packets. */
  beginVisit(packets: number): void;
  /**
   * Writes the next packet of the process-group layer (totempg) into `target` at `offset`. The packet is at most
   * `limitBytes` long. Returns the packet's length, or 0 if nothing is waiting to be sent.
   */
  nextPacket(target: Uint8Array, view: DataView, offset: number, limitBytes: number): number;
}

/** The interface through which the ring calls the layer above it, which is the process-group layer. */
export interface UpperLayer extends PacketSource {
  /**
   * Called with the payload of each multicast packet (mcast), in total order. Returns a description of the fault if the
   * payload is malformed, or null otherwise.
   */
  receive(nodeId: number, payload: ByteSpan): string | null;
  configurationChanged(change: ConfigurationChange): void;
  ringProposed(proposal: Proposal): void;
  /**
   * The callbacks that are waiting for packets to become safe, that is, to have reached every member (spec totem 11.5).
   */
  readonly safeWaiters?: { readonly isWaiting: boolean; tokenVisited(): void };
}
