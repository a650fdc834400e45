import type { ByteSpan } from "@corosync/codec";
import type { LogLevel } from "@corosync/support";
import type { ConfigurationChange, Proposal, QuarantineEvent } from "@corosync/virtual-synchrony";

/** The members for which a retransmission is meant after earlier attempts have failed (spec totem 10.8). */
export interface RepairTarget {
  /** The other members that have recently lacked packets. There is at least one. */
  readonly nodeIds: readonly number[];
  /**
   * How often to send each fragment of a packet that needs several datagrams, because all fragments must arrive in one
   * attempt. It is at least 2.
   */
  readonly fragmentCopies: number;
}

/** Packets that are sent together, as slices of one buffer. A batch is reused, so it is valid only during a call. */
export class PacketBatch {
  bytes: Uint8Array = new Uint8Array(0);
  readonly offsets: Uint32Array;
  readonly lengths: Uint32Array;
  count = 0;
  /**
   * Null if every member needs the packets. Otherwise they are retransmissions that keep failing, and a transport that
   * sends separate datagrams to each member should send them only to the target's nodes. Ignoring the target is harmless.
   */
  repairTarget: RepairTarget | null = null;

  constructor(capacity: number) {
    this.offsets = new Uint32Array(capacity);
    this.lengths = new Uint32Array(capacity);
  }

  get full(): boolean {
    return this.count === this.offsets.length;
  }

  /** Yields a view of each packet. */
  *packets(): Generator<Uint8Array> {
    for (let i = 0; i < this.count; i++)
      yield this.bytes.subarray(this.offsets[i], this.offsets[i]! + this.lengths[i]!);
  }

  /** Appends a packet; there must be room. */
  add(offset: number, length: number): void {
    this.offsets[this.count] = offset;
    this.lengths[this.count] = length;
    this.count++;
  }
}

/**
 * A ring's interface to the outside world. All calls are synchronous, and arguments are valid only during the call.
 *
 * The order of calls is part of the protocol. The ring sequence is persisted before the commit token that announces it
 * is sent (spec totem Q5). Within a token visit, mcasts are sent before the token, and the token is sent before
 * messages are delivered.
 *
 * A packet to this node itself comes back as a later input, never within the call (spec totem 6.2).
 */
export interface RingEnvironment {
  /** Sends mcasts to all other members. The ring has its own copies already. */
  multicast(batch: PacketBatch): void;
  /** Sends a join, leave, merge detect or, in a ring with C nodes, hold cancel to all members, this node included. */
  multicastControl(packet: Uint8Array): void;
  /**
   * Sends the first `length` bytes of any unicast to one node, possibly this one: a token, a join, a hold cancel or a
   * probe. It is named after `Transport.sendToken`. Returns false if the node is not configured.
   */
  sendToken(nodeId: number, packet: Uint8Array, length: number): boolean;
  /** Milliseconds of a monotonic clock. */
  now(): number;
  /** The UDP port of a member, if it has one. Used in log messages. */
  portOf?(nodeId: number): number | undefined;
  /** The error code of the latest send to a member, or null if it succeeded. Used in log messages. */
  sendError?(nodeId: number): string | null;
  /** Whether the member list has a node, so that it may join. */
  isListed(nodeId: number): boolean;
  /** The other nodes of the member list. */
  peers(): readonly number[];
  /** Whether a ring of these nodes would have quorum. Without an answer, that takes a majority of the member list. */
  wouldBeQuorate?(nodeIds: readonly number[]): boolean | undefined;
  /** Sends a packet to all other listed nodes, including the ignored ones, by the path that messages take. */
  multicastProbe(packet: Uint8Array): void;
  /** As `Transport.fragmentBytes`. */
  fragmentBytes?(): number | undefined;
  /** As `Transport.ping`; undefined if the transport has no pings. */
  ping?(nodeId: number): boolean | undefined;
  /** Whether the transport hears a node that does not hear this one, even if no ring packets arrive from it. */
  isOneWay?(nodeId: number): boolean;
  /** Reports that packets to a node seem to be lost, so that the transport can test its links to it. */
  checkLinks?(nodeId: number): void;
  /** Calls `Ring.wake` at this time or a little later; an earlier request still stands. */
  wakeAt(deadlineMs: number): void;
  /**
   * Stores the ring sequence durably enough to survive a crash of this process. An environment that returns before it
   * has done so must hold back the tokens that it is given meanwhile.
   */
  persistRingSequence(sequence: number): void;
  /** Discards the packets queued on the sockets, after a long pause of the process (spec totem 13.3). */
  discardPending(): void;
  /** Returns a random integer in 0..limit-1. */
  random(limit: number): number;
  /** Writes a log line. */
  log(level: LogLevel, text: string): void;
  /** Reports that a quarantine has begun or ended, on either side of it. It must not change the ring. */
  quarantineChanged?(event: QuarantineEvent): void;
  /** Reports that a malformed packet was dropped. `reason` names the packet type and the field. */
  malformed(from: string, reason: string): void;
}

/** Where the packets of a token visit come from. */
export interface PacketSource {
  /** Packets waiting, for the backlog of the token (spec totem 10.1); an estimate for messages not yet packed. */
  backlogPackets(): number;
  /** Begins a visit that can send at most `packets` packets. */
  beginVisit(packets: number): void;
  /**
   * Writes the next totempg packet, at most `limitBytes` long, at `offset`, and returns its length;
   * 0 when nothing waits.
   */
  nextPacket(target: Uint8Array, view: DataView, offset: number, limitBytes: number): number;
}

/** The layer above a ring: the process groups. */
export interface UpperLayer extends PacketSource {
  /** Receives the payload of a mcast, in total order. Returns a description of the fault, or null. */
  receive(nodeId: number, payload: ByteSpan): string | null;
  configurationChanged(change: ConfigurationChange): void;
  ringProposed(proposal: Proposal): void;
  /** Those who wait for packets to become safe (spec totem 11.5). */
  readonly safeWaiters?: { readonly isWaiting: boolean; tokenVisited(): void };
}
