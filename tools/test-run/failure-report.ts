// Runs before each file of tests, in every suite. It adds to a failure what is needed to find its cause.
import { pendingWaits } from "@corosync/lab-process";
import { afterAll, beforeEach } from "vitest";

/** Concurrent tests cannot be told apart here, so waits are cancelled only when none of them is running. */
let runningTests = 0;

beforeEach(({ signal, onTestFinished }) => {
  runningTests++;
  // The signal comes with the timeout, before the test's clean-up changes what the waits see.
  let unfinished: Error[] = [];
  signal.addEventListener("abort", () => {
    unfinished = explainWaits();
  });
  onTestFinished(() => {
    runningTests--;
    if (runningTests === 0) cancelWaits();
    if (unfinished.length > 0) throw new AggregateError(unfinished);
  });
});

// What is left now belongs to a `beforeAll` or `afterAll` that has timed out.
afterAll(() => {
  const unfinished = explainWaits();
  cancelWaits();
  if (unfinished.length > 0) throw new AggregateError(unfinished);
});

function explainWaits(): Error[] {
  return [...pendingWaits].map((wait) => wait.explain());
}

function cancelWaits(): void {
  for (const wait of pendingWaits) wait.cancel();
  pendingWaits.clear();
}
