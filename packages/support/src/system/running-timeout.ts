const MIN_TICK_MS = 20;

/**
 * Calls `expired` after `delayMs` milliseconds, not counting time in which this thread was paused, starved of CPU or
 * busy. The timer does not keep the process alive.
 *
 * Use this timer for file system calls. Such a call advances only while the event loop is running, so an ordinary
 * timeout would blame the disk for a slow processor.
 * @param tickMs the resolution of the timer in milliseconds, at least 20. A tick that fires late still counts as only
 *   `tickMs`.
 * @returns a function that cancels the timer
 */
export function setRunningTimeout(expired: () => void, delayMs: number, tickMs = MIN_TICK_MS): () => void {
  const stepMs = Math.max(MIN_TICK_MS, Math.ceil(tickMs));
  let leftMs = delayMs;
  const timer = setInterval(() => {
    leftMs -= stepMs;
    if (leftMs > 0) return;
    clearInterval(timer);
    expired();
  }, stepMs).unref();
  return () => clearInterval(timer);
}
