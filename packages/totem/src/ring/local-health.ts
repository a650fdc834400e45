import { LONG_AGO } from "./times.ts";

/** A timer that runs later than this has waited for the processor. */
const LATE_MS = 150;
/** How long a late timer counts. It outlasts the calm while a commit token circulates, after which the load returns. */
const BEHIND_MS = 10_000;
/** For how long a node may defer its judgement. A quarantine that is delayed by this still comes before a watchdog's 60 s. */
const DEFERRAL_MS = 30_000;
/** Timers must run late over this time before the administrator is told. */
const OVERLOAD_MS = 5000;

/**
 * Tells whether this node is behind, because its timers keep running late (spec totem 6.9). Such a node reads packets
 * late too, so it cannot tell a slow peer from a broken path. The idea is from Dadgar, Phillips and Currey, "Lifeguard:
 * Local Health Awareness for More Accurate Failure Detection", DSN 2018.
 */
export class LocalHealth {
  /** When a timer last ran late. */
  #lateMs = LONG_AGO;
  /** When the node fell behind, and when a timer last showed that it still is. Short breaks count as being behind. */
  #sinceMs = LONG_AGO;
  #confirmedMs = LONG_AGO;
  /** The most nodes that this one has proposed at once, and when it first did. */
  #mostProposed = 0;
  #grownMs = LONG_AGO;

  /** Records that the timers run, the first of them `delayMs` after its deadline. Returns whether that is late. */
  timersRan(delayMs: number, nowMs: number): boolean {
    if (delayMs <= LATE_MS) return false;
    // A single pause is over when it is noticed, and has its own rules (spec totem 13.3).
    if (nowMs - this.#lateMs < BEHIND_MS) {
      // A short break must not begin a new deferral, or a node could defer most of the time.
      if (nowMs - this.#confirmedMs >= BEHIND_MS + DEFERRAL_MS) this.#sinceMs = nowMs;
      this.#confirmedMs = nowMs;
    }
    this.#lateMs = nowMs;
    return true;
  }

  /** Records a proposal. A larger one than ever restarts the deferral, because hosts do not all boot at the same time. */
  proposed(nodeCount: number, nowMs: number): void {
    if (nodeCount <= this.#mostProposed) return;
    this.#mostProposed = nodeCount;
    this.#grownMs = nowMs;
  }

  /**
   * Whether the node is behind, and therefore concludes nothing about others and sends less. That has a limit, because
   * a node that is always behind must get rid of a broken path too.
   */
  defersJudgement(nowMs: number): boolean {
    return this.#isBehind(nowMs) && nowMs - Math.max(this.#sinceMs, this.#grownMs) < DEFERRAL_MS;
  }

  /** Whether the node is behind, and has been for so long that the log should say so. */
  isOverloaded(nowMs: number): boolean {
    return this.#isBehind(nowMs) && this.#confirmedMs - this.#sinceMs >= OVERLOAD_MS;
  }

  #isBehind(nowMs: number): boolean {
    return nowMs - this.#confirmedMs < BEHIND_MS;
  }
}
