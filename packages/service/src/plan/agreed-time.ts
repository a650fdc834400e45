/**
 * Computes the agreed time, which commands see as `now`.
 *
 * Commands must see the same time on all nodes, and that time must never go backwards, although the nodes' clocks
 * differ and may jump. So the members agree on a start time for each round, and each member then advances that time
 * with its monotonic clock.
 *
 * Example: a state's time is 12:00:00, and the clocks of three nodes show 12:00:05, 12:00:06 and 15:00:00. The round
 * starts at 12:00:06, the latest time that a majority has reached. The wrong clock has no effect.
 */

import type { Voters } from "@corosync/engine/internal";
import type { Announcement } from "../protocol/messages.ts";

type Clocks = Pick<Announcement, "nowMs" | "timeOfDayMs">;

/**
 * Returns the agreed time at which a round starts, in ms since 1970.
 *
 * A new state (no `holders`) starts at the median of the members' times of day. An existing state continues from the
 * latest time among its `holders`, but catches up with the time of day that a majority of the cluster's nodes has
 * reached. A minority of wrong clocks therefore cannot move the agreed time.
 */
export function startTimeMs(members: readonly Clocks[], holders: readonly Clocks[], voters: Voters): number {
  const latestFirst = members.map(({ timeOfDayMs }) => timeOfDayMs).sort((a, b) => b - a);
  if (holders.length === 0) return latestFirst[Math.floor((members.length - 1) / 2)]!;
  const majorityMs = latestFirst[Math.floor(Math.max(voters.length, members.length) / 2)] ?? 0;
  return Math.max(majorityMs, ...holders.map(({ nowMs }) => nowMs));
}

/**
 * Estimates the current agreed time on a node that has not been following it. The round's start time `startMs` was read
 * from a clock up to `elapsedMs` ago, so the result lies between `startMs` and `startMs + elapsedMs`. Within that
 * range, the node's own time of day is the best estimate.
 */
export function estimateTimeMs(startMs: number, elapsedMs: number, timeOfDayMs: number): number {
  return Math.min(Math.max(startMs, timeOfDayMs), startMs + elapsedMs);
}
