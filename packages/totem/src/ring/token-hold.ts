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
 * What a member knows of the token since its last visit:
 *
 * - `circulating`: it comes back after one rotation.
 * - `idle`: the representative may hold it, so a member with something to send has to ask for it.
 * - `requested`: it was idle, but a member has asked for it. A representative passes it on when it arrives.
 * - `holding`: this node is the representative, and has not sent a copy of it yet.
 * - `releasing`: the same, but this node has asked for it, and releases it in the next turn of the event loop.
 */
type HoldState = "circulating" | "idle" | "requested" | "holding" | "releasing";

/** What the hold reads of its ring member. */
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
 * Decides when the representative holds the token of an idle ring, and for how long (spec totem 10.2).
 *
 * In C that takes 31 idle rotations. A ring of our nodes holds it early, after one whole rotation in which nothing was
 * sent and nobody lacked anything. Each member sees that rotation, so it knows when it has to ask for the token.
 */
export class TokenHold {
  #state: HoldState = "circulating";
  /** Whether the token is held early. That is decided when a ring is installed, and ends with that ring. */
  isEarly = false;
  /** When the state last became `requested` or `releasing`. */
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

  /** Whether a node that wants the token has to ask for it (my_token_held). */
  get needsRequest(): boolean {
    return this.#state === "idle" || this.#state === "holding";
  }

  /** Whether the time until the token is back may include a hold. */
  get mayBeHeld(): boolean {
    return this.core.isRepresentative ? this.isHolding : this.#state !== "circulating";
  }

  /** Forgets the limit that `abandoned` has set, because the token timeouts may agree now. */
  reconfigured(): void {
    this.#limitMs = Number.POSITIVE_INFINITY;
  }

  /** Records that the token counts this many new packets. The more there are, the closer the average moves to now. */
  noteActivity(packets: number): void {
    const newWeight = 1 - EARLIER_WEIGHT ** packets;
    this.#activeMs += (this.core.nowMs - this.#activeMs) * newWeight;
  }

  /** Makes a ring that was just installed count as busy from this moment, whatever the traffic was before. */
  noteNewRing(): void {
    this.noteActivity(Number.POSITIVE_INFINITY);
  }

  /**
   * Decides at the end of a visit whether the token is held, idle or circulating.
   * @param isRepairing whether `cancel_token_hold_on_retransmit` applies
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

  /** Updates the state even for a token that may not be accepted, as C does (spec totem Q11). */
  judgeAnyToken(): void {
    if (!this.isHolding) this.#state = this.#isLongIdle ? "idle" : "circulating";
  }

  /** Records that a member has asked for the token. */
  requested(): void {
    if (!this.needsRequest) return;
    this.#state = this.#state === "idle" ? "requested" : "releasing";
    this.requestedMs = this.core.nowMs;
  }

  /** Records that this node has sent the saved token. If nobody had asked for it, the ring is still idle. */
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

  /** How long the representative holds the token. @param isLacking whether a member lacks a message */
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

  /** How long a member waits for the token of a ring that has long been idle. */
  get longestWaitMs(): number {
    const { config, detector } = this.core;
    if (detector.timeoutMs === NO_FAILURE_TIMEOUT) return config.tokenRetransmitMs;
    const aliveMs = (WAIT_FACTOR * detector.timeoutMs) / ROTATIONS_PER_FAILURE_TIMEOUT;
    return Math.min(config.tokenRetransmitMs, aliveMs);
  }

  /** How long a member waits for a token that is held now. */
  get waitMs(): number {
    return Math.min(this.longestWaitMs, WAIT_FACTOR * this.#earlyMs);
  }

  /**
   * Shortens the hold if a C member has twice given up on the token after about the same time while this node held it.
   * Its token timeout is then shorter than this node's hold. Our nodes ask for the token before they give up.
   * @returns that time, or null if the hold stays as it is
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
