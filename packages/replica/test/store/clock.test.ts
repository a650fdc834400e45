import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { SYSTEM_CLOCK, Timer } from "../../src/store/clock.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

it("has a monotonic time that does not follow the wall clock", () => {
  const startMs = SYSTEM_CLOCK.monotonicMs();
  vi.advanceTimersByTime(5);
  vi.setSystemTime(1000);
  expect(SYSTEM_CLOCK.monotonicMs() - startMs).toBe(5);
  expect(SYSTEM_CLOCK.wallClockMs()).toBe(1000);
});

it("runs a timer once, at the time of its first start", () => {
  const task = vi.fn(() => performance.now());
  const timer = new Timer(SYSTEM_CLOCK, task);
  const startMs = performance.now();
  for (const delayMs of [10, 5]) timer.start(delayMs);
  vi.runAllTimers();
  expect(task.mock.results).toMatchObject([{ value: startMs + 10 }]);
});

it("runs a task without a delay as an immediate, because a timeout takes a millisecond", () => {
  vi.useRealTimers();
  vi.useFakeTimers({ toFake: ["setImmediate"] });
  SYSTEM_CLOCK.setTimer(0, () => undefined);
  expect(vi.getTimerCount()).toBe(1);
});

it.each([0, 10])("cancels a timer of %i ms", (delayMs) => {
  const timer = new Timer(SYSTEM_CLOCK, () => undefined);
  timer.start(delayMs);
  timer.stop();
  expect(vi.getTimerCount()).toBe(0);
});
