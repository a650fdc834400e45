/**
 * Computes the agreed time, which commands see as `now`.
 *
 * Commands must see the same time on all nodes. That time must follow the hosts' clocks, but those clocks differ and may
 * be stepped, and a step must not end a lease. So the agreed time is the sum of two parts:
 *
 * - The *monotonic time* is the `nowMs` of entries and snapshots. Timers and idempotency keys use it. The members advance
 *   it with their monotonic clocks. Only after all holders of a state have been down, their clocks say how much time has
 *   passed.
 * - The *offset* takes up the steps. It grows when a majority's clocks are ahead (serving/clock-watch.ts), and shrinks
 *   when an administrator sets the time back.
 *
 * Example: the agreed time is 06:00, and a timer is due at 07:00. Two of three clocks are set to 12:00. The offset grows
 * by six hours, so the agreed time is 12:00, and the timer runs at 13:00.
 */

import type { Voters } from "@corosync/engine/internal";
import type { Copy } from "../protocol/messages.ts";
import { type Announced, type Holder, isHolder } from "./round-facts.ts";

/** Two times that differ by no more than this count as equal, because messages take time. */
export const TOLERANCE_MS = 1000;
/** An agreed time that is ahead of the clocks by more than this is wrong. */
export const FAR_AHEAD_MS = 60_000;

export interface StartTime {
  /** The monotonic time at which the round starts. */
  readonly nowMs: number;
  readonly offsetMs: number;
  /** For each chosen copy, what must be added to its monotonic times to make them comparable with `nowMs`. */
  readonly shiftsMs: readonly number[];
}

/**
 * Returns the range in which a minority's wrong clocks cannot put the time: a majority of the cluster's nodes has reached
 * `earliestMs`, and a majority has not passed `latestMs`. If the members are no majority, all of them must agree.
 *
 * @param timesMs the clocks of the round's members
 */
export function majorityRange(
  timesMs: readonly number[],
  voters: Voters,
): { earliestMs: number; latestMs: number } {
  const sorted = timesMs.toSorted((a, b) => a - b);
  const needed = Math.min(sorted.length, Math.floor(Math.max(voters.length, sorted.length) / 2) + 1);
  return { earliestMs: sorted.at(-needed)!, latestMs: sorted[needed - 1]! };
}

export function offsetOf(copy: Pick<Copy, "offsetMs">): number {
  return copy.offsetMs ?? 0;
}

/**
 * Returns the time at which a round starts. A new state starts at the time of the clocks.
 *
 * @param chosen the holders of the round's parts. The first part's monotonic time continues.
 * @param served the holders whose callers must not see the agreed time decrease
 */
export function startTimeOf(
  members: readonly Announced[],
  chosen: readonly Holder[],
  served: readonly Holder[],
  voters: Voters,
): StartTime {
  const clockMs = majorityRange(clocksOf(members), voters).earliestMs;
  const [first] = chosen;
  if (first === undefined) return { nowMs: clockMs, offsetMs: 0, shiftsMs: [] };
  const monotonicMs = (holder: Holder) => monotonicTimeOf(holder, members, clockMs);
  const agreedMs = Math.max(...served.map((holder) => agreedTimeOf(holder, monotonicMs(holder))));
  const stepMs = agreedMs - monotonicMs(first) - offsetOf(first.copy);
  const offsetMs = offsetOf(first.copy) + significant(stepMs);
  const nowMs = Math.max(monotonicMs(first), agreedMs - offsetMs);
  return { nowMs, offsetMs, shiftsMs: chosen.map((holder) => significant(nowMs - monotonicMs(holder))) };
}

/**
 * Returns the holders whose time is wrong, because neither a majority's clocks nor a majority's states have nearly reached
 * it. If the members are no majority, all of them must have reached it.
 */
export function holdersAhead(members: readonly Announced[], voters: Voters): readonly Holder[] {
  const holders = members.filter(isHolder);
  if (holders.length === 0) return [];
  const timeOf = (holder: Holder) => agreedTimeOf(holder, holder.nowMs);
  const reachedMs = [clocksOf(members), holders.map(timeOf)].map(
    (timesMs) => majorityRange(timesMs, voters).earliestMs,
  );
  return holders.filter((holder) => timeOf(holder) > Math.max(...reachedMs) + FAR_AHEAD_MS);
}

/**
 * Returns the holders whose time a merge must continue. These are normally the `served` holders. But a partition follows
 * its own clocks, and must not pass a wrong time on to the majority.
 */
export function withoutMinorityAhead(
  members: readonly Announced[],
  served: readonly Holder[],
  voters: Voters,
): readonly Holder[] {
  const ahead = holdersAhead(members, voters);
  const isPlausible = (holder: Holder) => !ahead.includes(holder);
  return served.every(isPlausible) ? served : members.filter(isHolder).filter(isPlausible);
}

/** Returns the monotonic time of a copy. Its node has counted that time, unless the node has read the copy from disk. */
function monotonicTimeOf(holder: Holder, members: readonly Announced[], clockMs: number): number {
  const { epoch, divergedOn } = holder.copy;
  const running = [holder, ...members].find(
    ({ copy, isFromDisk }) => !isFromDisk && copy?.epoch.id === epoch.id && copy.divergedOn === divergedOn,
  );
  return Math.max(holder.nowMs, running?.nowMs ?? clockMs - offsetOf(holder.copy));
}

function agreedTimeOf({ copy }: Holder, monotonicMs: number): number {
  return Math.max(monotonicMs + offsetOf(copy), copy.timeMs);
}

function clocksOf(members: readonly Announced[]): number[] {
  return members.map(({ timeOfDayMs }) => timeOfDayMs);
}

function significant(differenceMs: number): number {
  return Math.abs(differenceMs) > TOLERANCE_MS ? differenceMs : 0;
}

/**
 * Estimates the current monotonic time on a node that has not been following it. The round's start time `startMs` was
 * read up to `elapsedMs` ago, so the result lies between `startMs` and `startMs + elapsedMs`. Within that range, the
 * node's own clock is the best estimate.
 *
 * @param clockMs the node's time of day, minus the round's offset
 */
export function estimateTimeMs(startMs: number, elapsedMs: number, clockMs: number): number {
  return Math.min(Math.max(startMs, clockMs), startMs + elapsedMs);
}
