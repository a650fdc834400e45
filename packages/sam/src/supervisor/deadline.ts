import { setRunningTimeout } from "@corosync/support/system";

/** A pause costs a deadline at most one tick. More ticks would keep an idle supervisor awake, and delay a busy one. */
const TICKS_PER_DEADLINE = 20;

/**
 * Sets a time limit for a supervised process. It leaves out the time in which the supervisor was paused, as after
 * Ctrl-Z, because that process may have been paused too. The timer does not keep the supervisor alive.
 * @returns a function that cancels it
 */
export function setDeadline(expired: () => void, delayMs: number): () => void {
  return setRunningTimeout(expired, delayMs, delayMs / TICKS_PER_DEADLINE);
}
