import { type ByteSpan, CodecError } from "@corosync/codec";
import { LogLimiter } from "@corosync/support";
import type { RingId } from "@corosync/virtual-synchrony";
import { DISCARDS, type Discard } from "../group/assembly.ts";
import { TOTEM_BEHAVIOUR, type TotemBehaviour } from "../totem-behaviour.ts";
import {
  checkHeader,
  describeHeaderFault,
  HeaderFault,
  isHeaderFault,
  NODE_ID_AT,
  PacketType,
} from "../wire/header.ts";
import { isLivenessProbe } from "../wire/liveness-probe.ts";
import type { PathFault } from "../wire/merge-detect.ts";
import { isStabilityProbe } from "../wire/stability-probe.ts";
import { enterCommit, forwardCommitToken, receiveCommitToken } from "./commit.ts";
import type { RingCounters } from "./counters.ts";
import { Timer } from "./deadlines.ts";
import { receiveMcast } from "./delivery.ts";
import type { RingEnvironment, UpperLayer } from "./environment.ts";
import type { Evidence } from "./failure-detector.ts";
import {
  dropUnlisted,
  enterGather,
  excludeThisNode,
  receiveJoin,
  receiveMergeDetect,
  sendLeave,
} from "./gather.ts";
import { receiveProbe, suspect } from "./liveness.ts";
import { enterOperational } from "./operational.ts";
import { allowRecovery, pauseRecoveryMs, watchForPause } from "./pause.ts";
import type { Separation } from "./policy/membership-policy.ts";
import { applyActions, receiveStabilityProbe, snapshot } from "./policy-calls.ts";
import { expectProgress } from "./progress.ts";
import { FORCED, RESTORED } from "./reasons.ts";
import { enterRecovery } from "./recovery.ts";
import { GatherReason, RingCore } from "./ring-core.ts";
import { type RingObservation, RingView } from "./ring-observation.ts";
import type { MembershipState } from "./ring-state.ts";
import { clearCounters, STATISTICS_INTERVAL_MS } from "./statistics.ts";
import { timerExpired, tokenLost } from "./timer-expiry.ts";
import { pathChanged, requestToken } from "./token-timing.ts";
import { receiveHoldCancel, receiveOrfToken } from "./token-visit.ts";
import type { TotemConfig } from "./totem-config.ts";

const DELAY_LOG_INTERVAL_MS = 60_000;

/**
 * The Totem single-ring protocol as a state machine. The inputs are packets, the time and timer expiries. The outputs
 * are packets, message deliveries and configuration changes, which go through `RingEnvironment` and `UpperLayer`.
 *
 * The class follows Amir, Moser, Melliar-Smith, Agarwal and Ciarfella, "The Totem Single-Ring Ordering and Membership
 * Protocol", ACM TOCS 13(4), 1995, as implemented by Corosync 3.1.7. docs/protocol/totem.md specifies the protocol.
 */
export class Ring {
  readonly #discardLimiter = new LogLimiter();
  readonly #delayLimiter = new LogLimiter({ intervalMs: DELAY_LOG_INTERVAL_MS, backsOff: true });
  protected readonly core: RingCore;

  /** @param packetBytes the maximum packet length that the transport accepts. Defaults to `config.netMtuBytes`. */
  constructor(
    nodeId: number,
    config: TotemConfig,
    environment: RingEnvironment,
    upper: UpperLayer,
    packetBytes = config.netMtuBytes,
    behaviour: TotemBehaviour = TOTEM_BEHAVIOUR,
  ) {
    const core: RingCore = new RingCore(nodeId, config, environment, upper, packetBytes, behaviour, {
      gather: (reason, by = nodeId) => enterGather(core, reason, by),
      commit: (token) => enterCommit(core, token),
      recovery: (token) => enterRecovery(core, token, (t) => forwardCommitToken(core, t)),
      operational: () => enterOperational(core),
    });
    this.core = core;
  }

  /** Returns a live view of the internal state, for simulations. */
  observe(): RingObservation {
    return new RingView(this.core);
  }

  get state(): MembershipState {
    return this.core.state;
  }

  /**
   * The nodes with which this node does not form a ring because the path to them is broken, by node id. The value gives
   * the fault: the node is not in the member list ("unlisted"), its packets do not arrive ("unheard"), or it does not
   * receive this node's packets ("oneWay").
   */
  get excluded(): ReadonlyMap<number, PathFault> {
    return this.core.policy.verdicts;
  }

  /**
   * The nodes that this node is ignoring, by node id, each with the reason. A node is ignored because it is unstable,
   * or because this node itself is unstable (spec totem 6.8).
   */
  get separations(): ReadonlyMap<number, Separation> {
    return this.core.separations;
  }

  /**
   * The ids of the only nodes to which multicasts may be sent, or null if multicasts go to all nodes.
   *
   * The recipients are restricted while this node is ignoring a node that may run C Corosync. Such a node does not know
   * that it is being ignored. It would end its ring for every packet from this node, and might never get as far as
   * giving up its quorum.
   */
  get audience(): readonly number[] | null {
    const { core, separations } = this;
    if (separations.size === 0) return null;
    // A node of unknown kind may be a C node.
    const ignoresC = [...separations.keys()].some((id) => core.policy.observe(id).kind !== "ours");
    return ignoresC ? core.environment.peers().filter((id) => !separations.has(id)) : null;
  }

  get ringId(): RingId {
    return this.core.ringId;
  }

  /** The node ids of the members of the last installed ring (regular configuration), in ascending order. */
  get members(): readonly number[] {
    return this.core.members;
  }

  /** The ids of the nodes that are being considered for the next ring. In a stable ring, the list equals `members`. */
  get processors(): readonly number[] {
    return this.core.gather.processors;
  }

  get counters(): Readonly<RingCounters> {
    return this.core.counters;
  }

  /** How long this node may be silent before the other nodes start to exclude it, in milliseconds. */
  get silenceLimitMs(): number {
    return this.core.silenceLimitMs;
  }

  /**
   * True if this node seems to be short of processor time, because its timers have kept running late for at least 5
   * seconds (spec totem 6.9).
   */
  get isOverloaded(): boolean {
    return this.core.health.isOverloaded(this.core.environment.now());
  }

  /**
   * How long to wait before judging whether the ring works, in milliseconds, or 0 if this process has not just been
   * paused. The ring is given as much time to recover as the pause has lasted, but at most the token timeout.
   */
  get pauseRecoveryMs(): number {
    return pauseRecoveryMs(this.core);
  }

  /** The maximum length of a packet of the process-group layer (totempg), in bytes. */
  get netMtuBytes(): number {
    return this.core.netMtuBytes;
  }

  /** True if every member has received all packets that this node has multicast. */
  get multicastsSafe(): boolean {
    return this.core.messages.unsafeSeq === null;
  }

  /** The sequence number of the last packet that this node has delivered, or null while a new ring is forming. */
  get deliveredSeq(): number | null {
    return this.core.state === "operational" ? this.core.messages.highDelivered : null;
  }

  /** The sequence number up to which every member is known to have all packets (spec totem 11.5). */
  get safeSeq(): number {
    return this.core.messages.safeSeq;
  }

  /**
   * True until the services have synchronized after a membership change. Meanwhile, new messages go to the transitional
   * send queue instead of the normal queue (spec totem 10.5).
   */
  get waitingTransAck(): boolean {
    return this.core.waitingTransAck;
  }

  /**
   * Starts the protocol, and begins to look for other nodes. Call this method when the first network interface is up
   * (spec totem 4.2).
   * @param storedSequence the ring sequence number that the previous run stored, or 0 if none is known
   */
  start(storedSequence: number): void {
    const { core } = this;
    core.nowMs = core.environment.now();
    core.started = true;
    core.ringId = { representative: core.nodeId, sequence: storedSequence + 1 };
    core.tokenRingSequence = core.ringId.sequence;
    watchForPause(core);
    core.deadlines.arm(Timer.statistics, core.nowMs + STATISTICS_INTERVAL_MS);
    expectProgress(core);
    core.transitions.gather(GatherReason.interfaceChange);
  }

  /**
   * Tells the ring that the network interface has gone down or come up, which starts a membership change. Call this
   * method after the transport has restored its member list (spec totem 4.2).
   */
  interfaceChanged(): void {
    if (this.#beginInput()) this.core.transitions.gather(GatherReason.interfaceChange);
  }

  /**
   * Forces a membership change by acting as if the token had been lost, regardless of the current state
   * (spec totem 13.5).
   */
  forceGather(): void {
    if (!this.#beginInput()) return;
    const { core } = this;
    core.gather.cause ??= FORCED;
    tokenLost(core);
  }

  /**
   * Starts to form a new ring, unless a new ring is already being formed. Unlike `forceGather`, this method does not
   * count as a token loss.
   */
  requestRing(): void {
    const { core } = this;
    if (core.state !== "operational" || !this.#beginInput()) return;
    core.gather.cause ??= FORCED;
    core.transitions.gather(GatherReason.joinInOperational);
  }

  /**
   * Makes this node form a ring with itself as the only member, and stay in that ring for the token timeout plus the
   * consensus timeout. Nothing happens if the current ring is working, or if `quarantineMs` is 0.
   *
   * Call this method after a loss of quorum, because programs such as Pacemaker need a working ring to react to the
   * loss (spec totem 6.8). Do not call it from within `receive` or `wake`.
   */
  requestOwnRing(): void {
    const { core } = this;
    if (this.#beginInput()) applyActions(core, core.policy.ownRingRequested(snapshot(core)));
  }

  /**
   * Tells the ring that the member list has changed. Candidates for the next ring that are no longer listed are
   * excluded immediately, instead of being waited for. With `trustPortUnreachable`, the same applies to current
   * members.
   */
  memberListChanged(): void {
    if (this.#beginInput()) dropUnlisted(this.core);
  }

  /**
   * Tells the ring that this machine was restored from a snapshot. The node leaves the ring and joins again, because it
   * may have forgotten messages that the other members consider delivered (spec totem 13.2).
   */
  restored(): void {
    if (!this.#beginInput()) return;
    const { core } = this;
    core.gather.cause = RESTORED;
    excludeThisNode(core);
  }

  /**
   * Sends a leave message, so that the other members do not have to wait for a timeout, and stops the protocol
   * (spec totem 13.1).
   */
  leave(): void {
    if (!this.#beginInput()) return;
    sendLeave(this.core);
    this.stop();
  }

  /**
   * Replaces the configuration of a running ring, except for `netMtuBytes`. Each timer uses the new values when it is
   * next armed, and the next token visit uses the new flow control window (spec totem section 5).
   *
   * Do not call this method from within `receive` or `wake`, because it replaces the packet batch and the limits that a
   * token visit may be using.
   */
  reconfigure(config: TotemConfig): void {
    const { core } = this;
    core.nowMs = core.environment.now();
    core.reconfigure(config);
    applyActions(core, core.policy.reconfigured(snapshot(core)));
  }

  /**
   * Passes evidence that a node's daemon has terminated to the failure detector. The detector verifies the evidence
   * with probes before the node is excluded (spec totem 13.6).
   */
  suspect(nodeId: number, evidence: Evidence): void {
    const { core } = this;
    core.nowMs = core.environment.now();
    suspect(core, nodeId, evidence);
  }

  /**
   * Tells the ring that the transport has received a packet of the transport's own protocol, such as a ping, from a
   * node. The packet shows that the node is alive.
   */
  heard(nodeId: number): void {
    this.core.detector.heard(nodeId, this.core.environment.now());
  }

  /**
   * Tells the ring that packets to a node now take a different link. If the last token was sent to that node, the token
   * may have been lost and is retransmitted.
   */
  pathChanged(nodeId: number): void {
    if (this.#beginInput()) pathChanged(this.core, nodeId);
  }

  /** Records whether the transport could pass a multicast to the kernel (spec totem 15.2). */
  multicastSent(ok: boolean): void {
    const { counters } = this.core;
    counters.continuous_sendmsg_failures = ok ? 0 : counters.continuous_sendmsg_failures + 1;
  }

  /** Sets all counters to zero. */
  clearCounters(): void {
    clearCounters(this.core);
  }

  /** Ignores all further input, without notifying the other nodes. */
  stop(): void {
    this.core.started = false;
    this.core.deadlines.cancelAll();
  }

  /**
   * Handles a packet from the network, or a packet that this node has sent to itself. A malformed packet never causes
   * an exception.
   * @param from the sender's name or address, for log messages
   */
  receive(packet: ByteSpan, from: string): void {
    if (!this.#beginInput()) return;
    const type = checkHeader(packet.view, packet.offset, packet.length);
    if (isHeaderFault(type)) {
      this.#refuse(type, packet, from);
      return;
    }
    let fault: string | null;
    try {
      fault = this.#dispatch(type, packet);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      fault = error.message;
    }
    if (fault !== null) this.malformed(from, fault);
  }

  /** Counts and reports a packet or message that was dropped as malformed. */
  malformed(from: string, reason: string): void {
    this.core.malformed(from, reason);
  }

  /**
   * Counts and logs that the process-group layer has discarded data from the node `nodeId` instead of reassembling it
   * into a message.
   */
  discarded(nodeId: number, discard: Discard): void {
    const { counter, level, text } = DISCARDS[discard];
    this.core.counters[counter]++;
    const report = `Discarded data from node ${nodeId}: ${text}`;
    const line = this.#discardLimiter.admit(`${nodeId} ${discard}`, report, this.core.nowMs);
    if (line !== null) this.core.log(level, line);
  }

  /** Reads the clock for an input. Returns false if the ring is not running, and so ignores the input. */
  #beginInput(): boolean {
    const { core } = this;
    if (core.started) core.nowMs = core.environment.now();
    return core.started;
  }

  /** Passes a packet to its handler. Returns a description of the fault, or null. */
  #dispatch(type: PacketType, packet: ByteSpan): string | null {
    const { core } = this;
    // Both kinds of probe are sent as hold cancels, which a C node ignores. Stability probes are handled even if their
    // sender is ignored, because they are what ends a quarantine.
    if (type === PacketType.holdCancel && isStabilityProbe(packet)) {
      receiveStabilityProbe(core, packet);
      return null;
    }
    // A mcast may be a retransmission by another member. The joins of an ignored node are still evidence.
    const isCheckedLater = type === PacketType.mcast || type === PacketType.join;
    if (!isCheckedLater && core.ignores(packet.u32(NODE_ID_AT))) return null;
    switch (type) {
      case PacketType.orfToken:
        core.counters.orf_token_rx++;
        return receiveOrfToken(core, packet);
      case PacketType.mcast:
        core.counters.mcast_rx++;
        return receiveMcast(core, packet);
      case PacketType.mergeDetect:
        core.counters.memb_merge_detect_rx++;
        receiveMergeDetect(core, packet);
        return null;
      case PacketType.join:
        core.counters.memb_join_rx++;
        receiveJoin(core, packet);
        return null;
      case PacketType.commitToken:
        core.counters.memb_commit_token_rx++;
        receiveCommitToken(core, packet);
        return null;
      case PacketType.holdCancel:
        if (isLivenessProbe(packet)) {
          receiveProbe(core, packet);
          return null;
        }
        core.counters.token_hold_cancel_rx++;
        receiveHoldCancel(core, packet);
        return null;
    }
  }

  #refuse(fault: HeaderFault, packet: ByteSpan, from: string): void {
    const { core } = this;
    if (fault === HeaderFault.badType) core.counters.rx_msg_dropped++;
    this.malformed(from, describeHeaderFault(fault, packet));
  }

  /**
   * True if the ring is idle, so that the representative may be holding the token, and no member has requested the
   * token yet.
   */
  get tokenHeld(): boolean {
    return this.core.hold.needsRequest;
  }

  /**
   * Requests the token if the representative of an idle ring may be holding it. Call this method when this node has
   * something to send (spec totem 10.2).
   */
  wakeHeldToken(): void {
    const { core } = this;
    if (core.hold.needsRequest && this.#beginInput()) requestToken(core);
  }

  /**
   * Tells the ring that the services have synchronized after a membership change, so that normal messages may be sent
   * again (spec totem section 9, end).
   */
  acknowledgeTransition(): void {
    const { core } = this;
    core.waitingTransAck = false;
    // The slow start is meant for the messages that have waited until now, and may have expired during a long change.
    if (core.behaviour.repairEarly) core.congestion.restart(core.nowMs);
  }

  /**
   * Registers `work` to run after each token visit. The most recently registered callback runs first. Returns a
   * function that unregisters the callback.
   */
  onTokenSent(work: () => void): () => void {
    const { tokenCallbacks } = this.core;
    tokenCallbacks.push(work);
    return () => {
      const index = tokenCallbacks.indexOf(work);
      if (index >= 0) tokenCallbacks.splice(index, 1);
    };
  }

  /**
   * Runs the timers that are due. Call this method at the time that the ring has requested with
   * `RingEnvironment.wakeAt`. Calling it earlier is harmless.
   */
  wake(): void {
    if (!this.#beginInput()) return;
    const { core } = this;
    const delayMs = core.nowMs - core.deadlines.nextMs;
    const isLate = core.health.timersRan(delayMs, core.nowMs);
    if (isLate) allowRecovery(core, delayMs);
    if (isLate && this.isOverloaded) this.#warnOfDelay(delayMs);
    core.deadlines.wake(core.nowMs, (timer) => timerExpired(core, timer));
  }

  #warnOfDelay(delayMs: number): void {
    const text = `This node is short of processor time, or is being paused repeatedly: its timers keep running late, now by ${Math.round(delayMs)} ms. Check the load of this host and of its hypervisor.`;
    const line = this.#delayLimiter.admit("timers", text, this.core.nowMs);
    if (line !== null) this.core.log("warning", line);
  }
}
