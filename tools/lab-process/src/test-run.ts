export interface PendingWait {
  /** Says what is being waited for, and why the wait is not over. */
  explain(): Error;
  /** Rejects the wait with that error. */
  cancel(): void;
}

export interface ProcessOutput {
  readonly title: string;
  readonly lines: readonly string[];
  readonly ended: boolean;
}

/** What this package shares with the test runner, in tools/test-run/failure-report.ts. */
export const testRun = {
  /** False in programs such as benchmarks, which have no timeout to end a wait, and no report that needs the logs. */
  active: false,
  /** Reported when a test times out, and cancelled when it has ended. */
  pendingWaits: new Set<PendingWait>(),
  /** Saved when a test fails. */
  logs: new Set<ProcessOutput>(),
};
