import { type PendingWait, testRun } from "./test-run.ts";

// Taken now, because a test may replace them with fakes.
const realSetTimeout = setTimeout;
const realNowMs = performance.now.bind(performance);

const MIN_INTERVAL_MS = 2;
const MAX_INTERVAL_MS = 250;

type Condition = () => boolean | Promise<boolean>;
type Assertion = () => void | Promise<void>;

/**
 * Calls `check` until it neither throws nor returns false. The only time limit is that of the test, whose failure
 * then shows what `check` threw last. Fake timers are neither used nor advanced.
 */
export async function waitFor(check: Condition | Assertion): Promise<void> {
  const startMs = realNowMs();
  const callSite: { stack?: string } = {};
  Error.captureStackTrace(callSite, waitFor);
  let lastFailure: unknown;
  let cancelled = false;
  const wait: PendingWait = {
    explain: () =>
      Object.assign(new Error("still waiting here", { cause: lastFailure }), { stack: callSite.stack }),
    cancel: () => {
      cancelled = true;
    },
  };

  testRun.pendingWaits.add(wait);
  try {
    while (!cancelled) {
      try {
        if ((await check()) !== false) return;
        lastFailure = undefined;
      } catch (error) {
        lastFailure = error;
      }
      // Short waits end promptly, and long ones leave the processor to what they wait for.
      const tenthOfWaitMs = (realNowMs() - startMs) / 10;
      const intervalMs = Math.min(MIN_INTERVAL_MS + tenthOfWaitMs, MAX_INTERVAL_MS);
      await new Promise((resolve) => realSetTimeout(resolve, intervalMs));
    }
    throw wait.explain();
  } finally {
    testRun.pendingWaits.delete(wait);
  }
}
