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

/**
 * The state of the nodes' negotiation about the members of the next ring. The negotiation starts from the members of
 * the installed ring. The state is kept across failed attempts, until the next ring is installed.
 */
export class GatherState {
  /**
   * The ids of all nodes that this node is considering for the next ring. `failed` lists those of them that are to be
   * excluded.
   */
  processors: number[];
  failed: number[] = [];
  /**
   * The ids of the nodes that agree with this node: their latest join message has the same `processors` and `failed`
   * lists.
   */
  readonly consensus = new Set<number>();
  /**
   * True if this node has put itself on the failed list, for example because it has failed to receive messages
   * (spec totem 13.2).
   */
  failedToReceive = false;
  /** The highest ring sequence number that this node has received from each node of another ring, by node id. */
  readonly heardSequences = new Map<number, number>();
  /** The ids of the nodes whose leave message has arrived. The log of the next membership change uses this set. */
  readonly leavers = new Set<number>();
  /** The reason why this node left its ring, or null while the node is still in a ring. */
  cause: Reason<CauseKind> | null = null;
  /**
   * The time at which this node left its ring. `lastTokenMs` is the time at which this node last had that ring's token.
   */
  startedMs = 0;
  lastTokenMs = 0;
  /** The time at which this node last entered the GATHER state from a different state. */
  enteredMs = 0;
  /**
   * The time at which this node last entered or re-entered the GATHER state. The node re-enters that state whenever
   * `processors` or `failed` changes.
   */
  changedMs = 0;
  /**
   * The time at which this node last sent a join message to all nodes. The value is reset whenever `enteredMs` is set,
   * so that the first join message is sent to all nodes.
   */
  joinToAllMs = LONG_AGO;

  constructor(members: readonly number[]) {
    this.processors = [...members];
  }

  /** Forgets which other nodes agree with this node, so that each of them has to send a matching join message again. */
  restartConsensus(ownNodeId: number): void {
    this.consensus.clear();
    this.consensus.add(ownNodeId);
  }

  /**
   * True if consensus has been reached: every candidate that is not on the failed list proposes the same ring as this
   * node.
   */
  get isAgreed(): boolean {
    return proposedMembers(this).every((id) => this.consensus.has(id));
  }
}

/**
 * The saved state of the ring that this node was in before the current membership change. The state is saved on first
 * entering COMMIT, and kept until the node is OPERATIONAL again (spec totem 7.2).
 */
export interface OldRing {
  readonly id: RingId;
  readonly aru: number;
  highSeqReceived: number;
}

/**
 * The state of one attempt at recovery, in which the members of a new ring exchange the messages that they are missing
 * from their old rings (spec totem section 8).
 */
export class RecoveryState {
  /** True once this node, as the representative, has sent the new ring's first token. */
  originatedOrfToken = false;
  /**
   * The number of consecutive token visits at which the token's retransmission flag was clear. A flag that is clear at
   * two visits in a row shows that no member has old messages left to resend.
   */
  retransFlgCount = 0;
  /**
   * The number of consecutive token visits at which recovery looked complete: `retransFlgCount` was above 2, and the
   * token's aru ("all received up to") had reached `installSeq`.
   */
  rotationCounter = 0;
  /** True if this node has set the token's retransmission flag, and is therefore responsible for clearing it. */
  setRetransFlg = false;
  /**
   * The sequence numbers of the old ring's packets that this node resends, in order. The entries from index `queueHead`
   * on have not been sent yet.
   */
  queue: number[] = [];
  queueHead = 0;
  /**
   * The sequence numbers of the old ring's packets that other members have resent, encapsulated in packets of the new
   * ring, since the last token visit (spec totem Q7).
   */
  readonly recoveredSeqs = new Set<number>();

  /**
   * @param memberRings the id of the old ring of each member of the new ring, in the order of the members
   * @param transitionalMembers the members of the new ring that come from the same old ring as this node
   * @param installSeq the sequence number of the last packet that every member must have before the ring is installed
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

/**
 * The stored packets of a ring member, in a regular and a recovery sort queue, and the sequence numbers up to which
 * packets have been received, delivered and freed (spec totem section 11).
 */
export class MessageState {
  regular: PacketStore;
  recovery: PacketStore;
  /** The id of the ring whose packets are stored in the sort queue `regular` (spec totem Q9). */
  regularRingId: RingId = NO_RING;
  /** "All received up to": the sequence number of the last packet before the first gap. */
  aru: number;
  /**
   * The highest sequence number that this node has received. `highDelivered` and `lastReleased` are those of the last
   * delivered packet and the last freed packet.
   */
  highSeqReceived: number;
  highDelivered: number;
  lastReleased: number;
  /** The sequence number up to which every member is known to have all packets (spec totem 11.5). */
  safeSeq: number;
  /** The id of the node that sent the most recently delivered packet, `highDelivered`. */
  lastSender = NO_NODE;
  /**
   * The sequence number of the last packet that this node has multicast, or null once every member has received that
   * packet.
   */
  unsafeSeq: number | null = null;
  /**
   * This node's counter of the multicast packets that it has sent. Each of those packets carries the counter's value.
   */
  thisSeqno: number;

  /**
   * @param sequenceBase the sequence number that precedes a ring's first message. A ring's first token carries this
   *   number too.
   */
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

  /**
   * Increments `thisSeqno`, this node's counter of its multicast packets. The counter wraps as a signed 32-bit integer,
   * as on the wire.
   */
  countMcast(): void {
    this.thisSeqno = toInt32(this.thisSeqno + 1);
  }

  /** Advances `aru` ("all received up to") over the consecutive packets in `store`, up to the next missing packet. */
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

/** The values that this node remembers from earlier visits of the regular (ORF) token (spec totem section 10). */
export class RotationState {
  /**
   * The field token_seq of the last token that arrived. `lastAru` and `lastSeq` hold the fields aru and seq of the same
   * token.
   */
  tokenSeq: number;
  lastAru: number;
  lastSeq = 0;
  /**
   * The token's aru ("all received up to") at the end of the last visit in the OPERATIONAL state. A change of this
   * value shows that the ring is making progress.
   */
  checkedAru = 0;
  /**
   * The token's token_seq at the visit in which this node installed the ring. `installedMs` is the time of that visit.
   */
  installedTokenSeq = 0;
  installedMs = 0;
  /** The token's seq (the highest sequence number sent in the ring) when this node last forwarded the token. */
  lastSentSeq: number;
  lastReceivedMs = 0;
  /**
   * The number of consecutive token visits at which the token's aru was stuck because a member was missing a packet.
   * `seqUnchanged` counts the consecutive visits at which the token's seq was unchanged.
   */
  aruCount = 0;
  seqUnchanged = 0;
  /**
   * The sequence number of the first message that this node was missing at the last token visit. `unansweredSinceMs` is
   * the time since which the token has been requesting that message.
   */
  unansweredSeq = 0;
  unansweredSinceMs = 0;
  /**
   * The number of consecutive token visits at which the token requested the message `unansweredSeq`, and no other node
   * had sent anything.
   */
  silentRotations = 0;

  constructor(sequenceBase: number) {
    this.tokenSeq = sequenceBefore(sequenceBase);
    this.lastAru = sequenceBase;
    this.lastSentSeq = sequenceBase;
  }
}

/**
 * A copy of the last regular (ORF) token or commit token that this node has sent or is holding. The copy is kept for
 * retransmission (spec totem section 5, "saved token").
 */
export class SavedToken {
  bytes = new Uint8Array(ORF_TOKEN_BYTES_MAX);
  view = new DataView(this.bytes.buffer);
  /** The length of the token in bytes. It is 0 until this node has had its first token. */
  length = 0;
  /**
   * The id of the node to which the token is sent: this node's successor in the installed ring, or in the ring that is
   * being formed.
   */
  target = NO_NODE;
  /**
   * The time at which this node first sent the saved token. `sentMs` is the time of the latest transmission or
   * retransmission.
   */
  passedMs = 0;
  sentMs = 0;

  /** Replaces the saved token with a copy of a newly encoded token. */
  set(packet: Uint8Array): void {
    if (packet.length > this.bytes.length) {
      this.bytes = new Uint8Array(packet.length);
      this.view = new DataView(this.bytes.buffer);
    }
    this.bytes.set(packet);
    this.length = packet.length;
  }
}

/** The state of the retransmission of lost packets in the current ring (spec totem 10.8). */
export class RepairState {
  /**
   * The sequence number up to which all packets were sent at least `maxNetworkDelayMs` ago. If such a packet is still
   * missing, it counts as lost.
   */
  overdueSeq: number;
  /** The token's highest sequence number (seq) at the time `notedMs`. This value becomes the next `overdueSeq`. */
  notedSeq: number;
  notedMs = 0;
  /** The sequence number of the first packet that this node resent in its latest token visit with retransmissions. */
  resentSeq: number;
  /**
   * The number of consecutive retransmissions of the packet `resentSeq` after which that packet was still being
   * requested.
   */
  failedAttempts = 0;
  /**
   * For each other member, by node id, the time at which the token last showed that the member was waiting for a lost
   * packet.
   */
  readonly lackingMs = new Map<number, number>();
  /**
   * Whether the next token visit begins by answering retransmit requests, or by sending this node's own packets. After
   * retransmissions have kept this node from sending its own packets, the node leaves the requests to the next member.
   */
  nextVisit: "answersRequests" | "sendsOwnPackets" = "answersRequests";

  constructor(sequenceBase: number) {
    this.overdueSeq = sequenceBase;
    this.notedSeq = sequenceBase;
    this.resentSeq = sequenceBase;
  }
}

/** The flow control state, which determines how many packets this node may send in a token visit (spec totem 10.1). */
export class FlowState {
  /**
   * This node's contribution to the token's flow control count `fcc` (my_trc in C Corosync). It is the number of
   * packets that this node sent in its last token visit, divided by the window scale of that visit.
   */
  transmitCount = 0;
  /**
   * The number of packets that were waiting to be sent at the previous token visit (my_pbl in C Corosync).
   * `currentBacklog` is the number at the current visit (my_cbl).
   */
  previousBacklog = 0;
  currentBacklog = 0;
  /**
   * The number of consecutive token visits at which the token's flow control count `fcc` was not 0, although no packet
   * was new, missing or requested.
   */
  wrongCounts = 0;
}

/** What a member needs to tell that the token is waiting behind packets in the installed ring (spec totem 10.10). */
export class QueuedTokenState {
  /** The new packets that have arrived since the token's last visit, or since this node's last progress notice. */
  packets = 0;
  /** When this node sent its last progress notice. */
  noticeMs = LONG_AGO;
  /** When this node last sent or received a progress notice, and so restarted its timeouts. */
  restartedMs = LONG_AGO;
  /** Whether the other members have ever sent more in one rotation than this node's configured window allows. */
  hasSeenGrowth = false;
}
