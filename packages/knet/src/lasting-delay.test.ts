import { expect, it } from "vitest";
import { LastingDelay } from "./lasting-delay.ts";

/** Returns the delay after round trips, which are given by the times of their ends. */
function delayAfter(roundTrips: Readonly<Record<number, number>>): number | undefined {
  const delay = new LastingDelay();
  for (const [endMs, ms] of Object.entries(roundTrips))
    delay.answered({ ms, endMs: Number(endMs) }, ms >= 100);
  return delay.latest?.ms;
}

it("remembers the delay of a queue after it has drained", () => {
  expect(delayAfter({ 5000: 3000, 6000: 3200, 7000: 1 })).toBe(3000);
});

it("ignores the answers that have waited for a paused host", () => {
  expect(delayAfter({ 9000: 8000, 9001: 7000, 10000: 1, 20000: 8000 })).toBeUndefined();
});

it("does not take a pause for the length of a short queue", () => {
  expect(delayAfter({ 1000: 120, 9000: 8000 })).toBe(120);
});
