import { invariantViolated } from "@corosync/codec";
import type { Harm } from "../../wire/stability-probe.ts";
import type { Situation } from "./situation.ts";

/** The penalty at which a node is accused, in failovers. One outage that Totem tolerates must stay below it. */
const PENALTY_LIMIT = 9 / 8;
/** The same for a single outage, which Totem's timeouts normally end by themselves. */
const SINGLE_OUTAGE_LIMIT = 3;
/** What each millisecond without harm takes off the penalty. Stalls that take less than 9 % of the time never add up. */
const DECAY = 1 / 10;
/** The longest silence that is required of a node, in quarantine times, before its return counts as a reboot. */
const SILENCE_MAX = 4;

/** What one probe interval has shown about a node. */
export interface Interval {
  readonly elapsedMs: number;
  /** The time without delivery for which the node is to blame. */
  readonly stalledMs: number;
  /** Whether it has missed the probe, and too many others for that to be chance. */
  readonly isFaulty: boolean;
  /** How many of the recent probes it has missed. All of them count as missed while its path is down. */
  readonly misses: number;
  /** When anything last arrived from it, even late. */
  readonly heardMs: number;
}

type Limits = Pick<Situation, "nowMs" | "failoverMs" | "quarantineMs">;

/**
 * The harm that one node has done, with a penalty that decays as in RFC 2439. Too much harm leads to an accusation,
 * which lasts until the node has had no fault for the quarantine time.
 */
export class HarmRecord {
  #penaltyMs = 0;
  /** The course of its faults since the penalty was last zero. */
  #faults: "none" | "single" | "over" | "repeated" = "none";
  /** How often in a row it has failed soon after it joined, counting the failure that began the series. */
  #failures = 0;
  /** When it joined, or null while it is out of the ring after a failure. */
  #joinedMs: number | null = null;
  #accusation: {
    readonly harm: Harm;
    readonly sinceMs: number;
    mostMisses: number;
    faultMs: number;
  } | null = null;

  get accusation(): Harm | null {
    return this.#accusation?.harm ?? null;
  }

  /** Whether further intervals can change nothing, unless they bring new harm. */
  get isClear(): boolean {
    return this.#penaltyMs === 0 && this.#accusation === null;
  }

  record({ elapsedMs, stalledMs, isFaulty, misses, heardMs }: Interval, now: Limits): void {
    if (!(elapsedMs >= 0 && stalledMs >= 0))
      invariantViolated(`an interval of ${elapsedMs} ms has a stall of ${stalledMs} ms`);
    this.#penaltyMs = Math.max(0, this.#penaltyMs + (stalledMs > 0 ? stalledMs : -DECAY * elapsedMs));
    if (this.#penaltyMs === 0) this.#faults = "none";
    else if (isFaulty && this.#faults === "none") this.#faults = "single";
    else if (isFaulty && this.#faults === "over") this.#faults = "repeated";
    const limit = this.#faults === "repeated" ? PENALTY_LIMIT : SINGLE_OUTAGE_LIMIT;
    if (this.#penaltyMs >= limit * now.failoverMs) this.#accuse("stalls", now);

    const accusation = this.#accusation;
    if (accusation === null) return;
    accusation.mostMisses = Math.max(accusation.mostMisses, misses);
    // A far lighter loss than the one that did the harm must not keep the node out.
    if (isFaulty && 2 * misses >= accusation.mostMisses) accusation.faultMs = now.nowMs;
    const isStable = now.nowMs - accusation.faultMs >= now.quarantineMs;
    // A node that has been fenced should not wait after its reboot. One that keeps failing has to stay away ever longer.
    const silenceMs = Math.min(Math.max(1, this.#failures - 1), SILENCE_MAX) * now.quarantineMs;
    const isGone = now.nowMs - Math.max(heardMs, accusation.sinceMs) >= silenceMs;
    if (isStable || isGone) this.#accusation = null;
  }

  /** Records an answer to a probe, however late. It ends an outage, so that the next fault is another one. */
  answered(): void {
    if (this.#faults === "single") this.#faults = "over";
  }

  /** Ends an accusation early. Half as much harm as before brings it back. */
  pardon({ failoverMs }: Limits): void {
    if (this.#accusation === null) return;
    this.#accusation = null;
    this.#penaltyMs = failoverMs / 2;
  }

  joined(nowMs: number): void {
    this.#joinedMs ??= nowMs;
  }

  /** Records that the node has dropped out of the ring without a leave message. @param lastTokenMs when it last worked */
  failed(lastTokenMs: number, now: Limits): void {
    if (this.#joinedMs === null) return;
    const isSoon = lastTokenMs - this.#joinedMs < now.quarantineMs;
    this.#joinedMs = null;
    this.#failures = isSoon ? this.#failures + 1 : 1;
    if (this.#failures > 1) this.#accuse("failures", now);
  }

  /** Records that it is no longer a member. After one outage, the time to rejoin must not take it over the limit. */
  left({ failoverMs }: Limits): void {
    if (this.#faults !== "repeated") this.#penaltyMs = Math.min(this.#penaltyMs, failoverMs / 2);
  }

  #accuse(harm: Harm, { nowMs }: Limits): void {
    this.#accusation = { harm: this.accusation ?? harm, sinceMs: nowMs, mostMisses: 0, faultMs: nowMs };
    this.#penaltyMs = 0;
  }
}
