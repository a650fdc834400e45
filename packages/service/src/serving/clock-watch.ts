import type { ServiceHost } from "@corosync/engine";
import { shellOperand } from "@corosync/support";
import type { ServiceOutline } from "../definition/definition.ts";
import type { LocalReplica } from "../journal/local-replica.ts";
import { FAR_AHEAD_MS, majorityRange, offsetOf, TOLERANCE_MS } from "../plan/agreed-time.ts";
import type { Plan } from "../plan/plan.ts";
import { describeDuration } from "../plan/round-facts.ts";
import type { Message } from "../protocol/messages.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import { drawSeed } from "../protocol/seed.ts";
import type { ServiceStatus } from "../status/service-status.ts";

const CHECK_PERIOD_MS = 1000;

export interface ClockParts {
  readonly outline: Pick<ServiceOutline, "name">;
  readonly host: Pick<ServiceHost, "timeOfDayMs" | "setTimer" | "random">;
  readonly replica: Pick<LocalReplica, "nowMs">;
  readonly status: Pick<ServiceStatus, "log" | "setProblem">;
}

/**
 * Makes the agreed time follow the members' clocks during a round; see plan/agreed-time.ts.
 *
 * Each member compares its time of day with the monotonic time, and multicasts the difference when it has changed. The
 * ring orders these reports, so all members change the offset at the same entry. No message is sent while the clocks run
 * evenly.
 */
export class ClockWatch {
  /** The offset after the entries that have been delivered. */
  #offsetMs: number;
  /** For each member, the offset with which the agreed time would equal that member's clock. */
  readonly #clocks: Map<number, number>;
  /** This node's last report, which may not have been delivered yet. */
  #reportedMs: number;
  #cancelTimer: (() => void) | null = null;
  /** The report of a majority that has not passed the time; see `majorityRange`. */
  #latestMs = 0;

  constructor(
    private readonly round: RoundContext,
    private readonly plan: Pick<Plan, "copy" | "voters" | "clockOffsetsMs">,
    private readonly parts: ClockParts,
  ) {
    this.#offsetMs = offsetOf(plan.copy);
    this.#clocks = new Map(plan.clockOffsetsMs);
    this.#reportedMs = this.#clocks.get(round.self.nodeId)!;
    this.#follow();
  }

  /** How far the agreed time is ahead of a majority's clocks. */
  get aheadMs(): number {
    const aheadMs = this.#offsetMs - this.#latestMs;
    return aheadMs > TOLERANCE_MS ? aheadMs : 0;
  }

  /**
   * Converts a reading of a member's clock to the monotonic time. A clock that is behind the agreed time may have been set
   * back since that reading. The agreed time then counts instead, unless that time is itself ahead of the clocks.
   */
  monotonicTimeOf(nodeId: number, timeOfDayMs: number): number {
    return timeOfDayMs - Math.max(this.#clocks.get(nodeId)!, this.#offsetMs - this.aheadMs);
  }

  /** Call it when the round begins to serve. */
  start(): void {
    this.#reportProblem();
    this.#check();
  }

  end(): void {
    this.#cancelTimer?.();
  }

  /** Asks all members to set the agreed time back to their clocks. */
  requestReset(): void {
    this.#report(true);
  }

  /** Returns the new offset, or null if the offset stays as it is. */
  deliver(nodeId: number, { offsetMs, resets }: Extract<Message, { type: "clock" }>): number | null {
    const { outline, status } = this.parts;
    const beforeMs = this.#offsetMs;
    this.#clocks.set(nodeId, offsetMs);
    this.#follow();
    if (resets) this.#offsetMs -= this.aheadMs;
    this.#reportProblem();
    const stepMs = this.#offsetMs - beforeMs;
    if (stepMs === 0) return null;
    const step = describeDuration(Math.abs(stepMs));
    status.log(
      "notice",
      stepMs > 0
        ? `Service ${outline.name} has followed the nodes' clocks, which were ahead by ${step}.`
        : `Service ${outline.name} has set its time back by ${step}, as an administrator has asked on node ${nodeId}.`,
    );
    return this.#offsetMs;
  }

  #follow(): void {
    const { earliestMs, latestMs } = majorityRange([...this.#clocks.values()], this.plan.voters);
    this.#latestMs = latestMs;
    if (earliestMs > this.#offsetMs + TOLERANCE_MS) this.#offsetMs = earliestMs;
  }

  #check(): void {
    this.#cancelTimer = this.parts.host.setTimer(CHECK_PERIOD_MS, () => this.#check());
    if (Math.abs(this.#ownOffsetMs - this.#reportedMs) > TOLERANCE_MS) this.#report(false);
  }

  get #ownOffsetMs(): number {
    return Math.max(0, Math.floor(this.parts.host.timeOfDayMs())) - this.parts.replica.nowMs;
  }

  #report(resets: boolean): void {
    const { host, replica } = this.parts;
    this.#reportedMs = this.#ownOffsetMs;
    const seed = drawSeed(host);
    this.round.send({ type: "clock", offsetMs: this.#reportedMs, resets, nowMs: replica.nowMs, seed });
  }

  #reportProblem(): void {
    const { outline, status } = this.parts;
    const text = `The service's time is ${describeDuration(this.aheadMs)} ahead of the nodes' clocks. If the clocks are right, run: corosync-service reset-time ${shellOperand(outline.name)}`;
    status.setProblem("clock", this.aheadMs > FAR_AHEAD_MS ? text : null);
  }
}
