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
 * One peer's penalty, and the accusation that it can lead to. The penalty grows by the part of each stall beyond the
 * allowed pause, and shrinks by a second for each second in which the ring delivers. When it reaches the penalty limit,
 * the peer is accused until it has had no relapse for the quarantine time.
 */
export class HarmRecord {
  #penaltyMs = 0;
  /** The most misses that the peer has had since it was accused, and when it was accused or last relapsed. */
  #accusation: { mostMisses: number; faultMs: number } | null = null;

  get isAccused(): boolean {
    return this.#accusation !== null;
  }

  /** Whether the peer has neither a penalty nor an accusation, so that no probes are needed to end them. */
  get isClear(): boolean {
    return this.#penaltyMs === 0 && this.#accusation === null;
  }

  record({ excessMs, deliveredMs, isSuspect, probes }: Interval, now: Limits): void {
    if (!(excessMs >= 0 && deliveredMs >= 0))
      invariantViolated(
        `a probe interval has an invalid duration: ${excessMs} ms of stall beyond the allowed pause, and ${deliveredMs} ms of delivery`,
      );
    this.#penaltyMs = Math.max(0, this.#penaltyMs + excessMs - deliveredMs);
    // A single stall that lasts for the pause limit reaches the penalty limit, because the allowed pause is not charged.
    if (this.#penaltyMs >= pauseLimitMs(now) - now.allowedPauseMs) {
      this.#accusation = { mostMisses: 0, faultMs: now.nowMs };
      this.#penaltyMs = 0;
    }

    const accusation = this.#accusation;
    if (accusation === null) return;
    accusation.mostMisses = Math.max(accusation.mostMisses, probes.isDown ? PROBES_KEPT : probes.misses);
    // A missed probe is a relapse, which restarts the quarantine time, only if the peer has at least half as many
    // misses as at its worst. A much lighter fault, such as a brief pause of a virtual machine, must not keep it out.
    if (isSuspect && probes.hasMissedLast && 2 * probes.misses >= accusation.mostMisses)
      accusation.faultMs = now.nowMs;
    // Also require several answers in a row. A large cluster sends few probes within the quarantine time, and perhaps
    // none of the padded ones that reveal a wrong MTU.
    if (now.nowMs - accusation.faultMs >= now.quarantineMs && probes.hasRecovered) this.pardon();
  }

  /** Ends an accusation. */
  pardon(): void {
    this.#accusation = null;
  }
}
