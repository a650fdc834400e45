import { invariantViolated } from "@corosync/support";
import type { CauseKind, Reason, RingId } from "@corosync/virtual-synchrony";
import { NO_NODE } from "../wire/header.ts";
import { ORF_TOKEN_BYTES_MAX } from "../wire/orf-token.ts";
import { NO_RING } from "../wire/ring-id-field.ts";
import { proposedMembers } from "./node-set.ts";
import { PacketStore } from "./packet-store.ts";
import { sequenceAfter, sequenceBefore } from "./sequence.ts";
import { LONG_AGO } from "./times.ts";

/**
 * The variables of a ring member (spec totem section 4, without their `my_`), grouped by their owner. The first three
 * groups belong to the membership states and are recreated for each membership change. The others last as long as
 * the member.
 */

/** The state of a node in the membership protocol (spec totem section 4). */
export type MembershipState = "operational" | "gather" | "commit" | "recovery";

/** The search for the next ring. It starts from the installed ring and lasts, across failed attempts, until the next. */
export class GatherState {
  /** The candidates, and those among them that are to be excluded. */
  processors: number[];
  failed: number[] = [];
  /** The nodes whose latest join has the same two lists. */
  readonly consensus = new Set<number>();
  /** Whether this node has put itself on the failed list (spec totem 13.2). */
  failedToReceive = false;
  /** The highest ring sequence heard from each node of another ring. */
  readonly heardSequences = new Map<number, number>();
  /** Nodes whose leave message was heard, for the log of the next membership. */
  readonly leavers = new Set<number>();
  /** Why this node left its ring; null while it has one. */
  cause: Reason<CauseKind> | null = null;
  /** When this node left its ring, and when it last had that ring's token. */
  startedMs = 0;
  lastTokenMs = 0;
  /** When this node last entered GATHER from another state. */
  enteredMs = 0;
  /** When it last entered GATHER from any state, as it does whenever its lists change. */
  changedMs = 0;
  /** When a join last went to all nodes. It is reset together with `enteredMs`, so that the first join goes to all. */
  joinToAllMs = LONG_AGO;

  constructor(members: readonly number[]) {
    this.processors = [...members];
  }

  /** Forgets which other nodes agree, so that each has to send its join again. */
  restartConsensus(ownNodeId: number): void {
    this.consensus.clear();
    this.consensus.add(ownNodeId);
  }

  /** Whether every node that has not failed wants the same ring as this one. */
  get isAgreed(): boolean {
    return proposedMembers(this).every((id) => this.consensus.has(id));
  }
}

/** The ring that this node comes from. It is saved at the first COMMIT and kept until OPERATIONAL (spec totem 7.2). */
export interface OldRing {
  readonly id: RingId;
  readonly aru: number;
  highSeqReceived: number;
}

/** One attempt at RECOVERY (spec totem section 8). */
export class RecoveryState {
  /** Whether this node, as the representative, has sent the ring's first token. */
  originatedOrfToken = false;
  /** Consecutive visits at which the token's retransmission flag was clear. */
  retransFlgCount = 0;
  /** Consecutive visits at which, in addition, the token's aru had reached `installSeq`. */
  rotationCounter = 0;
  /** Whether this node has set that flag, and so has to clear it. */
  setRetransFlg = false;
  /** Old-ring sequences that this node still has to multicast, in order, from `queueHead` on. */
  queue: number[] = [];
  queueHead = 0;
  /** Old-ring sequences that arrived encapsulated since the last visit (spec totem Q7). */
  readonly recoveredSeqs = new Set<number>();

  /**
   * @param memberRings the old ring of each new member, in the same order
   * @param transitionalMembers the new members that come from this node's old ring
   * @param installSeq the last packet that every member needs before the ring is installed
   */
  constructor(
    readonly memberRings: readonly RingId[],
    readonly transitionalMembers: readonly number[],
    public installSeq: number,
  ) {}

  get queueLength(): number {
    return this.queue.length - this.queueHead;
  }
}

/** The two sort queues, and how far messages have been received, delivered and freed (spec totem section 11). */
export class MessageState {
  regular: PacketStore;
  recovery: PacketStore;
  /** The ring whose normal mcasts `regular` holds (spec totem Q9). */
  regularRingId: RingId = NO_RING;
  /** "All received up to": the last packet before the first hole. */
  aru: number;
  /** The last packets that have been received, delivered and freed. */
  highSeqReceived: number;
  highDelivered: number;
  lastReleased: number;
  /** The last packet that every member is known to have (spec totem 11.5). */
  safeSeq: number;
  /** The sender of the packet `highDelivered`. */
  lastSender = NO_NODE;
  /** The last packet that this node has multicast, until every member has it. */
  unsafeSeq: number | null = null;
  /** This node's own count of its mcasts, which each of them carries. */
  thisSeqno: number;

  /** @param sequenceBase the sequence before a ring's first message, which is also the sequence of its first token */
  constructor(
    strideBytes: number,
    readonly sequenceBase: number,
  ) {
    this.regular = new PacketStore(strideBytes, sequenceBase);
    this.recovery = new PacketStore(strideBytes, sequenceBase);
    this.aru = sequenceBase;
    this.highSeqReceived = sequenceBase;
    this.highDelivered = sequenceBase;
    this.lastReleased = sequenceBase;
    this.safeSeq = sequenceBase;
    this.thisSeqno = toInt32(sequenceBase);
  }

  /** Advances this node's own count of its mcasts, which is signed on the wire. */
  countMcast(): void {
    this.thisSeqno = toInt32(this.thisSeqno + 1);
  }

  /** Advances aru up to the next hole. */
  advanceAru(store: PacketStore): void {
    while (this.aru !== this.highSeqReceived) {
      const next = sequenceAfter(this.aru);
      if (!store.has(next)) return;
      this.aru = next;
    }
  }

  /** Frees the packets of the regular queue up to and including `seq`. */
  release(seq: number): void {
    const signedDistance = toInt32(this.highDelivered - seq);
    if (signedDistance < 0)
      invariantViolated(
        `freeing packets up to ${seq}, but only those up to ${this.highDelivered} are delivered`,
      );
    this.regular.release(seq);
    this.lastReleased = seq;
  }
}

function toInt32(value: number): number {
  return value | 0;
}

/** What earlier visits of the ORF token have shown (spec totem section 10). */
export class RotationState {
  /** token.token_seq, token.aru and token.seq as they last arrived. */
  tokenSeq: number;
  lastAru: number;
  lastSeq = 0;
  /** token.aru as it left the last visit in OPERATIONAL. A change shows that the ring makes progress. */
  checkedAru = 0;
  /** token.token_seq and the time at the visit in which this node installed the ring. */
  installedTokenSeq = 0;
  installedMs = 0;
  /** token.seq as this node last sent it. */
  lastSentSeq: number;
  lastReceivedMs = 0;
  /** Consecutive visits at which token.aru was stuck, and at which token.seq was unchanged. */
  aruCount = 0;
  seqUnchanged = 0;
  /** The first message that this node lacked at the last visit, and since when the token has asked for it. */
  unansweredSeq = 0;
  unansweredSinceMs = 0;
  /** Consecutive visits at which the token requested that message and no other node had sent anything. */
  silentRotations = 0;

  constructor(sequenceBase: number) {
    this.tokenSeq = sequenceBefore(sequenceBase);
    this.lastAru = sequenceBase;
    this.lastSentSeq = sequenceBase;
  }
}

/** The last ORF or commit token that this node sent or holds (spec totem section 5, "saved token"). */
export class SavedToken {
  bytes = new Uint8Array(ORF_TOKEN_BYTES_MAX);
  view = new DataView(this.bytes.buffer);
  /** The length of the token in bytes. It is 0 until this node has had its first token. */
  length = 0;
  /** The successor in the ring that is being formed or is installed. */
  target = NO_NODE;
  /** When it was first sent, and when it was last sent. */
  passedMs = 0;
  sentMs = 0;

  /** Replaces it by a packet that was just encoded. */
  set(packet: Uint8Array): void {
    if (packet.length > this.bytes.length) {
      this.bytes = new Uint8Array(packet.length);
      this.view = new DataView(this.bytes.buffer);
    }
    this.bytes.set(packet);
    this.length = packet.length;
  }
}

/** The repair of lost packets in the current ring (spec totem 10.8). */
export class RepairState {
  /** The packets up to this one were sent at least `maxNetworkDelayMs` ago. */
  overdueSeq: number;
  /** The token's seq at `notedMs`, which becomes the next `overdueSeq`. */
  notedSeq: number;
  notedMs = 0;
  /** The first packet of this node's last retransmission. */
  resentSeq: number;
  /** How many retransmissions of that packet in a row have not ended its request. */
  failedAttempts = 0;
  /** When the token last showed that each other member is waiting for a lost packet. */
  readonly lackingMs = new Map<number, number>();
  /** What the next visit does first. Requests are left to the next member once they have kept this node from sending. */
  nextVisit: "answersRequests" | "sendsOwnPackets" = "answersRequests";

  constructor(sequenceBase: number) {
    this.overdueSeq = sequenceBase;
    this.notedSeq = sequenceBase;
    this.resentSeq = sequenceBase;
  }
}

/** How much this node sends in a visit (spec totem 10.1). */
export class FlowState {
  /** This node's share of the token's `fcc` (my_trc): the packets of its last visit, divided by that visit's scale. */
  transmitCount = 0;
  /** The packets that were waiting at the previous visit, and at this one (my_pbl, my_cbl). */
  previousBacklog = 0;
  currentBacklog = 0;
  /** Consecutive visits at which `fcc` was not 0, although nothing was new, missing or requested. */
  wrongCounts = 0;
}
