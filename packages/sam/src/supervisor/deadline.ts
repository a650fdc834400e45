import { setRunningTimeout } from "@corosync/support/system";

/**
 * A deadline is counted in ticks, and a pause of any length counts as at most one of them. More ticks would keep an idle
 * supervisor awake, and would delay the deadlines of a busy one.
 */
const TICKS_PER_DEADLINE = 20;

/**
 * Sets a time limit for a supervised process. It leaves out the time in which the supervisor was paused, as after
 * Ctrl-Z, because that process may have been paused too. The timer does not keep the supervisor alive.
 * @returns a function that cancels it
 */
export function setDeadline(expired: () => void, delayMs: number): () => void {
  return setRunningTimeout(expired, delayMs, delayMs / TICKS_PER_DEADLINE);
}
