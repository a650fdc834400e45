import type { CauseKind, Reason, RingId } from "@corosync/virtual-synchrony";
import type { TotemBehaviour } from "../totem-behaviour.ts";
import type { CommitToken } from "../wire/commit-token.ts";
import { ORF_TOKEN_BYTES_MAX } from "../wire/orf-token.ts";
import { NO_RING } from "../wire/ring-id-field.ts";
import { newRingCounters, TokenTimes } from "./counters.ts";
import { Deadlines, Timer } from "./deadlines.ts";
import { PacketBatch, type RingEnvironment, type UpperLayer } from "./environment.ts";
import { FailureDetector } from "./failure-detector.ts";
import { PacketStore, SORT_QUEUE_SLOTS } from "./packet-store.ts";
import type { Peer, Unreachable } from "./peer.ts";
import { RttEstimator } from "./rtt-estimator.ts";
import type { TotemConfig } from "./totem-config.ts";

/** The state of a node in the membership protocol (spec totem section 4). */
export type MembershipState = "operational" | "gather" | "commit" | "recovery";

/** The reasons for entering GATHER, each with its number and text for the log (spec totem 4.3). */
export const GatherReason = {
  consensusTimeout: [0, "consensus timeout"],
  tokenLostInOperational: [2, "The token was lost in the OPERATIONAL state."],
  consensusTimeoutExpired: [3, "The consensus timeout expired."],
  tokenLostInCommit: [4, "The token was lost in the COMMIT state."],
  tokenLostInRecovery: [5, "The token was lost in the RECOVERY state."],
  failedToReceive: [6, "failed to receive"],
  foreignMessageInOperational: [7, "foreign message in operational state"],
  foreignMessageInGather: [8, "foreign message in gather state"],
  mergeInOperational: [9, "merge during operational state"],
  mergeInGather: [10, "merge during gather state"],
  mergeDuringJoin: [11, "merge during join"],
  joinInOperational: [12, "join during operational state"],
  joinInCommit: [13, "join during commit state"],
  joinInRecovery: [14, "join during recovery"],
  interfaceChange: [15, "interface change"],
  nodeFailed: [16, "a node has failed"],
} as const;

export type GatherReason = (typeof GatherReason)[keyof typeof GatherReason];

/** The changes of state, so that the modules of the states need not import each other. */
export interface Transitions {
  /** @param by the node that caused it; by default this node */
  gather(reason: GatherReason, by?: number): void;
  commit(token: CommitToken): void;
  recovery(token: CommitToken): void;
  operational(): void;
}

/** Bytes of a mcast header and of the packet that it may encapsulate, on top of a totempg packet. */
const MCAST_HEADERS_BYTES = 2 * 45;

/**
 * The variables of one ring member (spec totem section 4), without their `my_`. The modules beside
 * this file work on it, each for one state or one concern.
 */
export class RingCore {
  state: MembershipState = "operational";
  started = false;
  /** Time of the input being handled, in milliseconds of a monotonic clock. */
  nowMs = 0;

  ringId: RingId = NO_RING;
  oldRingId: RingId = NO_RING;
  /** Highest ring sequence heard of. */
  tokenRingSequence = 0;

  /** Members of the last operational ring, ascending. */
  members: number[] = [];
  processors: number[] = [];
  failed: number[] = [];
  readonly consensus = new Set<number>();
  newMembers: readonly number[] = [];
  /** The old ring of each node in `newMembers`, in the same order. */
  newMemberRings: readonly RingId[] = [];
  transitionalMembers: readonly number[] = [];
  deliverMembers: readonly number[] = [];
  /** The highest ring sequence heard from each node of another ring, while this node looks for a ring. */
  readonly heardSequences = new Map<number, number>();
  /** Nodes that count as failed because their joins listed this node as failed, with those joins' ring sequence. */
  readonly excluders = new Map<number, number>();
  /** The excluders that were taken back since the consensus timer last expired. */
  readonly takenBack = new Set<number>();
  /** The last known state of other nodes, and the nodes that cannot share a ring with this one. */
  readonly peers = new Map<number, Peer>();
  readonly unreachable = new Map<number, Unreachable>();
  /** The nodes that this node's latest join named as unreachable. The other nodes still act on that list. */
  reportedUnreachable: readonly number[] = [];
  /** When this node left its ring to look for the next. */
  gatheringSinceMs = 0;
  /** When this node last entered GATHER from another state. */
  listeningSinceMs = 0;
  /** The nodes whose one-way link has been logged. */
  readonly loggedOneWay = new Set<number>();
  /** Nodes whose leave message was heard, for the log of the next membership. */
  readonly leavers = new Set<number>();
  /** Why this node left its ring; null while it has one. */
  cause: Reason<CauseKind> | null = null;
  /** When this node last had the token of the ring that it left. */
  lastTokenOfRingMs = 0;

  /** The sequence before a ring's first message, which is also the sequence of its first token. */
  readonly sequenceOrigin: number;
  aru: number;
  highSeqReceived: number;
  highDelivered: number;
  lastReleased: number;
  /** The last packet that this node has multicast, until every member has it. */
  unsafeSeq: number | null = null;
  lastAru: number;
  aruCount = 0;
  tokenSeq: number;
  lastSeq = 0;
  seqUnchanged = 0;
  /** Consecutive visits at which `fcc` was not 0, although nothing was new, missing or requested. */
  wrongCounts = 0;
  /** The first message that this node lacked at the last visit, and since when the token has asked for it. */
  unansweredSeq = 0;
  unansweredSinceMs = 0;
  /** Consecutive visits at which the token requested that message and no other node had sent anything. */
  silentRotations = 0;
  tokenHeld = false;
  /** Whether an idle token is held early, which requires that every member is one of our nodes. */
  holdsEarly = false;
  /** Whether the saved token is held and no copy of it has been sent yet. */
  tokenRests = false;
  receivedFlg = true;
  /** Packets sent in the last visit (my_trc), previous and current backlog (my_pbl, my_cbl). */
  transmitCount = 0;
  previousBacklog = 0;
  currentBacklog = 0;
  orfTokenDiscard = false;
  originatedOrfToken = false;
  failedToReceive = false;
  waitingTransAck = true;
  thisSeqno: number;
  /** Packets of this visit that are sent after the token (spec totem 20). */
  latePackets = 0;
  /** token.seq of the token this node sent last; bounds requests when accelerated (spec totem 20). */
  lastSentTokenSeq: number;

  /** Snapshot of the old ring, kept until OPERATIONAL (spec totem 7.2). */
  oldRingSaved = false;
  oldAru: number;
  oldHighSeqReceived: number;

  installSeq: number;
  retransFlgCount = 0;
  rotationCounter = 0;
  setRetransFlg = false;
  /** Old-ring sequences that this node still has to multicast in RECOVERY, in order. */
  retransQueue: number[] = [];
  retransQueueHead = 0;
  /** Old-ring sequences that arrived encapsulated since the last visit (spec totem Q7). */
  readonly recoveredSeqs = new Set<number>();

  /** Successor in the ring being formed or installed. */
  tokenTarget = 0;
  /** The last ORF or commit token this node sent or holds (spec totem section 5, "saved token"). */
  savedToken = new Uint8Array(ORF_TOKEN_BYTES_MAX);
  savedTokenView = new DataView(this.savedToken.buffer);
  savedTokenLength = 0;
  lastTokenReceivedMs = 0;
  /** When the saved token was first sent, and when it was last sent. */
  tokenPassedMs = 0;
  tokenSentMs = 0;
  /** Whether the representative may hold the token before it comes back, and whether a member has asked for it. */
  tokenMayBeHeld = false;
  tokenRequested = false;
  /** How long the token had been held when a C member last gave up on it, and the longest hold that follows. */
  abandonedHoldMs = 0;
  holdLimitMs = Number.POSITIVE_INFINITY;
  readonly rtt = new RttEstimator();
  readonly detector: FailureDetector;
  /** What the log has said about timeouts that differ among the members. */
  readonly loggedTokenMismatches = new Set<number>();
  loggedFailureTimeout = "";
  lastPauseCheckMs = 0;
  /** The length and end time of the latest pause of this process. */
  pause = { ms: 0, endMs: 0 };

  regular: PacketStore;
  recovery: PacketStore;
  /** The ring whose normal mcasts `regular` holds (spec totem Q9). */
  regularRingId: RingId = NO_RING;
  batch: PacketBatch;

  readonly counters = newRingCounters();
  readonly tokenTimes = new TokenTimes();
  readonly deadlines: Deadlines;
  transitions!: Transitions;
  /** Largest totempg packet (net_mtu of spec totem 2.9). */
  readonly netMtuBytes: number;
  /** The length up to which new packets are filled, and the visits without loss that filled one since it changed. */
  packetLimitBytes: number;
  losslessVisits = 0;
  /** Packets of a visit that may follow the token (spec totem section 20). */
  acceleratedWindowPackets: number;
  /** Callbacks that run after each token visit, newest first (spec totem 14.4). */
  readonly tokenSent: (() => void)[] = [];

  constructor(
    readonly nodeId: number,
    public config: TotemConfig,
    readonly environment: RingEnvironment,
    readonly upper: UpperLayer,
    /** Longest packet that the transport takes. */
    packetBytes: number,
    readonly behaviour: TotemBehaviour,
  ) {
    this.netMtuBytes = packetBytes - MCAST_HEADERS_BYTES;
    this.packetLimitBytes = this.netMtuBytes;
    this.detector = new FailureDetector(config.failureTimeoutMs);
    const strideBytes = (this.netMtuBytes + MCAST_HEADERS_BYTES + 7) & ~7;
    const origin = config.sequenceOrigin ?? 0;
    this.sequenceOrigin = origin;
    this.thisSeqno = origin | 0;
    this.tokenSeq = (origin - 1) >>> 0;
    this.aru = this.highSeqReceived = this.highDelivered = origin;
    this.lastReleased = this.lastAru = this.lastSentTokenSeq = this.installSeq = origin;
    this.oldAru = this.oldHighSeqReceived = origin;
    this.regular = new PacketStore(strideBytes, origin);
    this.recovery = new PacketStore(strideBytes, origin);
    this.batch = packetBatch(config);
    this.acceleratedWindowPackets = acceleratedWindow(config);
    this.deadlines = new Deadlines((deadlineMs) => environment.wakeAt(deadlineMs));
  }

  /** Applies a new configuration. Running timers keep their deadlines, and netmtu does not change. */
  reconfigure(config: TotemConfig): void {
    const { missCountConst, acceleratedWindowPackets } = this.config;
    this.config = config;
    this.holdLimitMs = Number.POSITIVE_INFINITY;
    this.loggedTokenMismatches.clear();
    this.detector.reconfigure(config.failureTimeoutMs, this.nowMs);
    if (this.started) this.armProbe();
    this.batch = packetBatch(config);
    this.acceleratedWindowPackets = acceleratedWindow(config);
    if (
      config.missCountConst !== missCountConst ||
      config.acceleratedWindowPackets !== acceleratedWindowPackets
    ) {
      this.logIgnoredAcceleration();
    }
  }

  /** Logs a warning if `accelerated_window` has no effect. Called once for each configuration. */
  logIgnoredAcceleration(): void {
    const { missCountConst, acceleratedWindowPackets } = this.config;
    if (this.acceleratedWindowPackets === acceleratedWindowPackets) return;
    this.log(
      "warning",
      `accelerated_window ${acceleratedWindowPackets} is ignored: it requires a miss_count_const of at least ${ACCELERATION_MISS_COUNT_MIN}, but that is ${missCountConst}.`,
    );
  }

  get isRepresentative(): boolean {
    return this.ringId.representative === this.nodeId;
  }

  get retransQueueLength(): number {
    return this.retransQueue.length - this.retransQueueHead;
  }

  log(level: Parameters<RingEnvironment["log"]>[0], text: string): void {
    this.environment.log(level, text);
  }

  armTokenTimers(): void {
    const { config, deadlines, nowMs } = this;
    deadlines.arm(Timer.token, nowMs + config.tokenTimeoutMs);
    if (config.tokenWarningPercent > 0) deadlines.arm(Timer.tokenWarning, nowMs + this.tokenWarningMs);
  }

  get tokenWarningMs(): number {
    return Math.max(1, Math.trunc((this.config.tokenWarningPercent * this.config.tokenTimeoutMs) / 100));
  }

  /**
   * The heartbeat timeout, or 0 when it is disabled or not shorter than the token timeout (spec totem section 5). It
   * follows the current configuration: after the token timeout is raised, the value from startup would mistake every
   * pause of the token for a loss.
   */
  get heartbeatMs(): number {
    const { heartbeatFailuresAllowed, tokenRetransmitMs, maxNetworkDelayMs, tokenTimeoutMs } = this.config;
    if (heartbeatFailuresAllowed === 0) return 0;
    const total = heartbeatFailuresAllowed * tokenRetransmitMs + maxNetworkDelayMs;
    return total >= tokenTimeoutMs ? 0 : total;
  }

  armProbe(): void {
    this.deadlines.arm(Timer.probe, this.detector.nextPollMs(this.nowMs));
  }

  /** Discards the progress of an unfinished recovery (spec totem 8.5). */
  restoreOldRing(): void {
    this.aru = this.oldAru;
    this.highSeqReceived = this.oldHighSeqReceived;
    this.log(
      "debug",
      `Restoring instance->my_aru ${this.aru.toString(16)} my high seq received ${this.highSeqReceived.toString(16)}`,
    );
  }

  /** Replaces the saved token by a packet that was just encoded. */
  saveToken(packet: Uint8Array): void {
    if (packet.length > this.savedToken.length) {
      this.savedToken = new Uint8Array(packet.length);
      this.savedTokenView = new DataView(this.savedToken.buffer);
    }
    this.savedToken.set(packet);
    this.savedTokenLength = packet.length;
  }

  /** Sends the saved token to the successor; false when that is not a configured member. */
  sendSavedToken(): boolean {
    this.tokenRests = false;
    return this.environment.sendToken(this.tokenTarget, this.savedToken, this.savedTokenLength);
  }

  /** Advances aru up to the next hole. */
  advanceAru(store: PacketStore): void {
    while (this.aru !== this.highSeqReceived) {
      const next = (this.aru + 1) >>> 0;
      if (!store.has(next)) return;
      this.aru = next;
    }
  }
}

function packetBatch({ maxMessagesPackets }: TotemConfig): PacketBatch {
  return new PacketBatch(Math.min(maxMessagesPackets, SORT_QUEUE_SLOTS));
}

/**
 * The lowest `miss_count_const` that allows acceleration. With less, members mistake late packets for lost ones
 * (measured: spec totem section 20). The local value is enough to check, because members share their configuration.
 */
const ACCELERATION_MISS_COUNT_MIN = 3;

function acceleratedWindow({ acceleratedWindowPackets, missCountConst }: TotemConfig): number {
  return missCountConst < ACCELERATION_MISS_COUNT_MIN ? 0 : acceleratedWindowPackets;
}
