import { expect, it } from "vitest";
import { NodeClock } from "./node-clock.ts";

it("applies offset and rate, and stays continuous when the rate changes", () => {
  const time = { nowMs: 1000 };
  const clock = new NodeClock(time, 1.1, 500);
  expect(clock.nowMs()).toBe(1500);
  time.nowMs = 2000;
  expect(clock.nowMs()).toBeCloseTo(2600);
  clock.rate = 0.5;
  expect(clock.nowMs()).toBeCloseTo(2600);
  time.nowMs = 3000;
  expect(clock.nowMs()).toBeCloseTo(3100);
});
