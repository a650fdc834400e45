import { expect, it } from "vitest";
import { checkChurn, runChurn } from "../src/index.ts";

/**
 * A leak would cost more than 100 bytes per change: an object and its table entry. Memory also grows in steps of about
 * 20 kB, which can look like 50 bytes per change in so short a run.
 */
const BOUNDS = { idleBytes: 120e6, usedBytesPerChange: 60, residentBytesPerHour: Number.POSITIVE_INFINITY };

it("daemons leak nothing under member and client churn, and stay below 120 MB", {
  timeout: 400_000,
}, async () => {
  const result = await runChurn({
    warmUpChanges: 1050,
    changes: 800,
    periodMs: 100,
    idleSeconds: 10,
    sampleMs: 1000,
    // All daemons collect garbage, because only live memory is precise enough for so short a run.
    collected: [1, 2, 3],
  });
  const { lines, findings } = checkChurn(result, BOUNDS);
  expect(findings, lines.join("\n")).toEqual([]);
  // With fewer changes the bound would mean little.
  expect(result.changes, lines.join("\n")).toBeGreaterThan(300);
});
