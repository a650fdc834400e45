import { invariantViolated } from "@corosync/support";
import { PROBES_KEPT, type ProbeHistory } from "./probe-history.ts";
import { pauseLimitMs, type Situation } from "./situation.ts";

/** The measurements about one peer from one interval between stability probes. */
export interface Interval {
  /**
   * The stall time to charge to the peer for this interval, in milliseconds. Only the part of a stall beyond the
   * allowed pause (normally the token timeout) is charged.
   */
  readonly excessMs: number;
  /** How long the ring was delivering messages during this interval, in milliseconds. */
  readonly deliveredMs: number;
  readonly isSuspect: boolean;
  readonly probes: Pick<ProbeHistory, "misses" | "isDown" | "hasMissedLast" | "hasRecovered">;
}

type Limits = Pick<Situation, "nowMs" | "failoverMs" | "allowedPauseMs" | "quarantineMs">;

/**
 * Tracks how long one peer has stalled the ring, and decides when this node *accuses* the peer, which is the first step
 * towards a quarantine (spec totem 6.8).
 *
 * A single crash must not lead to a quarantine, but many stalls in quick succession must. The peer therefore has a
 * *penalty* that works like a leaky bucket. The penalty grows by the part of each stall beyond the allowed pause, and
 * shrinks by one second for each second in which the ring delivers messages. When the penalty reaches the penalty
 * limit, the peer is accused until its fault has not recurred for `quarantine_time`.
 *
 * For example, with three nodes and the default settings, the allowed pause is 3.65 s and the penalty limit is 12.4 s.
 * A single stall of just over 16 s reaches the limit. A stall of 8 s adds only 4.35 s, which 4.35 s of delivery cancel.
 */
export class HarmRecord {
  #penaltyMs = 0;
  /**
   * The current accusation, or null if the peer is not accused. `mostMisses` is the highest number of missed probes
   * since the accusation began. `faultMs` is when the accusation began or the peer's fault last recurred.
   */
  #accusation: { mostMisses: number; faultMs: number } | null = null;

  get isAccused(): boolean {
    return this.#accusation !== null;
  }

  /**
   * True if the peer has no penalty and is not accused. Otherwise probing must continue, because both end only through
   * probe intervals.
   */
  get isClear(): boolean {
    return this.#penaltyMs === 0 && this.#accusation === null;
  }

  record({ excessMs, deliveredMs, isSuspect, probes }: Interval, now: Limits): void {
    if (!(excessMs >= 0 && deliveredMs >= 0))
      invariantViolated(
        `a probe interval has an invalid duration: ${excessMs} ms of stall beyond the allowed pause, and ${deliveredMs} ms of delivery`,
      );
    this.#penaltyMs = Math.max(0, this.#penaltyMs + excessMs - deliveredMs);
    // The penalty limit is the pause limit minus the allowed pause. The allowed pause is not charged, so a single stall
    // reaches the penalty limit exactly when it has lasted for the pause limit.
    if (this.#penaltyMs >= pauseLimitMs(now) - now.allowedPauseMs) {
      this.#accusation = { mostMisses: 0, faultMs: now.nowMs };
      this.#penaltyMs = 0;
    }

    const accusation = this.#accusation;
    if (accusation === null) return;
    accusation.mostMisses = Math.max(accusation.mostMisses, probes.isDown ? PROBES_KEPT : probes.misses);
    // A relapse restarts the quarantine time. A missed probe counts as a relapse only if the peer has at least half as
    // many misses as at its worst. A much lighter fault, such as a brief pause of a virtual machine, must not keep the
    // peer out.
    if (isSuspect && probes.hasMissedLast && 2 * probes.misses >= accusation.mostMisses)
      accusation.faultMs = now.nowMs;
    // Require five answers in a row in addition to the quarantine time. A large cluster sends few probes within that
    // time, and perhaps none of the padded probes that reveal a wrong MTU.
    if (now.nowMs - accusation.faultMs >= now.quarantineMs && probes.hasRecovered) this.pardon();
  }

  /** Ends this node's accusation that the peer stalls the ring, if there is one. The penalty is not changed. */
  pardon(): void {
    this.#accusation = null;
  }
}
