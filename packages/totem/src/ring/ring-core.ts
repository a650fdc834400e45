import { invariantViolated, type LogLevel, LogLimiter } from "@corosync/support";
import type { RingId } from "@corosync/virtual-synchrony";
import type { TotemBehaviour } from "../totem-behaviour.ts";
import type { CommitToken } from "../wire/commit-token.ts";
import { Mcast } from "../wire/mcast.ts";
import { formatRingId, NO_RING } from "../wire/ring-id-field.ts";
import { CongestionWindow } from "./congestion-window.ts";
import { newRingCounters } from "./counters.ts";
import { Deadlines, Timer } from "./deadlines.ts";
import { PacketBatch, type RingEnvironment, type UpperLayer } from "./environment.ts";
import { FailureDetector, nodesToWatch } from "./failure-detector.ts";
import { LocalHealth } from "./local-health.ts";
import { SORT_QUEUE_SLOTS } from "./packet-store.ts";
import {
  createActivePolicy,
  type MembershipPolicy,
  PASSIVE_POLICY,
  type Separation,
} from "./policy/membership-policy.ts";
import {
  FlowState,
  GatherState,
  type MembershipState,
  MessageState,
  type OldRing,
  QueuedTokenState,
  type RecoveryState,
  RepairState,
  RotationState,
  SavedToken,
} from "./ring-state.ts";
import { RttEstimator } from "./rtt-estimator.ts";
import { TimeoutWarnings } from "./timeout-warnings.ts";
import { TokenHold } from "./token-hold.ts";
import { TokenTimes } from "./token-times.ts";
import { NO_FAILURE_TIMEOUT, type TotemConfig } from "./totem-config.ts";

/**
 * The reasons for entering the GATHER state, in which nodes agree on the next ring. Each reason has a number and a text
 * for the log (spec totem 4.3).
 */
export const GatherReason = {
  /** The consensus timer has expired, and the nodes that did not agree are now on the failed list. */
  consensusTimeout: { number: 0, text: "consensus timeout" },
  tokenLostInOperational: { number: 2, text: "token timeout in OPERATIONAL" },
  /** The token counts as lost in GATHER, usually because the nodes had agreed but no commit token has come. */
  consensusTimeoutExpired: { number: 3, text: "no consensus in time" },
  tokenLostInCommit: { number: 4, text: "token timeout in COMMIT" },
  tokenLostInRecovery: { number: 5, text: "token timeout in RECOVERY" },
  failedToReceive: { number: 6, text: "a missing message was never received" },
  foreignMessageInOperational: { number: 7, text: "message from another ring received in OPERATIONAL" },
  foreignMessageInGather: { number: 8, text: "message from another ring received in GATHER" },
  mergeInOperational: { number: 9, text: "merge detected in OPERATIONAL" },
  mergeInGather: { number: 10, text: "merge detected in GATHER" },
  mergeDuringJoin: { number: 11, text: "a join message changed the candidates for the next ring" },
  joinInOperational: { number: 12, text: "join received in OPERATIONAL" },
  joinInCommit: { number: 13, text: "join received in COMMIT" },
  joinInRecovery: { number: 14, text: "join received in RECOVERY" },
  interfaceChange: { number: 15, text: "interface change" },
  nodeFailed: { number: 16, text: "a node has failed" },
} as const;

export type GatherReason = (typeof GatherReason)[keyof typeof GatherReason];

/**
 * The functions that enter each of the four membership states. The modules of the states call each other through this
 * interface, so that they do not have to import each other.
 */
export interface Transitions {
  /**
   * Enters the GATHER state, in which the nodes agree on the members of the next ring.
   * @param by the id of the node that caused the change. Defaults to this node.
   */
  gather(reason: GatherReason, by?: number): void;
  commit(token: CommitToken): void;
  recovery(token: CommitToken): void;
  operational(): void;
}

/** Bytes of a mcast header and of the packet that it may encapsulate, on top of a totempg packet. */
const MCAST_HEADERS_BYTES = 2 * Mcast.payloadAt;
/** Stored packets begin at multiples of this many bytes. */
const SLOT_ALIGNMENT = 8;

/** The states that may follow each state (spec totem section 12). A ring of one goes from OPERATIONAL to COMMIT. */
const NEXT_STATES: Readonly<Record<MembershipState, readonly MembershipState[]>> = {
  operational: ["gather", "commit"],
  gather: ["gather", "commit"],
  commit: ["gather", "recovery"],
  recovery: ["gather", "operational"],
};

/**
 * The mutable state of one ring member. The other modules in this folder operate on this state, and each of them
 * handles one membership state or one concern. Those modules change the membership state through `transitions`, whose
 * functions do the work of entering a state and call the `become…` methods.
 */
export class RingCore {
  /** True while the ring is running. The ring ignores all input before it is started and after it is stopped. */
  started = false;
  /** The time of the packet or timer that is currently being handled, in milliseconds of a monotonic clock. */
  nowMs = 0;

  /** The id of the installed ring. From the COMMIT state on, this is the id of the ring that is being formed. */
  ringId: RingId = NO_RING;
  /**
   * The node ids of the members of the ring `ringId`, in ascending order. In the OPERATIONAL state, the list equals
   * `members`.
   */
  newMembers: readonly number[] = [];
  /** The node ids of the members of the last installed ring, in ascending order. */
  members: readonly number[] = [];
  /** The highest ring sequence number that this node has seen. */
  tokenRingSequence = 0;
  /**
   * True until the services have acknowledged the latest configuration change, which they do after synchronizing
   * (spec totem 10.5).
   */
  waitingTransAck = true;

  #state: MembershipState = "operational";
  gather = new GatherState([]);
  #oldRing: OldRing | null = null;
  #recovery: RecoveryState | null = null;

  readonly messages: MessageState;
  readonly rotation: RotationState;
  readonly savedToken = new SavedToken();
  readonly hold: TokenHold = new TokenHold(this);
  readonly flow = new FlowState();
  repair: RepairState;
  queuedToken = new QueuedTokenState();
  readonly congestion = new CongestionWindow();
  readonly policy: MembershipPolicy;
  /** The nodes that the membership policy currently tells the ring to ignore, by node id, each with the reason. */
  separations: ReadonlyMap<number, Separation> = new Map();
  readonly rtt = new RttEstimator();
  readonly detector: FailureDetector;
  /**
   * The state of pause detection (spec totem 13.3). `checkedMs` is the last time at which this process was known to be
   * running. `ms` and `endMs` are the duration and the end time of the latest pause. Until `recoveredMs`, a stall may be
   * the effect of a pause, even of one that was too short to be recorded.
   */
  readonly pause = { checkedMs: 0, ms: 0, endMs: 0, recoveredMs: 0 };
  readonly health = new LocalHealth();
  /**
   * Limits the rate at which retransmit requests and a queued token are logged. A request can stay in the token for
   * thousands of rotations.
   */
  readonly requestLog = new LogLimiter();
  readonly timeoutWarnings = new TimeoutWarnings();

  readonly counters = newRingCounters();
  readonly tokenTimes = new TokenTimes();
  readonly deadlines: Deadlines;
  batch: PacketBatch;
  /**
   * The maximum length of a packet of the process-group layer (totempg), in bytes. This is net_mtu of spec totem 2.9.
   */
  readonly netMtuBytes: number;
  /** Callbacks that run after each token visit, newest first (spec totem 14.4). */
  readonly tokenCallbacks: (() => void)[] = [];

  constructor(
    readonly nodeId: number,
    public config: TotemConfig,
    readonly environment: RingEnvironment,
    readonly upper: UpperLayer,
    /** The maximum packet length that the transport accepts, in bytes. */
    packetBytes: number,
    readonly behaviour: TotemBehaviour,
    readonly transitions: Transitions,
  ) {
    const sequenceBase = config.sequenceBase ?? 0;
    this.netMtuBytes = packetBytes - MCAST_HEADERS_BYTES;
    const alignedBytes = Math.ceil(packetBytes / SLOT_ALIGNMENT) * SLOT_ALIGNMENT;
    this.messages = new MessageState(alignedBytes, sequenceBase);
    this.rotation = new RotationState(sequenceBase);
    this.repair = new RepairState(sequenceBase);
    this.policy = behaviour.handlePartialPartitions
      ? createActivePolicy(nodeId, environment)
      : PASSIVE_POLICY;
    this.detector = new FailureDetector(config.failureTimeoutMs);
    this.batch = packetBatch(config);
    this.congestion.configure(config);
    this.deadlines = new Deadlines((deadlineMs) => environment.wakeAt(deadlineMs));
  }

  get state(): MembershipState {
    return this.#state;
  }

  /**
   * The saved state of the ring that this node is coming from. It may be read only from the first COMMIT state of a
   * membership change until the new ring is installed.
   */
  get oldRing(): OldRing {
    return this.#oldRing ?? invariantViolated(`no old ring is saved in state ${this.#state}`);
  }

  /** The state of the current recovery attempt. It may be read only in the RECOVERY state. */
  get recovery(): RecoveryState {
    if (this.#state !== "recovery" || this.#recovery === null)
      invariantViolated(`recovery data is being used outside RECOVERY, in state ${this.#state}`);
    return this.#recovery;
  }

  /** Sets the membership state to GATHER, and discards the progress of an unfinished recovery (spec totem 8.5). */
  becomeGather(): void {
    if (this.#state === "recovery") this.#restoreOldRing();
    this.#become("gather");
  }

  /**
   * Sets the membership state to COMMIT, and adopts the ring id and the members from a commit token. The first attempt
   * of a membership change saves the state of the old ring, and later attempts keep that saved state.
   */
  becomeCommit(ringId: RingId, members: readonly number[]): void {
    // A ring id that is used twice would let packets of one ring pass for those of the other.
    if (ringId.sequence <= this.ringId.sequence)
      invariantViolated(`ring ${formatRingId(ringId)} cannot follow ring ${formatRingId(this.ringId)}`);
    if (!members.includes(this.nodeId))
      invariantViolated(
        `node ${this.nodeId} is committing to a ring without itself, of nodes ${members.join(", ")}`,
      );
    this.#become("commit");
    if (this.#oldRing === null) this.#saveOldRing();
    this.ringId = ringId;
    this.tokenRingSequence = ringId.sequence;
    this.newMembers = members;
  }

  becomeRecovery(recovery: RecoveryState): void {
    this.#become("recovery");
    this.#recovery = recovery;
    this.repair = new RepairState(this.messages.sequenceBase);
  }

  /**
   * Sets the membership state to OPERATIONAL, and discards all data of the membership change. `members` must already
   * hold the new ring's members, because they become the initial candidates of the next membership change.
   */
  becomeOperational(): void {
    this.#become("operational");
    this.gather = new GatherState(this.members);
    this.queuedToken = new QueuedTokenState();
    this.#oldRing = null;
    this.#recovery = null;
  }

  #become(next: MembershipState): void {
    if (!NEXT_STATES[this.#state].includes(next))
      invariantViolated(`state ${next} cannot follow ${this.#state} in ring ${formatRingId(this.ringId)}`);
    this.#state = next;
  }

  #saveOldRing(): void {
    const { aru, highSeqReceived } = this.messages;
    this.#oldRing = { id: this.ringId, aru, highSeqReceived };
    this.log(
      "debug",
      `Old ring saved: aru ${aru.toString(16)}, highest received ${highSeqReceived.toString(16)}`,
    );
  }

  #restoreOldRing(): void {
    const { aru, highSeqReceived } = this.oldRing;
    this.messages.aru = aru;
    this.messages.highSeqReceived = highSeqReceived;
    this.log(
      "debug",
      `Old ring restored: aru ${aru.toString(16)}, highest received ${highSeqReceived.toString(16)}`,
    );
  }

  /** Applies a new configuration. Running timers keep their deadlines, and netmtu does not change. */
  reconfigure(config: TotemConfig): void {
    this.config = config;
    this.hold.reconfigured();
    this.timeoutWarnings.reconfigured(this.nowMs);
    this.detector.reconfigure(config.failureTimeoutMs, this.nowMs);
    if (this.started) this.armProbe();
    this.batch = packetBatch(config);
    this.congestion.configure(config);
  }

  /**
   * Returns true if this node is ignoring the node `nodeId`, for example because of a quarantine. This node then drops
   * the packets with which that node would take part in a ring (spec totem 6.8).
   */
  ignores(nodeId: number): boolean {
    return this.separations.has(nodeId);
  }

  /**
   * True if this node has installed a new ring, but other members may still be in the RECOVERY state. That is possible
   * until the token has returned to this node. If a membership change began now, those members would start with their
   * old failed lists, and would exclude the same nodes again and again.
   *
   * In a ring of one node, the value is true until the services have synchronized, but for at most `mergeMs`. Otherwise
   * the node would keep its old quorum throughout the next membership change.
   */
  get isBeingInstalled(): boolean {
    const { rotation } = this;
    if (this.#state !== "operational" || !this.behaviour.awaitInstallation) return false;
    if (this.members.length > 1) return rotation.tokenSeq === rotation.installedTokenSeq;
    return this.waitingTransAck && this.nowMs - rotation.installedMs < this.config.mergeMs;
  }

  /** Returns true if any of the given nodes is known to run C Corosync. */
  includesCNode(nodeIds: readonly number[]): boolean {
    return nodeIds.some((id) => this.policy.observe(id).kind === "c");
  }

  /** The failure timeout in effect, which is infinite if there is none. */
  get #failureLimitMs(): number {
    const { timeoutMs } = this.detector;
    return timeoutMs === NO_FAILURE_TIMEOUT ? Number.POSITIVE_INFINITY : timeoutMs;
  }

  /**
   * How long a node may be silent before the other nodes start to exclude it, in milliseconds. This is the token
   * timeout, or the failure timeout if that is shorter.
   */
  get silenceLimitMs(): number {
    return Math.min(this.config.tokenTimeoutMs, this.#failureLimitMs);
  }

  /**
   * The consensus timeout in effect, in milliseconds. The value is the configured timeout, but at most twice the
   * failure timeout. Silent nodes are excluded after one failure timeout, so the rest of the wait is only for nodes
   * that answer but do not agree. Nodes that may already be in the COMMIT state are given the full configured timeout
   * instead.
   */
  get consensusMs(): number {
    return Math.min(this.config.consensusMs, 2 * this.#failureLimitMs);
  }

  get isRepresentative(): boolean {
    return this.ringId.representative === this.nodeId;
  }

  log(level: LogLevel, text: string): void {
    this.environment.log(level, text);
  }

  /** Counts and reports a packet or message that was dropped as malformed. */
  malformed(from: string, reason: string): void {
    this.counters.malformed_rx++;
    this.environment.malformed(from, reason);
  }

  armTokenTimers(): void {
    const { config, deadlines, nowMs } = this;
    deadlines.arm(Timer.token, nowMs + config.tokenTimeoutMs);
    if (config.tokenWarningPercent > 0) deadlines.arm(Timer.tokenWarning, nowMs + this.tokenWarningMs);
  }

  get tokenWarningMs(): number {
    const { tokenWarningPercent, tokenTimeoutMs } = this.config;
    const warningMs = Math.trunc((tokenWarningPercent * tokenTimeoutMs) / 100);
    return Math.max(1, warningMs);
  }

  /**
   * The heartbeat timeout in milliseconds, or null if it is disabled or is not shorter than the token timeout
   * (spec totem section 5). The value is computed from the current configuration. If the value from startup were kept
   * after the token timeout had been raised, every pause of the token would be mistaken for a token loss.
   */
  get heartbeatMs(): number | null {
    const { heartbeatFailuresAllowed, tokenRetransmitMs, maxNetworkDelayMs, tokenTimeoutMs } = this.config;
    if (heartbeatFailuresAllowed === 0) return null;
    const total = heartbeatFailuresAllowed * tokenRetransmitMs + maxNetworkDelayMs;
    return total >= tokenTimeoutMs ? null : total;
  }

  /** Tells the failure detector which nodes are in the ring, or are candidates for the next ring. */
  watchNodes(nodeIds: readonly number[]): void {
    if (!this.behaviour.detectFailures) return;
    const nodes = nodeIds.map((nodeId) => ({
      nodeId,
      kind: this.policy.observe(nodeId).kind,
      isMember: this.members.includes(nodeId),
    }));
    this.detector.watch(nodesToWatch(this.nodeId, nodes), this.nowMs);
    this.armProbe();
  }

  /** Arms the timer for the next poll of the failure detector. */
  armProbe(): void {
    const { deadlines, detector, nowMs } = this;
    const dueMs = detector.schedulePoll(nowMs);
    // A poll that fell due while no node was watched must not pass for a late timer (spec totem 6.9).
    deadlines.arm(Timer.probe, deadlines.isArmed(Timer.probe) ? dueMs : Math.max(dueMs, nowMs));
  }

  /**
   * Sends the saved token (the last token that this node sent or is holding) to the next node in the ring. Returns
   * false if that node is not in the member list.
   */
  sendSavedToken(): boolean {
    const { target, bytes, length } = this.savedToken;
    this.hold.released();
    return this.environment.sendToken(target, bytes, length);
  }
}

function packetBatch({ maxMessagesPackets }: TotemConfig): PacketBatch {
  return new PacketBatch(Math.min(maxMessagesPackets, SORT_QUEUE_SLOTS));
}
