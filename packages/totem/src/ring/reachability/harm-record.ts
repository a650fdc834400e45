import { invariantViolated } from "@corosync/support";
import { PROBES_KEPT, type ProbeHistory } from "./probe-history.ts";
import { pauseLimitMs, type Situation } from "./situation.ts";

/** What one probe interval has shown about a node. */
export interface Interval {
  /** The time beyond the allowed pause for which the node has stalled the ring. */
  readonly excessMs: number;
  /** The time for which the ring has delivered. */
  readonly deliveredMs: number;
  readonly isSuspect: boolean;
  readonly probes: Pick<ProbeHistory, "misses" | "isDown" | "hasMissedLast" | "hasRecovered">;
}

type Limits = Pick<Situation, "nowMs" | "failoverMs" | "allowedPauseMs" | "quarantineMs">;

/**
 * The harm that one node has done. Only the part of a pause beyond the token timeout counts, because the administrator
 * has allowed that much, and each second of delivery forgives a second. Too much harm leads to an accusation, which
 * lasts until the node has had no fault for the quarantine time.
 */
export class HarmRecord {
  #penaltyMs = 0;
  #accusation: { mostMisses: number; faultMs: number } | null = null;

  get isAccused(): boolean {
    return this.#accusation !== null;
  }

  /** Whether further intervals can change nothing, unless they bring new harm. */
  get isClear(): boolean {
    return this.#penaltyMs === 0 && this.#accusation === null;
  }

  record({ excessMs, deliveredMs, isSuspect, probes }: Interval, now: Limits): void {
    if (!(excessMs >= 0 && deliveredMs >= 0))
      invariantViolated(`an interval has ${excessMs} ms of excess and ${deliveredMs} ms of delivery`);
    this.#penaltyMs = Math.max(0, this.#penaltyMs + excessMs - deliveredMs);
    if (this.#penaltyMs >= pauseLimitMs(now) - now.allowedPauseMs) {
      this.#accusation = { mostMisses: 0, faultMs: now.nowMs };
      this.#penaltyMs = 0;
    }

    const accusation = this.#accusation;
    if (accusation === null) return;
    accusation.mostMisses = Math.max(accusation.mostMisses, probes.isDown ? PROBES_KEPT : probes.misses);
    // A far lighter fault than the one that did the harm, such as a short stun, must not keep the node out.
    if (isSuspect && probes.hasMissedLast && 2 * probes.misses >= accusation.mostMisses)
      accusation.faultMs = now.nowMs;
    // A large cluster sends few probes in that time, and perhaps no long one.
    if (now.nowMs - accusation.faultMs >= now.quarantineMs && probes.hasRecovered) this.pardon();
  }

  /** Ends an accusation. */
  pardon(): void {
    this.#accusation = null;
  }
}
