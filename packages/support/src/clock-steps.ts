const STEP_MS = 250;
/** 1 January 2026, UTC. */
const START_MS = 1_767_225_600_000;
/** 1 January 2090. A later time is ignored as wrong, because it would use up the numbers that are derived from the result. */
const MAX_MS = 3_786_912_000_000;

/**
 * Returns the number of rings that a cluster would have formed by this time of day, at four rings per second since 2026.
 * Ring sequence numbers and fencing tokens continue from this number when their previous value may be unknown.
 */
export function clockSteps(timeOfDayMs: number): number {
  return timeOfDayMs > START_MS && timeOfDayMs < MAX_MS ? Math.floor((timeOfDayMs - START_MS) / STEP_MS) : 0;
}
