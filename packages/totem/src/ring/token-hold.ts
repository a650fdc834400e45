import { hasRequests, isAruComplete, OrfToken } from "../wire/orf-token.ts";
import type { FlowState, MessageState, RotationState } from "./ring-state.ts";
import type { RttEstimator } from "./rtt-estimator.ts";
import { NO_FAILURE_TIMEOUT, type TotemConfig } from "./totem-config.ts";

/** The shortest early hold, which is also the delay that a lost hold cancel causes in C. */
const HOLD_MIN_MS = 10;
/** With a failure timeout, the idle token goes round this often within it, because it shows who is alive. */
const ROTATIONS_PER_FAILURE_TIMEOUT = 5;
/** How much longer than the hold a member waits for the token. Its clock and its view of the load differ a little. */
const WAIT_FACTOR = 1.25;
/** The weight of the old value in the moving average of packet times. The average then lags by about two packets. */
const EARLIER_WEIGHT = 2 / 3;
/** With more delay per hop the token is not held early, because asking for it would delay a message too much. */
const HOP_MAX_MS = 3;
/** Two holds count as equally long if they differ by less than the hold divided by this. */
const SAME_HOLD_DIVISOR = 10;
/** How many holds must fit into the time after which a C member gives up on the token. */
const HOLDS_PER_FOREIGN_TIMEOUT = 5;

/**
 * What a member knows about the token since the token's last visit:
 *
 * - `circulating`: the token will return after one rotation.
 * - `idle`: the representative may be holding the token, so a member that has something to send must request it.
 * - `requested`: the ring was idle, but a member has requested the token. A representative in this state forwards the
 *   token when it arrives.
 * - `holding`: this node is the representative, and is holding the token without having sent a copy of it.
 * - `releasing`: as `holding`, but this node has requested the token, and releases it in the next turn of the event
 *   loop.
 */
type HoldState = "circulating" | "idle" | "requested" | "holding" | "releasing";

/** The parts of a ring member's state that `TokenHold` reads. */
interface Member {
  readonly nodeId: number;
  readonly nowMs: number;
  readonly isRepresentative: boolean;
  readonly config: TotemConfig;
  readonly rotation: RotationState;
  readonly flow: FlowState;
  readonly messages: MessageState;
  readonly rtt: RttEstimator;
  readonly tokenCallbacks: readonly unknown[];
  readonly detector: { readonly timeoutMs: number };
}

/**
 * Decides when, and for how long, the representative holds the token of an idle ring instead of forwarding it
 * (spec totem 10.2).
 *
 * C Corosync holds the token after 31 idle rotations. A ring without C Corosync nodes holds the token early: after one
 * whole rotation in which nothing was sent and no member was missing a packet. Every member observes that rotation, and
 * therefore knows when it has to request the token.
 */
export class TokenHold {
  #state: HoldState = "circulating";
  /**
   * True if this ring holds the token after a single idle rotation, instead of waiting for `seqnoUnchangedConst` idle
   * rotations. The value is decided when a ring is installed, and applies only to that ring.
   */
  isEarly = false;
  /** The time at which the token was last requested, that is, when the state became `requested` or `releasing`. */
  requestedMs = 0;
  /** The moving average of the times of recent packets. */
  #activeMs = 0;
  /** How long the token had been held when a C member last gave up on it. */
  #abandonedMs = 0;
  /** The longest hold, once `abandoned` has shortened it. */
  #limitMs = Number.POSITIVE_INFINITY;

  constructor(readonly core: Member) {}

  get state(): HoldState {
    return this.#state;
  }

  get isHolding(): boolean {
    return this.#state === "holding" || this.#state === "releasing";
  }

  /**
   * True if the representative may be holding the token, so that this node must request the token before it can send
   * (my_token_held in C Corosync).
   */
  get needsRequest(): boolean {
    return this.#state === "idle" || this.#state === "holding";
  }

  /**
   * True if the representative may hold the token during the current rotation, which would lengthen the wait for the
   * token.
   */
  get mayBeHeld(): boolean {
    return this.core.isRepresentative ? this.isHolding : this.#state !== "circulating";
  }

  /**
   * Called after a configuration change. Removes the limit on the hold time that `abandoned` has set, because the
   * members' token timeouts may now agree.
   */
  reconfigured(): void {
    this.#limitMs = Number.POSITIVE_INFINITY;
  }

  /**
   * Records that the token shows `packets` new packets in the ring. This updates the moving average of the times of
   * recent packets, from which the length of an early hold is derived. The more packets there are, the closer the
   * average moves to the current time.
   */
  noteActivity(packets: number): void {
    const newWeight = 1 - EARLIER_WEIGHT ** packets;
    this.#activeMs += (this.core.nowMs - this.#activeMs) * newWeight;
  }

  /**
   * Called when a new ring has been installed. Treats the ring as having been busy until now, regardless of the earlier
   * traffic.
   */
  noteNewRing(): void {
    this.noteActivity(Number.POSITIVE_INFINITY);
  }

  /**
   * Called at the end of a token visit. Sets the state to `holding`, `idle` or `circulating`.
   * @param isRepairing true if packets are being retransmitted and `cancel_token_hold_on_retransmit` is set
   */
  visited(token: DataView, isRepairing: boolean): void {
    const isQuiet = this.isEarly && this.#isRotationQuiet(token);
    const isLongIdle = this.#isLongIdle && !isRepairing;
    const isHoldDue = isLongIdle || (isQuiet && this.#mayHoldEarly(token));
    if (this.core.isRepresentative && isHoldDue) this.#state = "holding";
    else if (isQuiet || isLongIdle) this.#state = "idle";
    else this.#state = "circulating";
  }

  /** Whether nobody has sent anything in this rotation so far, and nobody lacks a packet. */
  #isRotationQuiet(token: DataView): boolean {
    const { flow, rotation, messages, nodeId } = this.core;
    if (flow.transmitCount > 0 || flow.currentBacklog > 0) return false;
    // New packets are from this rotation only if their sender comes before this node.
    if (rotation.seqUnchanged === 0 && messages.lastSender < nodeId) return false;
    return isAruComplete(token) && !hasRequests(token);
  }

  /** Whether the whole last rotation was quiet too, and nothing waits for the token. */
  #mayHoldEarly(token: DataView): boolean {
    const { rotation, tokenCallbacks, rtt } = this.core;
    const wasQuiet = this.#state === "idle" && rotation.seqUnchanged > 0;
    const ringHasWork =
      token.getUint32(OrfToken.fccAt, true) > 0 || token.getUint32(OrfToken.backlogAt, true) > 0;
    return wasQuiet && !ringHasWork && tokenCallbacks.length === 0 && rtt.smoothedMs(1) < HOP_MAX_MS;
  }

  /**
   * Updates the hold state for any received token, even a token that this node may then reject. This reproduces a
   * defect of C Corosync (spec totem Q11).
   */
  judgeAnyToken(): void {
    if (!this.isHolding) this.#state = this.#isLongIdle ? "idle" : "circulating";
  }

  /** Records that a member has asked the representative to release the token. */
  requested(): void {
    if (!this.needsRequest) return;
    this.#state = this.#state === "idle" ? "requested" : "releasing";
    this.requestedMs = this.core.nowMs;
  }

  /**
   * Records that this node has sent the saved token, which ends a hold by this node. If no member had requested the
   * token, the ring remains idle.
   */
  released(): void {
    if (this.isHolding) this.#state = this.#state === "holding" ? "idle" : "circulating";
  }

  get #isLongIdle(): boolean {
    const { rotation, config, isRepresentative } = this.core;
    // The representative waits one rotation longer, so that all members already expect the hold.
    const extraRotations = isRepresentative ? 1 : 0;
    return rotation.seqUnchanged >= config.seqnoUnchangedConst + extraRotations;
  }

  /**
   * An early hold lasts for about two of the recent intervals between packets, so the next message usually ends it,
   * and then doubles. A failure shows only after the hold, so a ring that is in frequent use needs a short one.
   */
  get #earlyMs(): number {
    return this.#isLongIdle ? Infinity : Math.max(HOLD_MIN_MS, this.core.nowMs - this.#activeMs);
  }

  /**
   * Returns how long the representative should hold the token, in milliseconds.
   * @param isLacking true if a member is missing a message, which shortens the hold
   */
  durationMs(isLacking: boolean): number {
    const { config, rotation, detector } = this.core;
    const aliveMs =
      detector.timeoutMs !== NO_FAILURE_TIMEOUT
        ? detector.timeoutMs / ROTATIONS_PER_FAILURE_TIMEOUT
        : Infinity;
    const longestMs = Math.min(config.holdMs, aliveMs, this.#limitMs, this.#earlyMs);
    if (!isLacking) return longestMs;
    // A missing message is requested once in each rotation, so the hold grows by only 1 ms per rotation meanwhile.
    return Math.min(longestMs, rotation.seqUnchanged - config.seqnoUnchangedConst);
  }

  /**
   * How long a member waits for the token when the ring has been idle for a long time, in milliseconds. This is the
   * upper limit of `waitMs`.
   */
  get longestWaitMs(): number {
    const { config, detector } = this.core;
    if (detector.timeoutMs === NO_FAILURE_TIMEOUT) return config.tokenRetransmitMs;
    const aliveMs = (WAIT_FACTOR * detector.timeoutMs) / ROTATIONS_PER_FAILURE_TIMEOUT;
    return Math.min(config.tokenRetransmitMs, aliveMs);
  }

  /** How long a member allows for the current hold before it expects the token to circulate again, in milliseconds. */
  get waitMs(): number {
    return Math.min(this.longestWaitMs, WAIT_FACTOR * this.#earlyMs);
  }

  /**
   * Called when a member that runs C Corosync has declared the token lost. If that has happened twice, after about the
   * same time, while this node was holding the token, then that member's token timeout is shorter than this node's
   * hold, and the method shortens future holds. Nodes that run this implementation do not need this, because they
   * request the token before they declare it lost.
   * @returns how long this node had been holding the token, in milliseconds, or null if the hold time is unchanged
   */
  abandoned(): number | null {
    if (!this.isHolding) return null;
    const heldMs = this.core.nowMs - this.core.rotation.lastReceivedMs;
    const isRepeat = Math.abs(heldMs - this.#abandonedMs) < heldMs / SAME_HOLD_DIVISOR;
    this.#abandonedMs = heldMs;
    if (!isRepeat || heldMs <= 2 * HOLD_MIN_MS) return null;
    this.#limitMs = Math.max(HOLD_MIN_MS, heldMs / HOLDS_PER_FOREIGN_TIMEOUT);
    return heldMs;
  }
}
