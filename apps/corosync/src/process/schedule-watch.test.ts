import { describe, expect, it } from "vitest";
import { pauseWarning, watchSchedule } from "./schedule-watch.ts";

describe("the schedule watch", () => {
  it("logs how long the process was not scheduled, with the C daemon's wording", () => {
    expect(pauseWarning(800, 800, 1)).toBeNull();
    expect(pauseWarning(1234.5678, 800, 1700000000123)).toBe(
      "Corosync main process was not scheduled (@1700000000123) for 1234.5678 ms (threshold is 800.0000 ms). Consider token timeout increase.",
    );
  });

  it("detects a blocked event loop, using the current token timeout", async () => {
    const timeoutsMs = [30, 30];
    const reported: string[] = [];
    const watch = watchSchedule(
      () => timeoutsMs.shift() ?? 300,
      (text) => reported.push(text),
    );
    try {
      block(60);
      await expect.poll(() => reported).toContainEqual(expect.stringContaining(" (threshold is 24.0000 ms)"));
      await expect.poll(() => timeoutsMs).toEqual([]);
      block(400);
      await expect
        .poll(() => reported)
        .toContainEqual(expect.stringContaining(" (threshold is 240.0000 ms)"));
    } finally {
      watch.end();
    }
  });

  it("reports a pause at once, and only once, on a check", () => {
    const reported: string[] = [];
    const watch = watchSchedule(
      () => 30,
      (text) => reported.push(text),
    );
    watch.check();
    expect(reported).toEqual([]);
    block(60);
    watch.check();
    watch.check();
    expect(reported).toEqual([expect.stringContaining("was not scheduled")]);
    watch.end();
  });
});

/** Blocks the event loop. */
function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
