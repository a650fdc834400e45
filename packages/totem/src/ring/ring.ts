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
import { watchForPause } from "./pause.ts";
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
 * The Totem single-ring protocol as a state machine. Its inputs are packets, time and timers. Its outputs are packets,
 * deliveries and configuration changes, through `RingEnvironment` and `UpperLayer`. It follows Amir, Moser,
 * Melliar-Smith, Agarwal and Ciarfella, "The Totem Single-Ring Ordering and Membership Protocol", ACM TOCS 13(4), 1995,
 * as Corosync 3.1.7 implements it. docs/protocol/totem.md describes it.
 */
export class Ring {
  readonly #discardLimiter = new LogLimiter();
  readonly #delayLimiter = new LogLimiter({ intervalMs: DELAY_LOG_INTERVAL_MS, backsOff: true });
  protected readonly core: RingCore;

  /** @param packetBytes longest packet that the transport takes; by default the configured netmtu */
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

  /** The nodes with which this one does not form a ring: they are not listed, are not heard, or do not hear it. */
  get excluded(): ReadonlyMap<number, PathFault> {
    return this.core.policy.verdicts;
  }

  /** The nodes that this one ignores because they are unstable, or because it is itself (spec totem 6.8). */
  get separations(): ReadonlyMap<number, Separation> {
    return this.core.separations;
  }

  /**
   * The only nodes that multicasts may reach, or null for all. A C node does not know that it is ignored: it would end
   * its ring for every packet, and might never get as far as giving up its quorum.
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

  /** Members of the last installed regular configuration, ascending. */
  get members(): readonly number[] {
    return this.core.members;
  }

  /** Candidates for the next ring; equals `members` in a stable ring. */
  get processors(): readonly number[] {
    return this.core.gather.processors;
  }

  get counters(): Readonly<RingCounters> {
    return this.core.counters;
  }

  /** How long this node may be silent before the others start to exclude it, in milliseconds. */
  get silenceLimitMs(): number {
    return this.core.silenceLimitMs;
  }

  /** Whether this node's timers have been running late for a while (spec totem 6.9). */
  get isOverloaded(): boolean {
    return this.core.health.isOverloaded(this.core.environment.now());
  }

  /** Largest totempg packet, in bytes. */
  get netMtuBytes(): number {
    return this.core.netMtuBytes;
  }

  /** Whether every member has all packets that this node has multicast. */
  get multicastsSafe(): boolean {
    return this.core.messages.unsafeSeq === null;
  }

  /** The last packet that this node has delivered, or null while a new ring forms. */
  get deliveredSeq(): number | null {
    return this.core.state === "operational" ? this.core.messages.highDelivered : null;
  }

  /** The last packet that every member is known to have (spec totem 11.5). */
  get safeSeq(): number {
    return this.core.messages.safeSeq;
  }

  /** Whether messages go to the queue of the synchronization (spec totem 10.5). */
  get waitingTransAck(): boolean {
    return this.core.waitingTransAck;
  }

  /**
   * Starts looking for other nodes. Call it once the first interface is up (spec totem 4.2).
   * @param storedSequence ring sequence of the last run, 0 if none is known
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

  /** Reports that the interface went down or came up, once the transport has its members again (spec totem 4.2). */
  interfaceChanged(): void {
    if (this.#beginInput()) this.core.transitions.gather(GatherReason.interfaceChange);
  }

  /** Acts as if the token were lost, whatever the state (spec totem 13.5). */
  forceGather(): void {
    if (!this.#beginInput()) return;
    const { core } = this;
    core.gather.cause ??= FORCED;
    tokenLost(core);
  }

  /** Forms a new ring, unless one is being formed already. Unlike `forceGather`, it does not count as a lost token. */
  requestRing(): void {
    const { core } = this;
    if (core.state !== "operational" || !this.#beginInput()) return;
    core.gather.cause ??= FORCED;
    core.transitions.gather(GatherReason.joinInOperational);
  }

  /**
   * Forms a ring of only this node and stays in it for token + consensus, unless the present ring works. Call it after
   * a loss of quorum, because programs such as Pacemaker need a working ring to act on the loss (spec totem 6.8). It
   * has no effect while `quarantineMs` is 0. Do not call this from within `receive` or `wake`.
   */
  requestOwnRing(): void {
    const { core } = this;
    if (this.#beginInput()) applyActions(core, core.policy.ownRingRequested(snapshot(core)));
  }

  /** Reports that the member list has changed. A ring with a node that is no longer listed would only wait for it. */
  memberListChanged(): void {
    if (this.#beginInput()) dropUnlisted(this.core);
  }

  /**
   * Reports that this machine was restored from a snapshot. The node leaves and joins again, because it may have
   * forgotten messages that the others count as delivered (spec totem 13.2).
   */
  restored(): void {
    if (!this.#beginInput()) return;
    const { core } = this;
    core.gather.cause = RESTORED;
    excludeThisNode(core);
  }

  /** Sends a leave message and stops, so that the others need not wait for a timeout (spec totem 13.1). */
  leave(): void {
    if (!this.#beginInput()) return;
    sendLeave(this.core);
    this.stop();
  }

  /**
   * Replaces the configuration of a live ring, except for `netMtuBytes`. Each timer uses the new values when it is next
   * armed, and the next token visit uses the new window (spec totem section 5). Do not call this from within `receive`
   * or `wake`: it replaces the packet batch and the limits that a token visit may be using.
   */
  reconfigure(config: TotemConfig): void {
    const { core } = this;
    core.nowMs = core.environment.now();
    core.reconfigure(config);
    applyActions(core, core.policy.reconfigured(snapshot(core)));
  }

  /** Reports evidence that a node's daemon has ended. The ring verifies it before it acts (spec totem 13.6). */
  suspect(nodeId: number, evidence: Evidence): void {
    const { core } = this;
    core.nowMs = core.environment.now();
    suspect(core, nodeId, evidence);
  }

  /** Reports that the transport has received a packet of its own from a node. */
  heard(nodeId: number): void {
    this.core.detector.heard(nodeId, this.core.environment.now());
  }

  /** Reports that packets to a node take another link from now on, so the last token may have been lost. */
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
   * Handles a packet from the network, or this node's own copy of one. A malformed packet never makes it throw.
   * @param from the sender, for the log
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

  /** Counts and logs that the process-group layer did not assemble data of that node. */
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

  /** Whether the ring is idle, so that the representative may be holding its token. */
  get tokenHeld(): boolean {
    return this.core.hold.needsRequest;
  }

  /** Requests the token if it is held, because this node has something to send (spec totem 10.2). */
  wakeHeldToken(): void {
    const { core } = this;
    if (core.hold.needsRequest && this.#beginInput()) requestToken(core);
  }

  /** Reports that the service layer has synchronized (spec totem section 9, end). */
  acknowledgeTransition(): void {
    const { core } = this;
    core.waitingTransAck = false;
    // The slow start is meant for the messages that have waited until now, and may have expired during a long change.
    if (core.behaviour.repairEarly) core.congestion.restart(core.nowMs);
  }

  /** Runs `work` after each token visit, newest first, until the returned function is called. */
  onTokenSent(work: () => void): () => void {
    const { tokenCallbacks } = this.core;
    tokenCallbacks.push(work);
    return () => {
      const index = tokenCallbacks.indexOf(work);
      if (index >= 0) tokenCallbacks.splice(index, 1);
    };
  }

  /** Runs the timers that are due. Call it at the time requested by `wakeAt`; early calls are harmless. */
  wake(): void {
    if (!this.#beginInput()) return;
    const { core } = this;
    const delayMs = core.nowMs - core.deadlines.nextMs;
    const isLate = core.health.timersRan(delayMs, core.nowMs);
    if (isLate && this.isOverloaded) this.#warnOfDelay(delayMs);
    core.deadlines.wake(core.nowMs, (timer) => timerExpired(core, timer));
  }

  #warnOfDelay(delayMs: number): void {
    const text = `This node is short of processor time, or is being paused repeatedly: its timers keep running late, now by ${Math.round(delayMs)} ms. Check the load of this host and of its hypervisor.`;
    const line = this.#delayLimiter.admit("timers", text, this.core.nowMs);
    if (line !== null) this.core.log("warning", line);
  }
}
