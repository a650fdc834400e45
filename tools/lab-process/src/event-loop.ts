/** Resolves with the next uncaught exception, which then does not fail the test run. */
export function nextUncaught(): Promise<Error> {
  return new Promise((resolve) => {
    process.setUncaughtExceptionCaptureCallback((error) => {
      process.setUncaughtExceptionCaptureCallback(null);
      resolve(error as Error);
    });
  });
}

/**
 * Awaits `step` 50 times, with 1 ms of work after each, and returns the most steps that ran without a turn of the event
 * loop. A slow machine can only lower that number.
 */
export async function mostStepsInOneTurn(step: () => Promise<unknown>): Promise<number> {
  let most = 0;
  let inTurn = 0;
  for (let i = 0; i < 50; i++) {
    await step();
    if (inTurn++ === 0)
      setImmediate(() => {
        inTurn = 0;
      });
    most = Math.max(most, inTurn);
    for (const endMs = performance.now() + 1; performance.now() < endMs;);
  }
  return most;
}
