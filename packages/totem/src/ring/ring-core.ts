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
  type RecoveryState,
  RepairState,
  RotationState,
  SavedToken,
} from "./ring-state.ts";
import { RttEstimator } from "./rtt-estimator.ts";
import { TimeoutWarnings } from "./timeout-warnings.ts";
import { TokenHold } from "./token-hold.ts";
import { TokenTimes } from "./token-times.ts";
import { NO_FAILURE_TIMEOUT, type TotemConfig, UNSCALED } from "./totem-config.ts";

/** The reasons for entering GATHER, each with its number and text for the log (spec totem 4.3). */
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

/** The changes of state, so that the modules of the states need not import each other. */
export interface Transitions {
  /** @param by the node that caused it; by default this node */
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
 * The variables of one ring member. The modules beside this file work on it, each for one state or one concern. They
 * change the state through `transitions`, whose functions do the work of entering it and call the `become` methods.
 */
export class RingCore {
  /** Whether the ring runs. It ignores its inputs before it is started and after it is stopped. */
  started = false;
  /** Time of the input being handled, in milliseconds of a monotonic clock. */
  nowMs = 0;

  /** The ring that is installed or, from COMMIT on, being formed. */
  ringId: RingId = NO_RING;
  /** The members of `ringId`, ascending. In OPERATIONAL they are the same as `members`. */
  newMembers: readonly number[] = [];
  /** Members of the last installed ring, ascending. */
  members: readonly number[] = [];
  /** Highest ring sequence heard of. */
  tokenRingSequence = 0;
  /** Whether the services have yet to acknowledge the last configuration change (spec totem 10.5). */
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
  readonly congestion = new CongestionWindow();
  readonly policy: MembershipPolicy;
  /** The nodes that the policy has last told the ring to ignore, each with the reason. */
  separations: ReadonlyMap<number, Separation> = new Map();
  readonly rtt = new RttEstimator();
  readonly detector: FailureDetector;
  /** When this process last showed that it runs, and the length and end time of its latest pause (spec totem 13.3). */
  readonly pause = { checkedMs: 0, ms: 0, endMs: 0 };
  readonly health = new LocalHealth();
  /** Limits the log of retransmission requests, because one may stay in the token for thousands of rotations. */
  readonly requestLog = new LogLimiter();
  readonly timeoutWarnings = new TimeoutWarnings();

  readonly counters = newRingCounters();
  readonly tokenTimes = new TokenTimes();
  readonly deadlines: Deadlines;
  batch: PacketBatch;
  /** Largest totempg packet (net_mtu of spec totem 2.9). */
  readonly netMtuBytes: number;
  /** Callbacks that run after each token visit, newest first (spec totem 14.4). */
  readonly tokenCallbacks: (() => void)[] = [];

  constructor(
    readonly nodeId: number,
    public config: TotemConfig,
    readonly environment: RingEnvironment,
    readonly upper: UpperLayer,
    /** Longest packet that the transport takes. */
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
    this.congestion.isScaled = isScaled(config);
    this.deadlines = new Deadlines((deadlineMs) => environment.wakeAt(deadlineMs));
  }

  get state(): MembershipState {
    return this.#state;
  }

  /** Available from the first COMMIT until the new ring is installed. */
  get oldRing(): OldRing {
    return this.#oldRing ?? invariantViolated(`no old ring is saved in state ${this.#state}`);
  }

  /** Available only in RECOVERY. */
  get recovery(): RecoveryState {
    if (this.#state !== "recovery" || this.#recovery === null)
      invariantViolated(`recovery data is being used outside RECOVERY, in state ${this.#state}`);
    return this.#recovery;
  }

  /** Discards the progress of an unfinished recovery (spec totem 8.5). */
  becomeGather(): void {
    if (this.#state === "recovery") this.#restoreOldRing();
    this.#become("gather");
  }

  /** Moves on to the ring of a commit token. The first attempt saves the old ring; later ones keep it. */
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

  /** Drops all data of the membership change. The next search starts from `members`, which must be the new ring's. */
  becomeOperational(): void {
    this.#become("operational");
    this.gather = new GatherState(this.members);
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
    this.congestion.isScaled = isScaled(config);
  }

  /** Whether the packets with which a node takes part in a ring are dropped (spec totem 6.8). */
  ignores(nodeId: number): boolean {
    return this.separations.has(nodeId);
  }

  /**
   * Whether other members may still be in RECOVERY, which lasts until the token has come back. A GATHER now would start
   * with their old failed lists, and so exclude the same nodes again, without end.
   * A node that is alone first lets its services synchronize, or it would keep its old quorum through the next GATHER.
   */
  get isBeingInstalled(): boolean {
    const { rotation } = this;
    if (this.#state !== "operational" || !this.behaviour.awaitInstallation) return false;
    if (this.members.length > 1) return rotation.tokenSeq === rotation.installedTokenSeq;
    return this.waitingTransAck && this.nowMs - rotation.installedMs < this.config.mergeMs;
  }

  /** Whether any of these nodes is known to run C Corosync. */
  includesCNode(nodeIds: readonly number[]): boolean {
    return nodeIds.some((id) => this.policy.observe(id).kind === "c");
  }

  /** The failure timeout in effect, which is infinite if there is none. */
  get #failureLimitMs(): number {
    const { timeoutMs } = this.detector;
    return timeoutMs === NO_FAILURE_TIMEOUT ? Number.POSITIVE_INFINITY : timeoutMs;
  }

  /** How long a node may be silent before the others start to exclude it. */
  get silenceLimitMs(): number {
    return Math.min(this.config.tokenTimeoutMs, this.#failureLimitMs);
  }

  /**
   * The consensus timeout in effect. It is at most two failure timeouts: silent nodes are excluded after the first, so
   * only nodes that answer but do not agree are waited for any longer. Those that may be in COMMIT get the full timeout.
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
   * The heartbeat timeout, or null when it is disabled or not shorter than the token timeout (spec totem section 5). It
   * follows the current configuration: after the token timeout is raised, the value from startup would mistake every
   * pause of the token for a loss.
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

  /** Sends the saved token to the successor; false when that is not a configured member. */
  sendSavedToken(): boolean {
    const { target, bytes, length } = this.savedToken;
    this.hold.released();
    return this.environment.sendToken(target, bytes, length);
  }
}

function isScaled({ windowScale = UNSCALED }: TotemConfig): boolean {
  return windowScale > UNSCALED;
}

function packetBatch({ maxMessagesPackets }: TotemConfig): PacketBatch {
  return new PacketBatch(Math.min(maxMessagesPackets, SORT_QUEUE_SLOTS));
}
