/** How the members of a round agree on the time, and how each of them then follows it. */
import type { Announcement, Voters } from "./messages.ts";

type Clocks = Pick<Announcement, "nowMs" | "timeOfDayMs">;

/**
 * Returns the time at which a round starts: that of its states, or for a new state the median time of day. It catches
 * up with the time of day that most nodes of the cluster have reached, so a minority of wrong clocks cannot move it.
 */
export function startTimeMs(members: readonly Clocks[], holders: readonly Clocks[], voters: Voters): number {
  const latestFirst = members.map(({ timeOfDayMs }) => timeOfDayMs).sort((a, b) => b - a);
  if (holders.length === 0) return latestFirst[Math.floor((members.length - 1) / 2)]!;
  const majorityMs = latestFirst[Math.floor(Math.max(voters.length, members.length) / 2)] ?? 0;
  return Math.max(majorityMs, ...holders.map(({ nowMs }) => nowMs));
}

/**
 * Returns the agreed time on a node that has none of its own. `startMs` was read from a clock up to `elapsedMs` ago;
 * within that range, the node's time of day is the best estimate.
 */
export function estimateTimeMs(startMs: number, elapsedMs: number, timeOfDayMs: number): number {
  return Math.min(Math.max(startMs, timeOfDayMs), startMs + elapsedMs);
}
