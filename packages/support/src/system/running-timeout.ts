/** Time is counted in ticks of this many milliseconds. A tick that comes late still counts as one. */
const STEP_MS = 20;

/**
 * Like `setTimeout`, but leaves out the time in which this thread was paused, starved or busy. A call to the file system
 * advances only when the event loop turns, so an ordinary timeout would blame the disk for a slow processor. The timer
 * does not keep the process alive.
 * @returns a function that cancels it
 */
export function setRunningTimeout(expired: () => void, delayMs: number): () => void {
  let leftMs = delayMs;
  const timer = setInterval(() => {
    leftMs -= STEP_MS;
    if (leftMs > 0) return;
    clearInterval(timer);
    expired();
  }, STEP_MS).unref();
  return () => clearInterval(timer);
}
