import { Timer } from "./deadlines.ts";
import type { RingCore } from "./ring-core.ts";

/** Notices that this process was not running, and drops the packets that have gone stale meanwhile (spec totem 13.3). */

/** How often within a token timeout the process shows that it runs. */
const CHECKS_PER_TIMEOUT = 5;

/** Records that the process runs now, and arms the timer for the next check. */
export function watchForPause({ pause, deadlines, config, nowMs }: RingCore): void {
  pause.checkedMs = nowMs;
  deadlines.arm(Timer.pause, nowMs + config.tokenTimeoutMs / CHECKS_PER_TIMEOUT);
}

export function pauseTimerExpired(core: RingCore): void {
  // After a pause beyond the token timeout, the queued joins list this node as failed. If it handled them now, it would
  // count their senders as failed in turn and continue alone.
  if (core.nowMs - core.pause.checkedMs > core.config.tokenTimeoutMs) core.environment.discardPending();
  const pausedMs = unrecordedPauseMs(core);
  if (pausedMs !== null) recordPause(core, pausedMs);
  watchForPause(core);
}

/** Drops the packets that wait on the sockets if the process has just been paused, and returns whether it did. */
export function discardIfPaused(core: RingCore): boolean {
  const pausedMs = unrecordedPauseMs(core);
  if (pausedMs === null) return false;
  core.log(
    "notice",
    `This process was paused for ${Math.round(pausedMs)} ms, and is discarding the join messages that arrived during the pause.`,
  );
  recordPause(core, pausedMs);
  core.environment.discardPending();
  return true;
}

/** How long this process was paused since it last had the token, or null if it was not. */
export function pauseSinceTokenMs(core: RingCore): number | null {
  const { pause, rotation } = core;
  return unrecordedPauseMs(core) ?? (pause.endMs > rotation.lastReceivedMs ? pause.ms : null);
}

/** Records that the timers have run `delayMs` late, so that the ring is given time to recover before it is judged. */
export function allowRecovery(core: RingCore, delayMs: number): void {
  const { pause, config, nowMs } = core;
  pause.recoveredMs = Math.max(pause.recoveredMs, nowMs + Math.min(delayMs, config.tokenTimeoutMs));
}

/** Implements `Ring.pauseRecoveryMs`. The caller's timer may be the first to run after a pause, before those of the ring. */
export function pauseRecoveryMs({ pause, deadlines, config, environment }: RingCore): number {
  const nowMs = environment.now();
  const overdueMs = Math.min(nowMs - deadlines.nextMs, config.tokenTimeoutMs);
  return Math.max(0, overdueMs, pause.recoveredMs - nowMs);
}

/** The time since the last check, if it is so long that the process must have been paused. */
function unrecordedPauseMs({ pause, config, nowMs }: RingCore): number | null {
  const sinceCheckMs = nowMs - pause.checkedMs;
  return sinceCheckMs > config.tokenTimeoutMs / 2 ? sinceCheckMs : null;
}

function recordPause({ pause, nowMs }: RingCore, pausedMs: number): void {
  pause.ms = pausedMs;
  pause.endMs = nowMs;
  pause.checkedMs = nowMs;
}
