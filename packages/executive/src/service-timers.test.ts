import { describe, expect, it } from "vitest";
import { ServiceTimers } from "./service-timers.ts";

const U32_MAX = 0xffff_ffff;
const NODE_TIMER_MAX_MS = 0x7fff_ffff;

/** Timers that the test lets expire. */
function handTimers() {
  const waiting: { ms: number; expired: () => void; cancelled: boolean }[] = [];
  const timers = new ServiceTimers((ms, expired) => {
    const timer = { ms, expired, cancelled: false };
    waiting.push(timer);
    return () => {
      timer.cancelled = true;
    };
  });
  return { timers, waiting };
}

describe("the timers of a service", () => {
  it("expire once and can be cancelled before", () => {
    const { timers, waiting } = handTimers();
    const fired: string[] = [];
    timers.set(100, () => fired.push("a"));
    const cancel = timers.set(200, () => fired.push("b"));
    expect(waiting.map(({ ms }) => ms)).toEqual([100, 200]);
    waiting[0]!.expired();
    cancel();
    cancel();
    expect(fired).toEqual(["a"]);
    expect(waiting.map(({ cancelled }) => cancelled)).toEqual([false, true]);
  });

  it("do not expire at once when the delay exceeds Node's timer limit", () => {
    const { timers, waiting } = handTimers();
    timers.set(U32_MAX, () => undefined);
    expect(waiting.map(({ ms }) => ms)).toEqual([NODE_TIMER_MAX_MS]);
  });

  it("end with the service, and none can be set after", () => {
    const { timers, waiting } = handTimers();
    timers.set(100, () => undefined);
    timers.cancelAll();
    timers.set(100, () => undefined);
    expect(waiting.map(({ cancelled }) => cancelled)).toEqual([true]);
  });
});
